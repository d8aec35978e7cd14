package core_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// countingSource counts the jobs that an engine fetches.
type countingSource struct {
	core.Source
	jobs *atomic.Int64
}

func (s countingSource) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	deliveries, err := s.Source.Receive(ctx, limit)
	s.jobs.Add(int64(len(deliveries)))
	return deliveries, err
}

func countFetched(jobs *atomic.Int64) func(*core.EngineConfig) {
	return wrapSource(func(source core.Source) core.Source { return countingSource{source, jobs} })
}

func TestHostWithABusyPoolLeavesItsJobsToOthers(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(3, "j", "pooled")
		busy := s.start(nil, s.withPool(newWorkerPool(3, 0), nil))
		s.pass(time.Millisecond)
		idle := s.start(nil, s.withPool(newWorkerPool(3, 3), nil))
		s.pass(500 * time.Millisecond)
		s.want("jobs on the busy host", busy.Held(), 0)
		s.want("running on the idle host", idle.Running(), 3)
	})
}

func TestHostWithABusyPoolFetchesOneJobForEachFreeWorker(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		var fetched atomic.Int64
		pool := newWorkerPool(4, 0)
		s.pushJobs(5, "j", "pooled")
		e := s.start(nil, s.withPool(pool, nil), countFetched(&fetched))
		s.pass(time.Minute)
		s.want("jobs fetched without a worker", int(fetched.Swap(0)), 4)
		pool.Release()
		s.pass(6 * time.Second)
		s.wantStarts("j-0", "j-1", "j-2", "j-3", "j-4")
		s.want("jobs fetched for one worker", int(fetched.Load()), 5)
		s.want("idle workers beside an empty queue", len(pool.idle), 1)
		s.pushJobs(1, "later", "pooled")
		s.pass(time.Millisecond)
		s.want("running", e.Running(), 1)
	})
}

func TestWaitWithRequeueLeavesTheJobsAtTheBroker(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		var fetched atomic.Int64
		opens := time.Now().Add(8 * time.Second)
		stage := &scriptedStage{mark: func(ticket *core.Ticket) {
			if time.Now().Before(opens) {
				ticket.Wait(core.Wait{Reason: "rate limit", Retry: time.Until(opens), Requeue: true})
			}
		}}
		s.pushJobs(3, "j", "job")
		e := s.start(map[string]core.Handler{"job": succeed}, stage.install, countFetched(&fetched))
		s.pass(4 * time.Second)
		s.want("jobs in memory", e.Held(), 0)
		s.want("jobs fetched", int(fetched.Load()), 3)
		reports := s.events(eventkind.Waiters)
		latest := reports[len(reports)-1]
		if len(latest.Waiters) != 3 || time.Since(latest.Time) > time.Second {
			s.Errorf("the latest report of the wait is %+v", latest)
		}
		s.pass(4*time.Second + time.Millisecond)
		s.want("finished", len(s.events(eventkind.Finished)), 3)
	})
}

func TestHostWithBusySlotsLeavesItsWaitingJobsToOthers(t *testing.T) {
	for name, wait := range map[string]core.Wait{
		"one limit":        {Retry: time.Second},
		"a limit for each": {Retry: time.Second, Key: "k"},
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				stage := &scriptedStage{mark: func(ticket *core.Ticket) {
					if ticket.Job().Type == "limited" {
						ticket.Wait(wait)
					}
				}}
				handlers := map[string]core.Handler{"limited": succeed, "long": func(context.Context, *core.Job) error {
					time.Sleep(10 * time.Second)
					return nil
				}}
				s.push(envelope("waiting", "limited"))
				busy := s.start(handlers, stage.install, func(c *core.EngineConfig) { c.Binding.Concurrency = 2 })
				s.push(envelope("long", "long"))
				s.pass(3 * time.Second)
				s.want("jobs beside a free slot", busy.Held(), 2)

				busy.SetConcurrency(1)
				s.pass(1500 * time.Millisecond)
				s.want("jobs without a free slot", busy.Held(), 1)
				s.start(handlers)
				s.pass(time.Millisecond)
				s.wantStarts("long", "waiting")
				s.pass(10 * time.Second)
			})
		})
	}
}
