package core_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// ledger is a stage for the jobs whose id starts with "kept". Its Commit fails until a given time.
type ledger struct {
	opensAt          time.Time
	cancelInComplete bool

	mu    sync.Mutex
	calls []string
}

func (l *ledger) note(call string, tickets []*core.Ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls = append(l.calls, call+" "+string(tickets[0].Completion().Outcome))
}

func (l *ledger) extension() core.Extension {
	return core.Extension{Stage: &core.Stage{
		Applies: func(job *core.Job) bool { return strings.HasPrefix(job.ID, "kept") },
		Commit: func(_ context.Context, tickets []*core.Ticket) error {
			if time.Now().Before(l.opensAt) {
				return errors.New("the ledger is closed")
			}
			l.note("commit", tickets)
			return nil
		},
		Complete: func(_ context.Context, tickets []*core.Ticket) {
			l.note("complete", tickets)
			if l.cancelInComplete {
				tickets[0].Cancel()
			}
		},
	}}
}

func (l *ledger) want(s *fixture, calls ...string) {
	s.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.calls, calls) {
		s.Errorf("got %q, want %q", l.calls, calls)
	}
}

func TestFailedCommitHoldsOnlyItsOwnJobs(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		l := &ledger{opensAt: time.Now().Add(time.Minute)}
		s.push(envelope("kept", "t"), envelope("other", "t"))
		e := s.start(map[string]core.Handler{"t": succeed}, extend(l.extension()))
		s.pass(59 * time.Second)
		s.wantOutcomes("kept")
		s.wantOutcomes("other", core.OutcomeSuccess)
		if status := e.Status(); status.Ready || !strings.Contains(status.Reason, "the ledger is closed") {
			s.Errorf("got %+v", status)
		}
		s.pass(2 * time.Second)
		s.wantOutcomes("kept", core.OutcomeSuccess)
		s.want("starts", len(s.events(eventkind.Started)), 2)
		l.want(s, "commit success", "complete success")
		if !e.Status().Ready {
			s.Errorf("got %+v", e.Status())
		}
	})
}

func TestHeldJobsDoNotFillTheFetchWindow(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		l := &ledger{opensAt: time.Now().Add(time.Minute)}
		s.pushJobs(4, "kept", "t") // one for each slot
		s.push(envelope("other", "t"))
		s.start(map[string]core.Handler{"t": work(time.Second)}, extend(l.extension()))
		s.pass(3 * time.Second)
		s.wantOutcomes("kept-3")
		s.wantOutcomes("other", core.OutcomeSuccess)
	})
}

func TestShutdownRequeuesAJobThatIsNotCommitted(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		l := &ledger{opensAt: time.Now().Add(time.Hour)}
		s.push(envelope("kept", "t"))
		e := s.start(map[string]core.Handler{"t": succeed}, extend(l.extension()))
		s.pass(time.Second)
		if err := e.drain(); err != nil {
			s.Error(err)
		}
		s.wantOutcomes("kept", core.OutcomeReleased)
		l.want(s, "complete "+string(core.OutcomeReleased))
	})
}

func TestCommitSeesACancellationFromComplete(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		l := &ledger{cancelInComplete: true}
		s.push(envelope("kept", "t"))
		fail := func(context.Context, *core.Job) error { return core.Fail(errors.New("no")) }
		s.start(map[string]core.Handler{"t": fail}, extend(l.extension()))
		s.pass(time.Second)
		s.wantOutcomes("kept", core.OutcomeDiscarded)
		l.want(s, "commit dead", "complete dead", "commit discarded")
	})
}

// confirmingFrom returns a stage whose outcomes are stored after a time.
func confirmingFrom(wait time.Duration) func(*core.EngineConfig) {
	opensAt := time.Now().Add(wait)
	return withStage(&core.Stage{Confirm: func(context.Context, []*core.Ticket) error {
		if time.Now().Before(opensAt) {
			return errors.New("the store is down")
		}
		return nil
	}})
}

func TestAJobIsSettledOnlyOnceItsOutcomeIsConfirmed(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("kept", "t"))
		e := s.start(map[string]core.Handler{"t": succeed}, confirmingFrom(time.Minute))
		s.pass(59 * time.Second)
		s.wantOutcomes("kept")
		if status := e.Status(); status.Ready || !strings.Contains(status.Reason, "the store is down") {
			s.Errorf("got %+v", status)
		}
		s.pass(2 * time.Second)
		s.wantOutcomes("kept", core.OutcomeSuccess)
		s.want("starts", len(s.events(eventkind.Started)), 1)
	})
}

func TestShutdownRequeuesAJobThatIsNotConfirmed(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("kept", "t"))
		e := s.start(map[string]core.Handler{"t": succeed}, confirmingFrom(time.Hour))
		s.pass(time.Second)
		if err := e.drain(); err != nil {
			s.Error(err)
		}
		s.wantOutcomes("kept", core.OutcomeReleased)
	})
}
