package concurrency

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestScripts(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		call := func(owner string, sequence int, u update) answer {
			t.Helper()
			u.key, u.waiting = keyName("p", ""), u.want
			u.limit = 3
			answers, err := storeOn(store).sync(t.Context(), owner, sequence, []update{u})
			testenv.Must(t, err)
			return answers[0]
		}
		for _, step := range []struct {
			what, owner string
			sequence    int
			update
			granted, total int
		}{
			{"take", "a", 1, update{want: 2}, 2, 2},
			{"repeat after a lost reply", "a", 3, update{want: 2}, 2, 2},
			{"late call", "a", 2, update{}, 0, 0},
			{"take the rest", "b", 1, update{want: 2}, 1, 3},
			{"free", "a", 4, update{running: 1, ended: 1, cost: 360 * ms}, 0, 2},
			{"take the freed permit", "b", 2, update{running: 1, want: 1}, 1, 3},
		} {
			if a := call(step.owner, step.sequence, step.update); a.granted != step.granted || a.running != step.total {
				t.Fatalf("%s: got %+v, want %d granted and %d running", step.what, a, step.granted, step.total)
			}
		}
		if a := call("b", 3, update{running: 2, postpone: 4}); a.spaced != 4 || a.interval < 99*ms || a.delay < 180*ms {
			t.Errorf("postponing gave %+v", a)
		}
		keys, err := readKeys(t.Context(), storeOn(store), "p", "", "")
		testenv.Must(t, err)
		if len(keys) != 1 || keys[0].Running != 3 {
			t.Errorf("read %+v", keys)
		}
	})
}

func TestIndexIsBoundedAndKeepsValuesAsText(t *testing.T) {
	t.Parallel()
	teststate.EachScripted(t, func(t *testing.T, store *state.Store) {
		r, alphabet := rand.New(rand.NewPCG(1, 2)), []rune("a \n;%\x00é0")
		var values []string
		var offered []listedKey
		for i := range 2 * maxListed {
			value := fmt.Sprint(i, ":")
			for range r.IntN(8) {
				value += string(alphabet[r.IntN(len(alphabet))])
			}
			values = append(values, value)
			offered = append(offered, listedKey{name: keyName("p", value), value: value, load: i + 1})
		}
		// One batch, because the list expires within seconds.
		replies, err := store.Run(t.Context(), busiestScript, busiestCall("p", offered), busiestCall("p", nil))
		testenv.Must(t, err)
		slices.Reverse(values)
		var listed []string
		for _, k := range parseBusiest("p", replies[1]) {
			listed = append(listed, k.value)
		}
		if !slices.Equal(listed, values[:maxListed]) {
			t.Errorf("listed %q, want %q", listed, values[:maxListed])
		}
	})
}

// synctest fails the test if the limiter's loop is still running at its end.
func TestIdleKeyLeavesMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimiter(storeOn(state.NewMemory()), "p", config.ConcurrencyLimit{Limit: 1, By: "type"}, writer.New())
		l.mu.Lock()
		k := l.keyLocked("a")
		k.waiting = 2
		l.mu.Unlock()
		testenv.Must(t, l.sync(t.Context(), []*request{{key: k, want: []*permit{{}, {}}}}))
		l.mu.Lock()
		l.stopWaitingLocked(k)
		l.freeLocked(k)
		l.mu.Unlock()
		time.Sleep(2 * tick)
		defer time.Sleep(state.RenewalInterval) // The test fails if a goroutine is left then.
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(l.keys) > 0 {
			t.Errorf("%d keys are left", len(l.keys))
		}
	})
}
