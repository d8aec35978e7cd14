package waiting

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestTablesAnswerLikeScripts(t *testing.T) {
	t.Parallel()
	teststate.Compare(t, 100, []time.Duration{time.Second, freshFor, time.Minute}, func(t *testing.T, shared *state.Store) teststate.Step {
		s := storeOn(shared)
		return func(r *rand.Rand) (string, any, error) {
			process, owner := teststate.Pick(r, "p", "q"), teststate.Pick(r, "a", "b", "c")
			groups := []group{{Reason: owner, Postponed: []cohort{{Jobs: 1, To: teststate.Pick[int64](r, 0, 90_000)}}}}
			written := report{Groups: groups[:min(r.IntN(4), 1)]}
			err := s.write(t.Context(), process, owner, written)
			reports, readErr := s.read(t.Context(), process)
			slices.SortFunc(reports, func(a, b report) int { return cmp.Compare(a.Groups[0].Reason, b.Groups[0].Reason) })
			return fmt.Sprintf("%s %s %+v", process, owner, written), reports, errors.Join(err, readErr)
		}
	})
}
