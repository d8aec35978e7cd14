package core_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

const roundTrip = 5 * time.Millisecond

// distantSource takes a round trip for each call. It confirms nothing while it is stalled.
type distantSource struct {
	core.Source
	stalled *atomic.Bool
}

func (s distantSource) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	deliveries, err := s.Source.Receive(ctx, limit)
	<-time.After(roundTrip)
	return deliveries, err
}

func (s distantSource) Settle(batch []core.Settlement, done func(int, error)) {
	<-time.After(roundTrip)
	for s.stalled.Load() {
		<-time.After(roundTrip)
	}
	s.Source.Settle(batch, done)
}

// startDistant runs jobs of one duration, with the broker and a store a round trip away. The flag stalls the settlements.
func startDistant(s *fixture, slots int, cost time.Duration, adjust ...func(*core.EngineConfig)) (*engine, *atomic.Bool) {
	stalled := &atomic.Bool{}
	distant := []func(*core.EngineConfig){
		func(c *core.EngineConfig) { c.Binding.Concurrency = slots },
		wrapSource(func(source core.Source) core.Source { return distantSource{source, stalled} }),
		withStage(&core.Stage{
			Admit: func(context.Context, []*core.Ticket) error {
				<-time.After(roundTrip)
				return nil
			},
			Complete: func(context.Context, []*core.Ticket) { <-time.After(2 * roundTrip) },
		}),
	}
	e := s.start(map[string]core.Handler{"t": work(cost)}, append(distant, adjust...)...)
	s.Cleanup(func() { stalled.Store(false) })
	return e, stalled
}

func TestSlotsStayBusyAtADistance(t *testing.T) {
	t.Parallel()
	for slots, leastPercent := range map[int]int{1: 90, 4: 90, 16: 98} {
		t.Run(fmt.Sprint(slots, " slots"), func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				s.pushJobs(120*slots, "job", "t")
				e, _ := startDistant(s, slots, 100*time.Millisecond)
				s.pass(time.Second)
				before := e.Finished()
				s.pass(10 * time.Second)
				percent := int(e.Finished()-before) / slots
				if percent < leastPercent {
					s.Errorf("the slots were busy for %d %% of the time, want %d %%", percent, leastPercent)
				}
			})
		})
	}
}

func TestUnconfirmedJobsAreBoundedAtADistance(t *testing.T) {
	t.Parallel()
	const slots = 16
	for name, c := range map[string]struct {
		cost           time.Duration
		prefetch, want int
	}{
		"two for each slot and 30 ms of work": {cost: 100 * time.Millisecond, want: 2*slots + 4},
		"slower jobs are not prefetched":      {cost: 500 * time.Millisecond, want: 2 * slots},
		"long jobs are settled first":         {cost: 6 * time.Second, want: slots},
		"a limit on the prefetch holds":       {cost: 100 * time.Millisecond, prefetch: 6, want: slots + 6},
		"without a prefetch":                  {cost: 100 * time.Millisecond, prefetch: -1, want: slots},
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				const jobs = 20 * slots
				s.pushJobs(jobs, "job", "t")
				e, stalled := startDistant(s, slots, c.cost, func(config *core.EngineConfig) { config.Prefetch = c.prefetch })
				s.pass(10 * c.cost)
				stalled.Store(true)
				s.pass(time.Minute)
				s.want("jobs that a crash would repeat", e.Held(), c.want)
				stalled.Store(false)
				s.pass(20 * c.cost)
				s.want("starts", len(s.events(eventkind.Started)), jobs)
				s.want("jobs left", e.Held(), 0)
			})
		})
	}
}

func TestAJobThatWasFetchedAheadCanBeCancelled(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(400, "job", "t")
		var isCancelled atomic.Bool
		e, _ := startDistant(s, 16, 100*time.Millisecond, withStage(&core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
			for _, ticket := range tickets {
				if isCancelled.Load() {
					ticket.Cancel()
				}
			}
			return nil
		}}))
		s.pass(time.Second)
		isCancelled.Store(true)
		s.pass(100*time.Millisecond + roundTrip) // An admission is valid for so long.
		started := len(s.events(eventkind.Started))
		s.pass(5 * time.Second)
		s.want("starts", len(s.events(eventkind.Started)), started)
		s.want("ended jobs", int(e.Finished()), 400)
	})
}
