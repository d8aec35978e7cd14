package core

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func TestShutdownLearnsOfTheLastDecision(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		r.decide(r.receive("plain"), succeeded())
		if !isSignalled(r.ledger.drained) || !r.ledger.allDecided() {
			r.t.Error("the ledger has not signalled")
		}
	})
}

func TestLossGroupEndsWithItsLastDelivery(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		lost := make(chan struct{})
		leased := func(d *Delivery) { d.Lost = lost }
		first, last := r.receive("plain", leased), r.receive("plain", leased)
		r.losses.leave([]*task{first, r.receive("plain")})
		if last.loss.ctx.Err() != nil {
			r.t.Error("the group has ended early")
		}
		r.losses.leave([]*task{last})
		if last.loss.ctx.Err() == nil || len(r.losses.groups) > 0 {
			r.t.Error("the group remains")
		}
	})
}

func TestSettlementsAreSentInBoundedBatches(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		for range flow.MaxSettleBatch + 1 {
			r.decide(r.receive("plain"), succeeded())
		}
		first, second := r.settler.take(&r.settler.pending), r.settler.take(&r.settler.pending)
		if len(first) != flow.MaxSettleBatch || len(second) != 1 {
			r.t.Errorf("batches of %d and %d", len(first), len(second))
		}
	})
}

type countingSink struct{ calls *int }

func (s countingSink) Store(context.Context, []*DeadRecord) []error {
	*s.calls++
	return nil
}

func TestLostJobDoesNotReachTheDeadSink(t *testing.T) {
	calls := 0
	withParts(t, EngineConfig{DeadSink: countingSink{&calls}}, func(r *partsRig) {
		lost := make(chan struct{})
		close(lost)
		job := r.receive("plain", func(d *Delivery) { d.Lost = lost })
		r.decide(job, dead(jobrun.ReasonFailed, ""))
		go r.settler.runSink(r.t.Context())
		synctest.Wait()
		r.wantPhase(job, phaseGone)
		if calls != 0 {
			r.t.Errorf("%d calls of the sink", calls)
		}
	})
}

func TestStagesSeeADecisionAgainThatTheBrokerRefused(t *testing.T) {
	var calls []string
	note := func(call string, tickets []*Ticket) {
		calls = append(calls, fmt.Sprint(call, " ", tickets[0].Completion().Outcome))
	}
	stage := &Stage{Complete: func(_ context.Context, tickets []*Ticket) { note("complete", tickets) }}
	stage.Commit = func(_ context.Context, tickets []*Ticket) error {
		note("commit", tickets)
		return nil
	}
	withParts(t, EngineConfig{Extensions: []Extension{{Stage: stage}}}, func(r *partsRig) {
		job := r.receive("plain")
		r.decide(job, r.settings.policy.After(job.job, ResultOf(errors.New("busy"))))
		r.completer.flush()
		r.settler.apply([]settleResult{{task: job, err: ErrTooLarge}})
		r.completer.flush()
		want := fmt.Sprintf("[commit %s complete %[1]s commit %s complete %[2]s]", OutcomeRequeued, OutcomeDead)
		if fmt.Sprint(calls) != want || r.log.Len() > 0 {
			r.t.Errorf("calls: %v, want %s; log: %s", calls, want, &r.log)
		}
	})
}

func TestUncommittedJobsMakeRoomForOthers(t *testing.T) {
	stage := &Stage{Commit: func(context.Context, []*Ticket) error { return errors.New("down") }}
	var statuses []string
	listener := func(ev *Event) { statuses = append(statuses, ev.Status.Reason) }
	cfg := EngineConfig{Extensions: []Extension{{Stage: stage}}, Binding: Binding{Concurrency: 1}, Listeners: []Listener{listener}}
	withParts(t, cfg, func(r *partsRig) {
		r.health.setOpened()
		r.decide(r.receive("plain"), succeeded())
		go r.completer.run(r.t.Context())
		time.Sleep(time.Second)
		synctest.Wait()
		if !isSignalled(r.fetcher.woken) {
			r.t.Error("the fetcher was not woken")
		}
		if fmt.Sprint(statuses) != "[jobs cannot finish: down]" {
			r.t.Errorf("announced %q", statuses)
		}
	})
}

func TestABatchWritesFewLargeJobs(t *testing.T) {
	t.Parallel()
	large := &Delivery{Body: make([]byte, flow.MaxSettleBytes/2)}
	var s settler
	for _, verdict := range []Verdict{
		VerdictDone, VerdictRetry, VerdictDone, VerdictDead, VerdictRelease, VerdictRelease,
		VerdictDefer, VerdictDead,
		VerdictDead, VerdictDone,
	} {
		s.pending = append(s.pending, &task{delivery: large, decision: Decision{Verdict: verdict}})
	}
	for _, want := range []int{6, 2, 2, 0} {
		if got := len(s.take(&s.pending)); got != want {
			t.Fatalf("a batch has %d jobs, want %d", got, want)
		}
	}
}
