package track

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestSlowLookupsAreAWarningAndNoOutage(t *testing.T) {
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		var journal writeerr.Journal
		journal.Watch(s.host.Tracker, "tracking")
		s.latency.Store(int64(slowLookup))
		s.publish("j", 0, nil)
		s.after(2*outageWait, "j", tracking.StateComplete)
		equal(t, "write errors", len(journal.Current()), 1)
		equal(t, "outages", s.host.logged("tracking.store_down"), 0)
		s.latency.Store(0)
		time.Sleep(time.Second)
		equal(t, "write errors after a quick answer", len(journal.Current()), 0)
	})
}

func TestASlowStoreIsBelieved(t *testing.T) {
	for _, latency := range []time.Duration{300 * time.Millisecond, 3 * time.Second, outageWait - time.Second} {
		t.Run(latency.String(), func(t *testing.T) {
			withSystem(t, tracking.Options{OnOutage: tracking.OutageRun}, answer, func(t *testing.T, s *system) {
				const jobs = 20
				for i := range jobs {
					id := strconv.Itoa(i)
					s.publish(id, time.Duration(i+1)*3*time.Second, nil)
					testenv.Must(t, s.Cancel(s.ctx, id))
				}
				s.publish("wanted", time.Minute, nil)
				s.latency.Store(int64(latency))
				s.after(10*time.Minute, "wanted", tracking.StateComplete)
				equal(t, "handler calls", s.calls.Load(), 1)
				equal(t, "outages", s.host.logged("tracking.store_down"), 0)
				s.latency.Store(0)
			})
		})
	}
}

func TestALookupOnADeadConnectionIsNoOutage(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		var calls atomic.Int64
		r.backend.before(func(method string) error {
			if method != "Markers" || calls.Add(1) > 2 {
				return nil
			}
			time.Sleep(outageWait)
			return errDown
		})
		began := time.Now()
		testenv.Must(t, errorOf(r.health.lookUp(r.ctx, []string{"j"})))
		equal(t, "time of the lookup", time.Since(began), 2*storeTimeout)
		time.Sleep(outageWait)
		equal(t, "healthy", r.Healthy(), true)
	})
}

func TestASlowStoreSlowsJobsDownAndLosesNoUpdate(t *testing.T) {
	testenv.NotShort(t)
	const jobs = 800 // more than the buffer holds
	payload := `["` + strings.Repeat("x", 60_000) + `"]`
	for _, latency := range []time.Duration{10 * time.Millisecond, 800 * time.Millisecond} {
		t.Run(latency.String(), func(t *testing.T) {
			withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
				s.latency.Store(int64(latency))
				for i := range jobs {
					s.broker.Push("q", newJob(strconv.Itoa(i), "t", payload).Append(nil))
				}
				s.after(2*time.Minute, strconv.Itoa(jobs-1), tracking.StateComplete)
				equal(t, "handler calls", s.calls.Load(), jobs)
				equal(t, "dropped updates", s.host.Dropped(), 0)
			})
		})
	}
}

func TestASlowStoreIsAskedInBatches(t *testing.T) {
	testenv.NotShort(t)
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		const jobs, latency = 5000, 300 * time.Millisecond
		s.latency.Store(int64(latency))
		for i := range jobs {
			s.broker.Push("q", newJob(strconv.Itoa(i), "t", "{}").Append(nil))
		}
		time.Sleep(jobs / 30 * latency)
		equal(t, "handler calls", s.calls.Load(), jobs)
	})
}

// limitUntil makes jobs wait until mayStart is set.
func limitUntil(mayStart *atomic.Bool) core.Extension {
	return core.Extension{Stage: &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
		for _, ticket := range tickets {
			if !mayStart.Load() {
				ticket.Wait(core.Wait{Reason: "limit", Retry: time.Second})
			}
		}
		return nil
	}}}
}

func TestAJobThatExpiresWhileItsRunIsConfirmedDoesNotRun(t *testing.T) {
	var current *system
	// The job's lookup is quick, and the store is slow from its start on.
	slowDown := core.Extension{Listener: func(e *core.Event) {
		if e.Kind == eventkind.Started {
			current.host.heldRuns()[0].hooks.finishesInTx.Store(true)
			current.latency.Store(int64(700 * time.Millisecond))
		}
	}}
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		current = s
		s.publish("j", 0, map[string]any{"deadline": time.Now().Add(time.Second).UnixMilli()})
		s.after(time.Minute, "j", tracking.StateDiscarded)
		equal(t, "handler calls", s.calls.Load(), 0)
	}, slowDown)
}

func TestAnAdmissionKeepsAPromise(t *testing.T) {
	var mayStart atomic.Bool
	var startedAt time.Time
	noteStart := core.Extension{Listener: func(e *core.Event) {
		if e.Kind == eventkind.Started {
			startedAt = time.Now()
		}
	}}
	withSystem(t, tracking.Options{}, func(context.Context, *core.Job) error {
		equal(t, "time from the engine's checks to the handler", time.Since(startedAt), 0)
		return nil
	}, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		time.Sleep(time.Second)
		wantError(t, s.Republish(s.ctx, "j", func(context.Context, tracking.Job, *core.Job) error { return errDown }), errDown)
		s.latency.Store(int64(300 * time.Millisecond))
		mayStart.Store(true)
		s.after(time.Minute, "j", tracking.StateComplete)
	}, limitUntil(&mayStart), noteStart)
}

func TestAJobThatIsLockedDuringItsAdmissionIsAdmittedAgain(t *testing.T) {
	var current *system
	var admittedAt time.Time
	lockOnce := core.Extension{Stage: &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
		if len(tickets) == 0 {
			return nil
		}
		if admittedAt.IsZero() {
			time.Sleep(10 * time.Millisecond) // the lookup finds no lock
			go func() {
				_ = current.Republish(current.ctx, "j", func(context.Context, tracking.Job, *core.Job) error {
					time.Sleep(time.Second)
					return errDown
				})
			}()
			time.Sleep(10 * time.Millisecond)
			current.host.watch(current.ctx)
		}
		admittedAt = time.Now()
		return nil
	}}}
	withSystem(t, tracking.Options{}, func(context.Context, *core.Job) error {
		equal(t, "age of the admission", time.Since(admittedAt), 0)
		return nil
	}, func(t *testing.T, s *system) {
		current = s
		s.publish("j", time.Second, nil)
		s.after(time.Minute, "j", tracking.StateComplete)
	}, lockOnce)
}

func TestAWorkerKeepsItsPromiseToASlowStore(t *testing.T) {
	var mayStart atomic.Bool
	withSystem(t, tracking.Options{OnOutage: tracking.OutageRun}, answer, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		time.Sleep(time.Second)
		testenv.Must(t, s.Republish(s.ctx, "j", func(ctx context.Context, _ tracking.Job, next *core.Job) error {
			s.latency.Store(int64(3 * time.Second))
			mayStart.Store(true)
			time.Sleep(2 * outageWait)
			return s.publisher.PublishAfter(ctx, next, time.Hour)
		}))
		s.after(time.Minute, "j", tracking.StateDelayed)
		equal(t, "handler calls", s.calls.Load(), 0)
		s.latency.Store(0)
	}, limitUntil(&mayStart))
}
