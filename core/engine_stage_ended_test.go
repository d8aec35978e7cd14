package core_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// sparing returns a stage that applies to no job, and answers the first run with a Wait.
func sparing() *core.Stage {
	var runs atomic.Int64
	return &core.Stage{
		Applies: func(*core.Job) bool { return false },
		Ended: func(core.Run) *core.Wait {
			if runs.Add(1) > 1 {
				return nil
			}
			return &core.Wait{Reason: "outage", Retry: time.Second}
		},
	}
}

// failingOnce fails its first call, and stores the attempt of the latest one.
func failingOnce(attempt *atomic.Int64) map[string]core.Handler {
	return map[string]core.Handler{"t": func(_ context.Context, job *core.Job) error {
		if attempt.Swap(int64(job.Attempt)) == 0 {
			return errBusy
		}
		return nil
	}}
}

func TestFailedRunKeepsItsAttemptAfterAWait(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		var attempt atomic.Int64
		s.push(envelope("a", "t"))
		s.start(failingOnce(&attempt), withStage(sparing()))
		s.pass(500 * time.Millisecond)
		s.wantOutcomes("a", core.OutcomeRequeued)
		s.pass(time.Second)
		s.wantOutcomes("a", core.OutcomeRequeued, core.OutcomeSuccess)
		s.want("the attempt of the second run", int(attempt.Load()), 1)
	})
}

func TestSparedRunIsAFailureWithItsError(t *testing.T) {
	for name, ordering := range map[string]core.Ordering{"postponed": core.OrderingNone, "requeued in order": core.OrderingKey} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, shapes.Lanes(), func(s *fixture) {
				var attempt atomic.Int64
				s.pushKeyed("k", "t", "a", "b")
				s.start(failingOnce(&attempt), withStage(sparing()), func(c *core.EngineConfig) {
					c.Binding.Ordering = ordering
					c.Binding.Concurrency = 1
				})
				s.pass(time.Minute)
				var failures []string
				for _, e := range s.events(eventkind.Finished) {
					if e.Failed() {
						failures = append(failures, e.Reason+": "+e.ErrText)
					}
				}
				if want := []string{"spared: " + errBusy.Error()}; !slices.Equal(failures, want) {
					s.Errorf("the failures are %q, want %q", failures, want)
				}
			})
		})
	}
}

func TestWaitAfterASuccessIsIgnored(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(envelope("a", "t"))
		s.start(succeeding, withStage(sparing()))
		s.pass(2 * time.Second)
		s.wantOutcomes("a", core.OutcomeSuccess)
	})
}

func TestVolatileStageStopsAPrefetchedJob(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		var closed atomic.Bool
		stage := &core.Stage{
			Applies: func(*core.Job) bool { return closed.Load() }, Volatile: true,
			Admit: func(_ context.Context, tickets []*core.Ticket) error {
				for _, ticket := range tickets {
					ticket.Wait(core.Wait{Reason: "outage", Retry: 100 * time.Millisecond})
				}
				return nil
			},
		}
		s.pushJobs(2, "j", "t")
		oneSlot := func(c *core.EngineConfig) { c.Binding.Concurrency = 1 }
		s.start(map[string]core.Handler{"t": work(50 * time.Millisecond)}, withStage(stage), oneSlot)
		s.pass(25 * time.Millisecond)
		closed.Store(true)
		s.pass(time.Second)
		s.wantStarts("j-0")
	})
}
