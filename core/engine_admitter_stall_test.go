package core_test

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
)

func TestAdmissionThatStallsAmongSlowOnesIsRepeated(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		admissions := 0
		admit := func(_ context.Context, tickets []*core.Ticket) error {
			if len(tickets) == 0 {
				return nil
			}
			admissions++
			time.Sleep(150 * time.Millisecond)
			if admissions == 4 {
				time.Sleep(time.Second)
			}
			return nil
		}
		s.pushJobs(1, "job", "job")
		s.start(map[string]core.Handler{"job": succeed}, withStage(&core.Stage{Admit: admit}))
		s.pass(time.Minute)
		s.wantOutcomes("job-0", core.OutcomeSuccess)
		s.want("admissions", admissions, 5)
	})
}

func distantStage() *core.Stage {
	return &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
		time.Sleep(time.Duration(len(tickets)) * 300 * time.Millisecond)
		return nil
	}}
}

func TestAnswersAreFreshAtTheStartBesideASlowStage(t *testing.T) {
	for name, isQuickFirst := range map[string]bool{"a check before it": true, "a token after it": false} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				var askedAt time.Time
				note := func(_ context.Context, tickets []*core.Ticket) error {
					if len(tickets) > 0 {
						askedAt = time.Now()
					}
					return nil
				}
				first, second := distantStage(), &core.Stage{Admit: note}
				if isQuickFirst {
					first, second = &core.Stage{Admit: note, Recheck: note}, distantStage()
				}
				age := time.Hour
				s.pushJobs(1, "job", "job")
				s.start(map[string]core.Handler{"job": func(context.Context, *core.Job) error {
					age = time.Since(askedAt)
					return nil
				}}, withStage(first), withStage(second))
				s.pass(time.Minute)
				s.want("age of the answer in ms", int(age.Milliseconds()), 0)
			})
		})
	}
}

func TestATokenIsFreshAfterTheSlowStageHasRefusedAnotherJob(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		slow := &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
			for _, ticket := range tickets {
				time.Sleep(300 * time.Millisecond)
				if ticket.Job().ID == "cancelled" {
					ticket.Cancel()
				}
			}
			return nil
		}}
		var askedAt time.Time
		calls := 0
		limit := &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
			for _, ticket := range tickets {
				askedAt = time.Now()
				if ticket.Job().ID != "job" {
					continue
				}
				calls++
				if calls == 2 {
					ticket.Wait(core.Wait{Reason: "limit", Key: "tenant", Retry: 10 * time.Second})
				}
			}
			return nil
		}}
		age := time.Hour
		s.start(map[string]core.Handler{"job": func(context.Context, *core.Job) error {
			age = time.Since(askedAt)
			return nil
		}}, withStage(slow), withStage(limit), func(c *core.EngineConfig) { c.Binding.Concurrency = 4 })
		// After the first two, the stores count as slow rather than stalled.
		for _, id := range []string{"first", "second", "cancelled", "job", "cancelled"} {
			s.push(envelope(id, "job"))
			s.pass(4 * time.Second)
		}
		s.pass(time.Minute)
		s.want("age of the answer in ms", int(age.Milliseconds()), 0)
	})
}
