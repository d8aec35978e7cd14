package track

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestIdleTrackerCallsItsStoreLess(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		var checks atomic.Int64
		r.backend.setHeadroom(func() (int64, bool, error) {
			checks.Add(1)
			return 1 << 30, false, nil
		})
		engines := []*core.Stage{r.Extension("a").Stage, r.Extension("b").Stage, r.Extension("c").Stage}
		time.Sleep(idleAfter + maintenanceInterval/2)
		dueReads := r.backend.count("Due")
		checks.Store(0)
		for range 40 {
			for _, stage := range engines {
				testenv.Must(t, stage.Admit(r.ctx, nil))
			}
			time.Sleep(2 * time.Second)
		}
		equal(t, "reads of due ids, lookups and memory checks in 80 s", []int{r.backend.count("Due") - dueReads, r.backend.count("Markers"), int(checks.Load())}, []int{80, 1, 10})

		r.backend.fail("Due", "Markers")
		time.Sleep(2 * time.Second)
		if engines[1].Admit(r.ctx, nil) == nil {
			t.Error("an idle engine has not noticed the outage")
		}
	})
}

func TestAProgramWithoutJobsEndsTheLeaseOfADeadWorker(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		defer r.KeepRunning()()
		r.backend.before(func(string) error {
			time.Sleep(time.Millisecond) // So the rounds drift, as on a real store.
			return nil
		})
		job := r.order("a", "1")
		r.enqueue("p", job)
		r.send(r.runUpdate("p", job, ""))
		equal(t, "active records", r.countOf(tracking.StateActive), 1)
		time.Sleep(jobrecord.ActiveLease + heartbeatInterval)
		equal(t, "ready records", r.countOf(tracking.StateInactive), 1)
	})
}

func (b *watchedBackend) Due(ctx context.Context, now time.Time, limit int) ([]string, error) {
	return watched(b, "Due", func() ([]string, error) { return b.Backend.Due(ctx, now, limit) })
}
