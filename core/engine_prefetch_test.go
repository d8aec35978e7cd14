package core_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

var mixedHandlers = map[string]core.Handler{"quick": succeed, "slow": work(time.Second)}

func TestNewWorkersShareSlowJobsPrefetchedAfterQuickOnes(t *testing.T) {
	onBrokers(t, []drivertest.Shape{drivertest.Republishing(), shapes.UpperBound(), shapes.InPlace()}, func(s *fixture) {
		s.pushJobs(300, "quick", "quick")
		s.pushJobs(60, "slow", "slow")
		s.start(mixedHandlers)
		s.pass(500 * time.Millisecond)
		s.want("jobs held by the first worker", len(s.m.Held(queue).InFlight), 4)
		for range 4 {
			s.start(mixedHandlers)
		}
		s.pass(3 * time.Second)
		finished := s.events(eventkind.Finished)
		s.want("finished", len(finished), 360)
		for _, ev := range finished {
			if ev.Outcome != core.OutcomeSuccess || ev.Job.Attempt != 1 || ev.Job.Meta.Crashes() != 0 {
				s.Errorf("outcome %s for %s", ev.Outcome, ev.Job.Append(nil))
			}
		}
		s.want("requeue rounds", len(s.events(eventkind.PrefetchRequeued)), 1)
	})
}

func TestJobsAreSharedHoweverLateTheyReachTheSlots(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{10 * time.Millisecond, 40 * time.Millisecond, 90 * time.Millisecond} {
		delays := map[string]func(*core.EngineConfig){
			"stage": withStage(&core.Stage{Admit: func(context.Context, []*core.Ticket) error {
				<-time.After(delay)
				return nil
			}}),
			"check": func(c *core.EngineConfig) {
				c.Extensions = append(c.Extensions, core.Extension{Check: func(context.Context, []*core.Job) []error {
					<-time.After(delay)
					return nil
				}})
			},
		}
		for name, slowStore := range delays {
			t.Run(fmt.Sprint(name, " of ", delay), func(t *testing.T) {
				onBroker(t, drivertest.Republishing(), func(s *fixture) {
					handlers := map[string]core.Handler{"quick": succeed, "slow": work(time.Minute)}
					s.pushJobs(10, "quick", "quick")
					e := s.start(handlers, slowStore, func(c *core.EngineConfig) { c.Binding.Priority = core.PriorityLevels })
					s.pass(time.Second)
					s.pushJobs(20, "slow", "slow")
					s.pass(time.Second)
					s.want("running jobs", e.Running(), 4)
					s.want("jobs held", len(s.m.Held(queue).InFlight), 4)
					s.pass(10 * time.Minute)
				})
			})
		}
	}
}

func TestPrefetchedJobsDoNotDelayAHighPriorityJob(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(300, "quick", "quick")
		s.pushJobs(60, "slow", "slow")
		s.start(mixedHandlers, func(c *core.EngineConfig) { c.Binding.Priority = core.PriorityLevels })
		s.pass(10 * time.Millisecond)
		s.pub.Publish(s.Context(), []core.Message{{Body: []byte(envelope("urgent", "quick")), Priority: core.PriorityHigh}})
		s.pass(time.Second) // the first free slot
		s.wantOutcomes("urgent", core.OutcomeSuccess)
	})
}

func TestSlowJobsAreNotPrefetched(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(60, "slow", "slow")
		s.start(mixedHandlers)
		s.pass(time.Minute)
		s.want("finished", len(s.events(eventkind.Finished)), 60)
		s.want("requeue rounds", len(s.events(eventkind.PrefetchRequeued)), 0)
	})
}

func TestOrderedJobsAreNotRequeued(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.pushJobs(300, "quick", "quick")
		s.pushJobs(20, "slow", "slow")
		s.start(mixedHandlers, func(c *core.EngineConfig) { c.Binding.Ordering, c.Binding.Concurrency = core.OrderingPartition, 1 })
		s.pass(time.Minute)
		s.want("finished", len(s.events(eventkind.Finished)), 320)
		s.want("requeue rounds", len(s.events(eventkind.PrefetchRequeued)), 0)
	})
}

// pushDriver makes a driver's source a core.Prefetcher and records the limits set.
type pushDriver struct {
	core.Driver
	fixed  bool
	mu     sync.Mutex
	limits []int
}

type pushSource struct {
	core.Source
	d *pushDriver
}

func (d *pushDriver) install(c *core.EngineConfig) { d.Driver, c.Driver = c.Driver, d }

func (d *pushDriver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	source, err := d.Driver.OpenSource(ctx, b, n)
	return pushSource{source, d}, err
}

func (s pushSource) SetPrefetch(n int) bool {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.d.limits = append(s.d.limits, n)
	return !s.d.fixed
}

func (d *pushDriver) want(s *fixture, limits ...int) {
	s.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.limits, limits) {
		s.Errorf("prefetch limits %v, want %v", d.limits, limits)
	}
}

func TestSourcePrefetchFollowsJobDuration(t *testing.T) {
	onBroker(t, shapes.UpperBound(), func(s *fixture) {
		var d pushDriver
		s.pushJobs(300, "quick", "quick")
		s.start(mixedHandlers, d.install)
		s.pass(time.Minute)
		d.want(s, 4, 1028)
		s.pushJobs(4, "slow", "slow") // nothing waits in the engine, but the source may hold jobs
		s.pass(400 * time.Millisecond)
		d.want(s, 4, 1028, 4)
		s.pushJobs(40, "more", "slow")
		s.pass(time.Minute)
		d.want(s, 4, 1028, 4)
	})
}

func TestFixedSourcePrefetchIsLeftAlone(t *testing.T) {
	onBroker(t, shapes.UpperBound(), func(s *fixture) {
		d := pushDriver{fixed: true}
		s.pushJobs(300, "quick", "quick")
		s.pushJobs(60, "slow", "slow")
		s.start(mixedHandlers, d.install)
		s.pass(time.Minute)
		d.want(s, 4)
		s.want("requeue rounds", len(s.events(eventkind.PrefetchRequeued)), 0)
	})
}
