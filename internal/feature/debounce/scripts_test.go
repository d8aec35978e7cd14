package debounce

import (
	"context"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// Confirmations arrive in any order, twice or never.
func TestOnlyAConfirmedNewerJobSupersedes(t *testing.T) {
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		k := &keys{open: func() (*state.Store, error) { return store, nil }, process: "p", defaults: config.Debounce{Wait: time.Second, MaxWait: time.Hour}}
		run := func(script *state.Script, call state.Call) string {
			replies, err := store.Run(t.Context(), script, call)
			if err != nil {
				t.Fatal(err)
			}
			return replies[0]
		}
		for seed := range uint64(5) {
			r, jobs := rand.New(rand.NewPCG(seed, 0)), make([]core.Outgoing, 10)
			for i := range jobs {
				jobs[i].Job = &core.Job{ID: "job " + strconv.Itoa(i)}
				if err := jobs[i].Job.Meta.Set("debounceKey", seed); err != nil {
					t.Fatal(err)
				}
			}
			errs := k.publish(t.Context(), jobs, func(_ context.Context, jobs []core.Outgoing) []error {
				errs := make([]error, len(jobs))
				for i := 1; i < len(errs); i++ {
					errs[i] = core.ErrUnavailable
				}
				return errs
			})
			if errs[0] != nil || jobs[0].Delay != time.Second {
				t.Fatalf("delay %s, errors %v", jobs[0].Delay, errs)
			}
			for latest, step := 0, 0; step < 20; step++ {
				i := r.IntN(len(jobs))
				want := sequenceOf(jobs[i].Job)
				if i < latest {
					want = supersededPrefix + jobs[latest].Job.ID
				}
				if latest = max(latest, i); r.IntN(2) == 0 {
					run(confirmScript, k.call(jobs[i].Job))
				} else if got := run(admitScript, k.call(jobs[i].Job)); got != want {
					t.Fatalf("seed %d: job %d got %q, want %q", seed, i, got, want)
				}
			}
			last := k.call(jobs[len(jobs)-1].Job)
			number := run(admitScript, last)
			run(finishScript, state.Call{Key: last.Key, Args: []string{number, "1"}})
			if got := run(admitScript, k.call(jobs[0].Job)); got != supersededPrefix+"job 9" {
				t.Fatalf("seed %d: after the run, job 0 got %q", seed, got)
			}
		}
	})
}
