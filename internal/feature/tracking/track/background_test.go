package track

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestTrackerWithoutWorkStopsCallingItsStore(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.release()
		for _, id := range []string{"first", "after a rest"} {
			r.record(id, time.Second)
			time.Sleep(awakeFor + 2*maintenanceInterval)
			r.wantState(id, tracking.StateInactive)
			reads := r.backend.count("Due")
			time.Sleep(time.Hour)
			equal(t, "reads of due ids in an idle hour", r.backend.count("Due")-reads, 0)
		}
	})
}

// The bubble fails the test if a goroutine outlives it.
func TestDrainedTrackerRecordsLaterJobsAndLeavesNoGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &watchedBackend{Backend: tracking.NewMemoryStore(), calls: map[string]int{}}
		f := fixtureOf(New(backend, tracking.Options{Logger: slog.New(slog.DiscardHandler)}, nil))
		f.t, f.ctx = t, t.Context()
		events := f.subscribe(tracking.EventFilter{})
		waited := make(chan error)
		go func() { waited <- errorOf(f.Wait(f.ctx, "j")) }()
		testenv.Must(t, f.Drain(f.ctx))
		_, isOpen := <-events
		equal(t, "the subscription is open", isOpen, false)

		events = f.subscribe(tracking.EventFilter{})
		testenv.Must(t, f.Drain(f.ctx))

		backend.fail("Modify")
		job := f.newPublish("j")
		f.publishThrough(job)
		equal(t, "healthy in the outage", f.Healthy(), false)
		backend.fail()
		time.Sleep(time.Second)
		equal(t, "healthy after the outage", f.Healthy(), true)
		f.succeeded(job, "1")
		testenv.Must(t, <-waited)
		f.expect(events, tracking.EventEnqueue)
		testenv.Must(t, f.Drain(f.ctx))
	})
}
