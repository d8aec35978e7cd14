package core

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/internal/notify"
	"github.com/goconsumer/consumer/internal/wait"
)

// isolateAfter is the number of crash recoveries that make a job a suspected poison job. After
// only one, it may merely have run next to the job that crashed the worker.
const isolateAfter = 2

// needsIsolation reports whether a job was recovered repeatedly or already has a crash counted.
func (e *Engine) needsIsolation(t *task) bool {
	return t.restoreBody != nil || t.d.Found.N >= isolateAfter || t.job.Meta.Crashes() > 0
}

// runIsolated runs a suspected poison job while nothing else is in flight in the OS process. It
// stores an incremented crash count first, so a crash is counted without any code running after
// it. Every other outcome restores the count.
func (e *Engine) runIsolated(ctx context.Context, t *task) {
	if _, t.ordered = e.orderingKeyOf(t); !e.awaitAdmission(t) {
		return
	}
	e.emitTask(EventSuspect, t, func(ev *Event) { ev.N = t.d.Found.N })
	alone := e.gate.close()
	if alone == nil { // another engine is isolating a job
		e.decide(t, released())
		return
	}
	defer e.gate.open()
	e.releaseQueued()
	if !notify.Wait(ctx, alone) || t.isLost() {
		e.decide(t, released())
		return
	}
	if !e.precountCrash(ctx, t) {
		return
	}
	t.isolationDone = make(chan struct{})
	e.queue.push(t)
	select {
	case <-t.isolationDone:
	case <-e.quit:
	}
	if t.restoreBody != nil && t.isLost() {
		e.gate.recordFalseCrash(e.falseCrashOf(t.job, t.job.Meta.Crashes()+1))
	}
}

func (e *Engine) falseCrashOf(job *Job, crashes int) falseCrash {
	return falseCrash{queue: e.cfg.Binding.Queue, id: job.ID, crashes: crashes}
}

// precountCrash stores the envelope with its crash count incremented. If the delivery already
// includes the increment, it only records the start. It returns false if the task was decided or
// removed instead.
func (e *Engine) precountCrash(ctx context.Context, t *task) bool {
	if t.restoreBody != nil {
		return e.markAlone(ctx, t)
	}
	isolator, ok := e.source.(Isolator)
	if !ok {
		return true
	}
	counted := *t.job
	counted.Meta.setCount("crashes", t.job.Meta.Crashes()+1)
	err := fault.At(fault.EngineIsolating)
	var d *Delivery
	if err == nil {
		d, err = isolator.Isolate(ctx, t.d, counted.Append(nil))
	}
	switch {
	case err != nil:
		e.abortIsolation(ctx, t, counted.Meta.Crashes(), err)
	case d == nil: // the updated job arrives as a separate delivery
		e.completeUnsettled(t)
		e.decRunnable(t.flow)
		e.leave([]*task{t})
		e.decided()
	default:
		t.restoreBody = t.d.Body
		t.d = d
		return true
	}
	return false
}

// markAlone records the start of a Charged delivery. It returns false if the task was decided or
// removed instead.
func (e *Engine) markAlone(ctx context.Context, t *task) bool {
	marker, ok := e.source.(AloneMarker)
	if !ok || !t.d.Charged {
		return true
	}
	err := marker.MarkAlone(ctx, t.d)
	if err != nil {
		e.abortIsolation(ctx, t, t.job.Meta.Crashes()+1, err)
	}
	return err == nil
}

// abortIsolation requeues or drops a job after Isolate or MarkAlone has failed.
func (e *Engine) abortIsolation(ctx context.Context, t *task, crashes int, err error) {
	if errors.Is(err, ErrStale) {
		// The increment may have been stored although the job did not run.
		e.gate.recordFalseCrash(e.falseCrashOf(t.job, crashes))
		e.completeUnsettled(t)
		e.decRunnable(t.flow)
		e.dropLost(t)
		return
	}
	e.setReceiving(err)
	e.decide(t, released())
	// The job is redelivered immediately, so back off to avoid a busy loop.
	wait.Sleep(ctx, backoffAt(time.Second, time.Second, 1))
}

// uncountCrash subtracts the crash that was counted in advance for this run.
func uncountCrash(t *task) {
	plain := *t.job
	if crashes := plain.Meta.Crashes() - 1; crashes > 0 {
		plain.Meta.setCount("crashes", crashes)
	} else {
		plain.Meta.Delete("crashes")
	}
	t.job = &plain
	t.restoreBody = plain.Append(nil)
}
