package core_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// lapsingSource has a lease that lapses once.
type lapsingSource struct {
	core.Source
	term context.Context
}

func (l lapsingSource) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	deliveries, err := l.Source.Receive(ctx, limit)
	for _, d := range deliveries {
		if l.term.Err() == nil {
			d.Lapsed = l.term.Done()
		}
	}
	return deliveries, err
}

func TestLapsedLeaseStopsAJobAtNoCostAndKeepsAResult(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		term, lapse := context.WithCancel(s.Context())
		var cause error
		finishes := func(ctx context.Context, _ *core.Job) error {
			<-ctx.Done()
			cause = context.Cause(ctx)
			return nil
		}
		admit := func(_ context.Context, tickets []*core.Ticket) error {
			for _, ticket := range tickets {
				if ticket.Job().ID == "waits" && term.Err() == nil {
					ticket.Wait(core.Wait{Reason: "limit", Key: "k", Retry: time.Second})
				}
			}
			return nil
		}
		s.push(envelope("stops", "long"))
		s.push(envelope("finishes", "finishes"))
		s.push(envelope("waits", "quick"))
		s.start(map[string]core.Handler{"long": work(10 * time.Second), "finishes": finishes, "quick": succeed},
			withStage(&core.Stage{Admit: admit}),
			wrapSource(func(source core.Source) core.Source { return lapsingSource{Source: source, term: term} }))
		s.pass(time.Second / 2)
		lapse()
		s.pass(time.Minute)
		s.wantOutcomes("stops", core.OutcomeReleased, core.OutcomeSuccess)
		s.wantOutcomes("finishes", core.OutcomeSuccess)
		s.wantOutcomes("waits", core.OutcomeReleased, core.OutcomeSuccess)
		s.wantFirstAttempts()
		if !errors.Is(cause, jobrun.ErrLost) {
			s.Errorf("the handler was cancelled with %v", cause)
		}
	})
}
