package core

import (
	"context"
	"errors"
	"slices"
	"time"
)

// stageRetryDelay is how long jobs wait after Stage.Admit has failed.
const stageRetryDelay = 250 * time.Millisecond

// admit presents a batch to the stages, and then starts, parks or decides each task.
func (a *admitter) admit(ctx context.Context, batch []*task) {
	e := a.e
	batch = slices.DeleteFunc(batch, e.decideUnstartable)
	began := time.Now()
	err := a.present(ctx, batch)
	if a.checkedAt = time.Now(); ctx.Err() == nil {
		e.setAdmitting(err)
	}
	a.release(ctx, 0, slices.DeleteFunc(slices.Clone(batch), func(t *task) bool { return t.wait == nil }))
	var starting []*task
	for _, t := range a.park(batch) {
		switch {
		case t.cancelled.Load() || errors.Is(t.rejected, ErrCancelled):
			e.decide(t, cancelled())
		case t.rejected != nil:
			e.decide(t, e.policy.After(t.job, ResultOf(t.rejected)))
		case ctx.Err() != nil:
			e.decide(t, released())
		case t.admission != nil:
			t.admission <- true
		default:
			starting = append(starting, t)
		}
	}
	if len(starting) > 0 {
		a.dispatch(starting, began)
	}
}

// dispatch queues admitted tasks for the slots. If the stages took longer than admissionTTL, the
// earliest answer is stale, so the tasks are dated back and mayStart returns them.
func (a *admitter) dispatch(starting []*task, began time.Time) {
	at := time.Now()
	if at.Sub(began) <= admissionTTL {
		a.slowBatches = 0
	} else if a.slowBatches++; a.slowBatches <= maxSlowRepeats {
		at = began
	}
	for _, t := range starting {
		t.admitted, t.admittedAt, t.waitingSince = true, at, time.Time{}
	}
	a.admitted.Add(int64(len(starting)))
	a.e.enqueue(starting)
}

// present gives the result of calling the stages in order, each with the tasks that all earlier
// ones passed. While batches pass, it calls them all at once to save round trips. If a stage
// then refuses a task, the later stages are released and called again without it.
func (a *admitter) present(ctx context.Context, batch []*task) (failed error) {
	stages, passing := len(a.e.stages), slices.Clone(batch)
	called := !a.contended || len(batch) == 0
	if a.contended = false; called {
		failed = a.call(ctx, 0, stages, passing)
	}
	for stage := 0; stage < stages && len(passing) > 0; stage++ {
		if !called {
			failed = a.call(ctx, stage, stage+1, passing)
		}
		passing = slices.DeleteFunc(passing, func(t *task) bool { return t.takeRefusal(stage) })
		if len(passing) == len(batch) || stage == stages-1 {
			continue
		}
		if called {
			a.release(ctx, stage+1, batch)
		}
		called, a.contended = false, true
	}
	return failed
}

// call runs Admit of the stages in [from, to).
func (a *admitter) call(ctx context.Context, from, to int, tasks []*task) error {
	return a.e.callStages(from, to, tasks, func(s *Stage, tickets []*Ticket) (err error) {
		if s.Admit == nil {
			return nil
		}
		for _, k := range tickets {
			k.rejected, k.wait = nil, nil
		}
		failed := true
		defer func() { // also after a panic
			for i := 0; failed && i < len(tickets); i++ {
				tickets[i].Wait(Wait{Reason: "store unavailable", Retry: stageRetryDelay})
			}
		}()
		err = s.Admit(ctx, tickets)
		failed = err != nil
		return err
	})
}

// takeRefusal copies a stage's mark to the task and reports whether there is one.
func (t *task) takeRefusal(stage int) bool {
	switch k := &t.tickets[stage]; {
	case t.cancelled.Load():
	case k.rejected != nil:
		t.rejected = k.rejected
	case k.wait != nil:
		t.wait, t.waitsFor = k.wait, waitKey{stage: stage, key: k.wait.Key, stay: k.wait.Stay}
	default:
		return false
	}
	return true
}

// release runs Release of the stages from the given one on.
func (a *admitter) release(ctx context.Context, from int, tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	_ = a.e.callStages(from, len(a.e.stages), tasks, func(s *Stage, tickets []*Ticket) error { // a panic is logged
		if s.Release != nil {
			s.Release(ctx, tickets)
		}
		return nil
	})
}

// unstartable reports whether a task was lost or cancelled, or has expired.
func (t *task) unstartable() bool {
	deadline, set := t.job.Meta.Deadline()
	return t.cancelled.Load() || t.isLost() || set && time.Now().After(deadline)
}

// decideUnstartable decides an unstartable task, and reports false for any other.
func (e *Engine) decideUnstartable(t *task) bool {
	switch {
	case !t.unstartable():
		return false
	case t.cancelled.Load():
		e.decide(t, cancelled())
	case !e.decideBeforeRun(t):
		e.decide(t, released())
	}
	return true
}

// awaitAdmission admits a suspected poison job while the gate is still open, so that its wait
// stops no other engine. It reports false if the task was decided instead.
func (e *Engine) awaitAdmission(t *task) bool {
	if !t.staged {
		return true
	}
	t.admission = make(chan bool, 1)
	e.offer(t)
	return <-t.admission
}
