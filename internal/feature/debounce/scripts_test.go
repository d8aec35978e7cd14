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
		bursts := storeOn(store)
		admit := func(job *core.Job) verdict {
			verdicts, err := bursts.admit(t.Context(), []storedJob{k.describe(job)}, []string{"token"})
			if err != nil {
				t.Fatal(err)
			}
			lease := state.Claim{Key: k.storeKey(job) + leaseSuffix, Owner: ownerOf(verdicts[0].sequence, "token")}
			store.Leases.Release(t.Context(), lease)
			return verdicts[0]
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
				want := verdict{sequence: sequenceOf(jobs[i].Job)}
				if i < latest {
					want = verdict{superseded: true, latestID: jobs[latest].Job.ID}
				}
				latest = max(latest, i)
				if r.IntN(2) == 0 {
					bursts.confirm(t.Context(), []storedJob{k.describe(jobs[i].Job)})
				} else if got := admit(jobs[i].Job); got != want {
					t.Fatalf("seed %d: job %d got %+v, want %+v", seed, i, got, want)
				}
			}
			last := jobs[len(jobs)-1].Job
			bursts.finish(t.Context(), []deliveryEnd{{key: k.storeKey(last), sequence: admit(last).sequence, ending: endSucceeded}})
			if got := admit(jobs[0].Job); got.latestID != "job 9" {
				t.Fatalf("seed %d: after the run, job 0 got %+v", seed, got)
			}
		}
	})
}
