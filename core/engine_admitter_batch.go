package core

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// maxSlowRepeats is how many slow admissions in a row are repeated. After that the stores count as
// slow rather than stalled, and jobs start anyway, unless an admission takes twice as long as the one before.
const maxSlowRepeats = 3

// admitBatch presents a batch to the stages, and then admits, keeps or decides each task. With an
// empty batch it checks the stages' health.
func (a *admitter) admitBatch(ctx context.Context, batch []*task) {
	batch = slices.DeleteFunc(batch, a.decideObstructed)
	for _, t := range batch {
		// A stage may have come to apply during a wait, and confirm does not ask for the jobs of a bulk call.
		a.stages.reassign(t)
	}
	began := time.Now()
	err := a.present(ctx, batch)
	a.stagesCalledAt = time.Now()
	if ctx.Err() == nil {
		a.report(operationAdmit, err)
	}
	refused := slices.DeleteFunc(slices.Clone(batch), func(t *task) bool { return t.wait == nil })
	a.stages.release(ctx, 0, refused)

	var passed []*task
	for _, t := range a.endCall(batch) {
		switch {
		case t.isCancelled():
			a.engine.decide(t, t.cancellation())
		case t.rejected != nil:
			a.engine.decide(t, rejected(t, t.rejected))
		default:
			passed = append(passed, t)
		}
	}
	switch {
	case ctx.Err() != nil:
		a.engine.requeue(passed)
	case len(passed) > 0:
		a.markAdmitted(passed, began)
		a.engine.enqueue(passed)
	}
}

// decideObstructed decides a task that cannot start any more, and reports whether it did.
func (a *admitter) decideObstructed(t *task) bool {
	decision, decided := t.obstacle()
	if decided {
		a.engine.decide(t, decision)
	}
	return decided
}

// markAdmitted counts tasks that have passed the stages. If the stages took longer than
// admissionTTL, the earliest answer is stale, so the tasks are dated back and confirm returns them.
func (a *admitter) markAdmitted(tasks []*task, began time.Time) {
	at := time.Now()
	took := at.Sub(began)
	hasStalled := took > 2*a.lastBatchTime || a.unevenBatches == 1
	a.lastBatchTime = took
	a.roundTrip.Add(took)
	a.slowBatches++
	if took <= admissionTTL {
		a.slowBatches = 0
	} else if a.slowBatches <= maxSlowRepeats || hasStalled {
		at = began
	}
	for _, t := range tasks {
		t.admitted = true
		t.admittedAt = at
		t.waitingSince = time.Time{}
	}
	a.admitted.Add(int64(len(tasks)))
}

// present gives the result of calling the stages in order, each with the tasks that all earlier
// ones passed. While batches pass, it calls them all at once to save round trips. If a stage
// then refuses a task, the later stages are released and called again without it.
//
// If a quick stage follows a slow one, they are called in order, so that the quick one's answer is fresh at the start.
func (a *admitter) present(ctx context.Context, batch []*task) (failed error) {
	a.admitting.Lock()
	defer a.admitting.Unlock()
	stages := len(a.stages.list)
	passing := slices.Clone(batch)
	isInOrder := a.contended || a.endsWithQuickStage()
	calledAhead := !isInOrder || len(batch) == 0
	a.contended = false
	if len(batch) > 0 {
		clear(a.calls)
	}
	if calledAhead {
		failed = a.stages.admit(ctx, 0, stages, passing, a.calls)
	}
	for stage := 0; stage < stages && len(passing) > 0; stage++ {
		if !calledAhead {
			failed = a.stages.admit(ctx, stage, stage+1, passing, a.calls)
		}
		passing = slices.DeleteFunc(passing, func(t *task) bool { return t.takeRefusal(stage) })
		if len(passing) == len(batch) || stage == stages-1 {
			continue
		}
		if calledAhead {
			a.stages.release(ctx, stage+1, batch)
		}
		calledAhead = false
		a.contended = true
	}
	if len(passing) > 0 {
		a.recheckEarlyStages(ctx, passing)
	}
	return failed
}

// endsWithQuickStage reports whether the previous batch had a slow stage, and a quick one as its last.
func (a *admitter) endsWithQuickStage() bool {
	isSlow := func(call stageCall) bool { return call.took > admissionTTL }
	return !isSlow(a.lastCall()) && slices.ContainsFunc(a.calls, isSlow)
}

// lastCall returns that of the last stage which the previous batch has reached.
func (a *admitter) lastCall() stageCall {
	for _, call := range slices.Backward(a.calls) {
		if !call.endedAt.IsZero() {
			return call
		}
	}
	return stageCall{}
}

// recheckEarlyStages asks the stages again whose answers have become stale while a slower one was at work. The first
// such batch is left to markAdmitted, which has the whole admission repeated.
func (a *admitter) recheckEarlyStages(ctx context.Context, passing []*task) {
	if !slices.ContainsFunc(a.calls, stageCall.isStale) {
		a.unevenBatches = 0
		return
	}
	a.unevenBatches++
	if a.endsWithQuickStage() && a.lastCall().isStale() { // The repeat calls the stages in order, which mends that.
		a.unevenBatches = 1
	}
	if a.unevenBatches == 1 {
		return
	}
	for stage, call := range slices.Backward(a.calls) {
		if !call.isStale() || a.stages.list[stage].Recheck == nil {
			continue
		}
		_ = a.stages.call(stage, passing, func(s *Stage, tickets []*Ticket) error { // a panic is logged
			if len(tickets) > 0 && s.Recheck(ctx, tickets) != nil {
				makeWait(tickets)
			}
			return nil
		})
		passing = slices.DeleteFunc(passing, func(t *task) bool { return t.takeRefusal(stage) })
	}
}

// readmit brings the admission of a task up to date that has waited to run alone. It returns nil unless the task
// has to wait. A cancellation or a rejection is noted in the task.
func (a *admitter) readmit(ctx context.Context, t *task) *Wait {
	a.admitting.Lock()
	defer a.admitting.Unlock()
	hasNewStage := a.stages.reassign(t)
	if !t.staged || (!hasNewStage && time.Since(t.admittedAt) <= admissionTTL) {
		return nil
	}
	t.admittedAt = time.Time{}
	for stage := range a.stages.list {
		if !t.hasStage(stage) {
			continue
		}
		if a.stages.readmit(ctx, stage, t) != nil {
			return &Wait{Retry: stageRetryDelay}
		}
		if t.takeRefusal(stage) {
			wait := t.wait
			t.wait = nil
			return wait
		}
	}
	t.admittedAt = time.Now()
	return nil
}

// takeRefusal copies a stage's mark to the task and reports whether there is one.
func (t *task) takeRefusal(stage int) bool {
	ticket := &t.tickets[stage]
	if t.isCancelled() {
		if errors.Is(ticket.rejected, jobrun.ErrCancelled) {
			t.rejected = ticket.rejected
		}
		return true
	}
	switch {
	case ticket.rejected != nil:
		t.rejected = ticket.rejected
	case ticket.wait != nil:
		t.wait = ticket.wait
		t.waitsFor = waitKey{stage: stage, key: ticket.wait.Key, stay: ticket.wait.Stay}
	default:
		return false
	}
	return true
}
