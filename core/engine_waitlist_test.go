package core_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

func TestOrderedJobsWaitInPlace(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		const keys = 4 // more than the unordered jobs that stay in memory for one wait key
		for key := range keys {
			id := fmt.Sprint("j-", key)
			if errs := s.pub.Publish(s.Context(), []core.Message{{ID: id, Key: id, Body: []byte(envelope(id, "t"))}}); errs != nil {
				s.Fatal(errs)
			}
		}
		opensAt := time.Now().Add(5 * time.Second)
		admit := func(_ context.Context, tickets []*core.Ticket) error {
			for _, ticket := range tickets {
				if time.Now().Before(opensAt) {
					ticket.Wait(core.Wait{Reason: "rate limit", Key: "tenant", Retry: time.Second})
				}
			}
			return nil
		}
		s.start(map[string]core.Handler{"t": succeed}, extend(core.Extension{Stage: &core.Stage{Admit: admit}}),
			func(c *core.EngineConfig) { c.Binding.Ordering = core.OrderingKey })
		s.pass(time.Minute)
		for key := range keys {
			s.wantOutcomes(fmt.Sprint("j-", key), core.OutcomeSuccess) // never postponed at the broker
		}
	})
}

func TestStageKeepsAndWakesWaitingJobs(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		const jobs, keep = 60, 40 // more than the budget
		for i := range jobs {
			id := fmt.Sprint("j-", i)
			if errs := s.pub.Publish(s.Context(), []core.Message{{ID: id, Body: []byte(envelope(id, "t"))}}); errs != nil {
				s.Fatal(errs)
			}
		}
		var open atomic.Bool
		wakers := make(chan func(string), 1)
		stage := &core.Stage{Attach: func(wake func(string)) { wakers <- wake }}
		stage.Admit = func(_ context.Context, tickets []*core.Ticket) error {
			for _, ticket := range tickets {
				if !open.Load() {
					ticket.Wait(core.Wait{Reason: "concurrency limit", Key: "tenant", Retry: 30 * time.Second, Keep: keep})
				}
			}
			return nil
		}
		s.start(map[string]core.Handler{"t": succeed}, extend(core.Extension{Stage: stage}))
		s.pass(2 * time.Second)
		open.Store(true)
		(<-wakers)("tenant")
		s.pass(time.Second)
		for i := range keep {
			s.wantOutcomes(fmt.Sprint("j-", i), core.OutcomeSuccess)
		}
		for i := keep; i < jobs; i++ {
			s.wantOutcomes(fmt.Sprint("j-", i), core.OutcomeDeferred)
		}
	})
}
