package audit

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// writeAndList returns the id and kind of each entry that the list has after a write.
func writeAndList(t *testing.T, s store, to list, entries ...Entry) (listed []string, err error) {
	writeErr := s.write(t.Context(), to, entries)
	stored, readErr := s.read(t.Context(), []list{to})
	for _, e := range stored {
		listed = append(listed, e.ID+" "+string(e.Kind))
	}
	return listed, errors.Join(writeErr, readErr)
}

func TestTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	teststate.Compare(t, 100, []time.Duration{time.Second, 7 * retention / 20}, func(t *testing.T, shared *state.Store) teststate.Step {
		written := 0
		return func(r *rand.Rand) (string, any, error) {
			written++
			// An id recurs only within a call, because an entry is never replaced months later.
			id := func() string { return fmt.Sprint(written, "-", r.IntN(2)) }
			to := list{name: teststate.Pick(r, "a", "b"), limit: 5}
			listed, err := writeAndList(t, storeOn(shared), to, Entry{ID: id(), Kind: KindChange}, Entry{ID: id(), Kind: KindTraffic})
			return "write to " + to.name, listed, err
		}
	})
}

func TestEachStoreKeepsTheNewestEntries(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, shared *state.Store) {
		short := list{name: "short", limit: 2}
		writeAndList(t, storeOn(shared), short, Entry{ID: "c"}, Entry{ID: "b"})
		listed, err := writeAndList(t, storeOn(shared), short, Entry{ID: "a", Kind: "new"}, Entry{ID: "b", Kind: "replaced"})
		if err != nil || !slices.Equal(listed, []string{"b replaced", "a new"}) {
			t.Errorf("the list has %q: %v", listed, err)
		}
	})
}
