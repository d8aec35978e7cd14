package manage_test

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/tracking"
)

func TestJobThatIsRescheduledAsItStartsRunsOnce(t *testing.T) {
	const due = 2 * time.Second
	for at := due - 1200*time.Millisecond; at < due+100*time.Millisecond; at += 35 * time.Millisecond {
		onSite(t, func(t *testing.T, s *site) {
			registry := core.NewRegistry()
			testenv.Must(t, registry.Handle("t", func(context.Context, *core.Job) error {
				s.runs.Add(1)
				time.Sleep(100 * time.Millisecond)
				return nil
			}))
			s.Start(sim.Program{Registry: registry})
			s.publish("j", "t", due)
			s.broker.Inject(drivertest.Fault{Op: drivertest.OpPublish, Stall: 300 * time.Millisecond})
			sim.Advance(at)
			err := s.jobs.Reschedule(t.Context(), "j", time.Now().Add(10*time.Second))
			sim.Advance(5 * time.Second)
			hasRunEarly := s.runs.Load() > 0
			sim.Advance(10 * time.Second)
			if s.runs.Load() != 1 || hasRunEarly != errors.Is(err, tracking.ErrWrongState) {
				t.Errorf("at %s: %d runs, early: %t, and the error %v", at, s.runs.Load(), hasRunEarly, err)
			}
		})
	}
}

// startImporter runs a host whose jobs save their row every 100 ms. It returns the row at which the latest run began.
func (s *site) startImporter() (first *atomic.Int64, kill func()) {
	first = new(atomic.Int64)
	registry := core.NewRegistry()
	testenv.Must(s.T, registry.Handle("import", func(ctx context.Context, _ *core.Job) error {
		value, err := jobrun.LoadCheckpoint(ctx)
		row, _ := strconv.Atoi(string(value))
		first.Store(int64(row))
		for ; err == nil && wait.Sleep(ctx, 100*time.Millisecond); row++ {
			err = jobrun.SaveCheckpoint(ctx, []byte(strconv.Itoa(row+1)))
		}
		return cmp.Or(err, ctx.Err())
	}))
	driver, store := sim.Connect(s.broker), s.State.Connect()
	worker := s.Start(sim.Program{Registry: registry, Drivers: map[string]core.Driver{"broker": driver}, State: store, Records: s.recordsUnless(&store.Down)})
	return first, func() {
		store.Down.Store(true)
		driver.Crash()
		worker.Shutdown()
		worker.Manager().Abort()
	}
}

func (s *site) recordsUnless(isDown *atomic.Bool) tracking.Store {
	return recordstore.Intercept(s.Records, func(_ context.Context, call func() error) error {
		if isDown.Load() {
			return core.ErrUnavailable
		}
		return call()
	})
}

// crashImport leaves the ready job j, whose checkpoint at about row 50 is only in the state store.
func (s *site) crashImport() {
	s.Features = append(s.Features, wired.Named("checkpoint")...)
	s.Config += "state: {store: memory}\n"
	s.client = s.OpenForTest(sim.Program{Role: host.RoleClient})
	s.jobs, _ = manage.JobsOf(s.client.ForManage())
	s.publish("j", "import", 0)
	_, kill := s.startImporter()
	sim.Advance(5500 * time.Millisecond)
	kill()
	sim.Advance(time.Minute)
}

func TestActionsKeepTheCheckpointOfACrashedJob(t *testing.T) {
	for name, act := range map[string]func(context.Context, *site) error{
		"reschedule": func(ctx context.Context, s *site) error { return s.jobs.Reschedule(ctx, "j", time.Now()) },
		"priority":   func(ctx context.Context, s *site) error { return s.jobs.SetPriority(ctx, "j", core.PriorityNormal) },
		"empty and retry in bulk": func(ctx context.Context, s *site) error {
			_, err := manage.Empty(ctx, s.client.ForManage(), "p", tracking.ActionOptions{})
			testenv.Must(s.T, err)
			_, err = s.jobs.Apply(ctx, manage.ActionRetry, tracking.Selection{State: tracking.StateDiscarded}, tracking.ActionOptions{})
			return err
		},
		"cancel, and retry after the drop": func(ctx context.Context, s *site) error {
			testenv.Must(s.T, s.jobs.Cancel(ctx, "j"))
			_, kill := s.startImporter()
			sim.Advance(5 * time.Second)
			kill()
			return s.jobs.Retry(ctx, "j")
		},
	} {
		onSite(t, func(t *testing.T, s *site) {
			s.crashImport()
			testenv.Must(t, act(t.Context(), s))
			first, _ := s.startImporter()
			sim.Advance(5 * time.Second)
			if first.Load() < 40 {
				t.Errorf("%s: the import resumed at row %d", name, first.Load())
			}
		})
	}
}

func TestRescheduleIsRefusedWhileTheCheckpointCannotBeRead(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.crashImport()
		s.State.Down.Store(true)
		err := s.jobs.Reschedule(t.Context(), "j", time.Now())
		if !errors.Is(err, core.ErrUnavailable) || s.broker.Held("q").Waiting() != 1 {
			t.Errorf("got %v, and the queue has %v", err, s.broker.Held("q").IDs())
		}
	})
}

// finishInAnOutage returns a host that has finished the job j, and cannot record that until isDown is cleared.
func (s *site) finishInAnOutage(isDown *atomic.Bool, policy tracking.OutagePolicy) *wired.Host {
	registry := core.NewRegistry()
	testenv.Must(s.T, registry.Handle("t", func(context.Context, *core.Job) error {
		s.runs.Add(1)
		isDown.Store(true)
		return nil
	}))
	s.publish("j", "t", 0)
	edit := func(cfg *config.Config) { cfg.Tracking.OnOutage = policy }
	worker := s.Start(sim.Program{Registry: registry, Records: s.recordsUnless(isDown), Edit: edit})
	sim.Advance(10 * time.Second)
	return worker
}

func TestJobEndsIfItsHostRestartsWhileTrackingIsDown(t *testing.T) {
	for _, test := range []struct {
		policy tracking.OutagePolicy
		outage time.Duration
		want   string
		runs   int64
	}{
		{tracking.OutageWait, 20 * time.Second, "complete ", 1},
		{tracking.OutageWait, time.Minute, "complete ", 2},
		{tracking.OutageRun, 20 * time.Second, "complete ", 1},
		{tracking.OutageRun, time.Minute, "discarded lost", 1},
	} {
		outage := test.outage
		onSite(t, func(t *testing.T, s *site) {
			var isDown atomic.Bool
			worker := s.finishInAnOutage(&isDown, test.policy)
			time.AfterFunc(outage, func() { isDown.Store(false) })
			began := time.Now()
			worker.Stop()
			if time.Since(began) > min(outage+time.Second, 27*time.Second) {
				t.Errorf("the shutdown took %s", time.Since(began))
			}
			s.startHost()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			job, err := s.jobs.Wait(ctx, "j")
			if string(job.State)+" "+job.Reason != test.want || int64(s.runs.Load()) != test.runs {
				t.Errorf("%+v: %d runs, %+v, %v", test, s.runs.Load(), job, err)
			}
		})
	}
}

func TestSecondSignalEndsTheWaitForTracking(t *testing.T) {
	for _, policy := range []tracking.OutagePolicy{tracking.OutageWait, tracking.OutageRun} {
		onSite(t, func(t *testing.T, s *site) {
			worker := s.finishInAnOutage(new(atomic.Bool), policy)
			time.AfterFunc(time.Second, worker.Manager().Abort)
			began := time.Now()
			worker.Stop()
			if time.Since(began) > 3*time.Second {
				t.Errorf("under %s, the shutdown took %s", policy, time.Since(began))
			}
		})
	}
}

func TestLostRecordFollowsAJobThatTurnsUp(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("j", "fails", 0)
		body := s.broker.Purge("q", 0)[0].Body
		s.startHost()
		sim.Advance(time.Minute)
		lost, _ := s.jobs.Get(t.Context(), "j")
		s.broker.Push("q", body)
		sim.Advance(time.Second)
		found, _ := s.jobs.Get(t.Context(), "j")
		if lost.Reason != jobrecord.ReasonLost || found.State != tracking.StateFailed {
			t.Errorf("the record was %+v, and then %+v", lost, found)
		}
	})
}
