package core_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
)

// startWaitingSuspect returns while an admitted suspect waits for a job of another process, which ends two seconds later.
func (s *fixture) startWaitingSuspect(stage *core.Stage) *engine {
	s.crashTwice("suspect")
	gate := suspectgate.New()
	withGate := func(c *core.EngineConfig) { c.Gate = gate }
	hs := map[string]core.Handler{"suspect": succeed, "job": work(2500 * time.Millisecond)}
	other := newFixture(s.T, drivertest.Republishing())
	other.pushJobs(1, "job", "job")
	other.start(hs, withGate)
	s.pass(time.Millisecond)
	e := s.start(hs, withGate, withStage(stage))
	s.pass(500 * time.Millisecond)
	s.want("suspects that wait", len(s.events(eventkind.Suspect)), 1)
	return e
}

// markOnce returns a stage call that marks its tickets once isOn is set.
func markOnce(isOn *atomic.Bool, mark func(*core.Ticket)) func(context.Context, []*core.Ticket) error {
	return func(_ context.Context, tickets []*core.Ticket) error {
		for _, ticket := range tickets {
			if isOn.Load() {
				mark(ticket)
			}
		}
		return nil
	}
}

func TestASuspectThatIsStoppedWhileItWaitsDoesNotRun(t *testing.T) {
	supersede := func(ticket *core.Ticket) { ticket.Reject(core.Discard(errBusy)) }
	for name, stageOf := range map[string]func(*atomic.Bool) *core.Stage{
		"cancelled": func(isOn *atomic.Bool) *core.Stage {
			return &core.Stage{Recheck: markOnce(isOn, (*core.Ticket).Cancel)}
		},
		"superseded": func(isOn *atomic.Bool) *core.Stage { return &core.Stage{Admit: markOnce(isOn, supersede)} },
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				var isStopped atomic.Bool
				s.startWaitingSuspect(stageOf(&isStopped))
				isStopped.Store(true)
				s.pass(time.Minute)
				s.wantOutcomes("suspect", core.OutcomeDiscarded)
				s.want("starts", len(s.events(eventkind.Started)), 0)
			})
		})
	}
}

func TestASuspectWaitsForALimitThatIsReachedMeanwhileAndThenRunsAlone(t *testing.T) {
	for _, full := range []time.Duration{3 * time.Second, 30 * time.Second} {
		t.Run(full.String(), func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				var isFull atomic.Bool
				refuse := func(ticket *core.Ticket) { ticket.Wait(core.Wait{Reason: "limit", Retry: 200 * time.Millisecond}) }
				s.startWaitingSuspect(&core.Stage{Admit: markOnce(&isFull, refuse)})
				isFull.Store(true)
				s.pass(full)
				s.want("starts beyond the limit", len(s.events(eventkind.Started)), 0)
				isFull.Store(false)
				s.pass(time.Minute)
				s.wantLast("suspect", core.OutcomeSuccess)
				s.want("starts", len(s.events(eventkind.Started)), 1)
			})
		})
	}
}

func TestASuspectKeepsItsPermitWhileItWaits(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		var releases atomic.Int32
		s.startWaitingSuspect(&core.Stage{
			Release: func(context.Context, []*core.Ticket) { releases.Add(1) },
			Recheck: func(context.Context, []*core.Ticket) error { return nil },
		})
		s.pass(time.Minute)
		s.wantOutcomes("suspect", core.OutcomeSuccess)
		s.want("releases", int(releases.Load()), 0)
	})
}

func TestASuspectDoesNotStartAfterAPause(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		e := s.startWaitingSuspect(&core.Stage{})
		e.Pause()
		s.pass(time.Minute)
		s.want("starts", len(s.events(eventkind.Started)), 0)
		e.Resume()
		s.pass(time.Minute)
		s.wantLast("suspect", core.OutcomeSuccess)
	})
}
