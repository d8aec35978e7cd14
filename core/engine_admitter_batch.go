package core

import (
	"context"
	"slices"
	"time"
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
			a.engine.decide(t, cancelled())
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
	hasStalled := took > 2*a.lastBatchTime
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
func (a *admitter) present(ctx context.Context, batch []*task) (failed error) {
	stages := len(a.stages.list)
	passing := slices.Clone(batch)
	calledAhead := !a.contended || len(batch) == 0
	a.contended = false
	if calledAhead {
		failed = a.stages.admit(ctx, 0, stages, passing)
	}
	for stage := 0; stage < stages && len(passing) > 0; stage++ {
		if !calledAhead {
			failed = a.stages.admit(ctx, stage, stage+1, passing)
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
	return failed
}

// takeRefusal copies a stage's mark to the task and reports whether there is one.
func (t *task) takeRefusal(stage int) bool {
	ticket := &t.tickets[stage]
	if t.isCancelled() {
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
