package tablestore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// signalStep is a step that waits for a signal. Its Delay is its timeout.
type signalStep struct {
	*node
	w *openWorkflow
}

func (t *tables) Signal(ctx context.Context, step model.Ref, sig model.Signal) (model.Effects, error) {
	return t.change(ctx, func(c *change) {
		c.lock(step.Run)
		c.prefetchSteps(step.Run, step.Index, step.Index)
		resultRows.Load(c.tx, resultRow{Run: step.Run, Step: step.Index})
		w, s := c.openStep(step)
		switch {
		case s == nil:
			c.refuse(model.RefusedMissing, 0)
		case !s.isSignal():
			c.refuse(model.RefusedNotSignal, 0)
		default:
			signalStep{s, w}.receive(sig)
			c.advanceAll()
		}
	})
}

// receive ends the wait of a step, or keeps the signal until its needs are complete.
func (s signalStep) receive(sig model.Signal) {
	// No host may have been running at the time of the timeout.
	if hasPassed(s.SignalDueAt, s.w.now()) {
		s.timeOut()
	}
	why := s.refusalOf(sig)
	if why != "" {
		s.w.refuse(why, 0)
		return
	}
	s.SignalledAt = s.w.nowInMillis()
	s.Sender = sig.Sender
	s.Error = sig.Rejection
	if sig.Rejection != "" {
		s.Reason = model.ReasonRejected
	}
	s.setResult(s.w.tx, sig.Result)
	if s.State == jobAwaiting {
		s.endWait()
	}
}

// refusalOf returns what has come before a signal, or "".
func (s signalStep) refusalOf(sig model.Signal) model.RefusalKind {
	hasSignal := !s.SignalledAt.IsZero()
	stored, _ := resultRows.Get(s.w.tx, s.resultKey())
	isOpen := s.State == jobWaiting || s.State == jobAwaiting
	isStopped := s.State == jobCancelled || ((isOpen || s.State == jobSkipped) && s.w.stops(s.node))
	switch {
	case hasSignal && s.Error == sig.Rejection && stored.Result == sig.Result:
		return model.RefusedRepeated
	case isStopped && s.w.StoppedBy == model.StoppedByTimeout:
		return model.RefusalKind(model.EndedByTimeout)
	case isStopped:
		return model.RefusalKind(model.EndedByCancellation)
	case s.State.public() == model.StepSkipped, s.State == jobWaiting && s.SkipRequested:
		return model.RefusalKind(model.EndedBySkip)
	case hasSignal && s.Reason == model.ReasonRejected:
		return model.RefusalKind(model.EndedByRejection)
	case hasSignal:
		return model.RefusalKind(model.EndedBySignal)
	case !isOpen:
		return model.RefusalKind(model.EndedByTimeout)
	}
	return ""
}

// nowInMillis has the precision in which every store keeps the times of a step.
func (c *change) nowInMillis() time.Time { return c.now().Truncate(time.Millisecond) }

// beginWait is for a step whose needs are complete. A signal that has come early ends it at once.
func (s signalStep) beginWait() {
	s.StartedAt = s.w.nowInMillis()
	if !s.SignalledAt.IsZero() {
		s.endWait()
		return
	}
	if s.Delay > 0 {
		s.SignalDueAt = s.w.now().Add(s.Delay).Truncate(time.Millisecond)
	}
	s.w.setStepState(s.node, jobAwaiting)
}

// endWait gives a step the outcome of its signal or of its timeout.
func (s signalStep) endWait() {
	s.closeWait(s.w.nowInMillis())
	if s.Reason == "" {
		s.w.finish(s.node, jobSucceeded)
		return
	}
	s.w.finish(s.node, jobFailed)
}

// closeWait stores the end of a wait, and leaves the state of the step to its caller.
func (s *stepRow) closeWait(now time.Time) {
	s.SignalDueAt = time.Time{}
	s.EndedAt = now
}

// keepsRejection reports whether a step has accepted a rejection, which will fail it when its wait begins.
func (s *stepRow) keepsRejection() bool {
	return s.isSignal() && s.Reason == model.ReasonRejected && s.State != jobFailed && !s.isFinal() && !s.SkipRequested
}

// owesFallback reports whether a kept rejection will start a fallback. Neither a race nor a retry may drop it.
func (s *stepRow) owesFallback() bool { return s.keepsRejection() && s.Fallback == ownFallback }

// forgetWait lets a step wait afresh.
func (s *stepRow) forgetWait() {
	s.setAttempt(&model.Attempt{})
	s.SignalDueAt = time.Time{}
	s.SignalledAt = time.Time{}
	s.Sender = ""
}

func (s signalStep) applyTimeout(e model.Event) {
	isEarly := e.Value != "" && !s.SignalDueAt.IsZero()
	if isEarly || hasPassed(s.SignalDueAt, s.w.now()) {
		s.timeOut()
	}
}

func (s signalStep) timeOut() {
	// A cancellation may have come first, whose rescan has not reached the step.
	if s.w.stops(s.node) {
		s.closeWait(s.w.nowInMillis())
		s.w.finish(s.node, jobCancelled)
		return
	}
	s.Reason = model.ReasonTimedOut
	s.Error = "no signal came in time"
	s.endWait()
}

// isParked reports whether only a signal or a timeout can make a workflow go on.
func (w *WorkflowRow) isParked() bool {
	return w.Awaiting > 0 && w.Queued+w.Running == 0 && w.WorkLeasedUntil.IsZero()
}

// relist keeps a parked workflow out of reconciliation, and lists one that waits for a signal.
func (w *openWorkflow) relist() {
	w.ActiveOrder = time.Time{}
	w.AwaitingOrder = time.Time{}
	if w.Awaiting > 0 {
		w.AwaitingOrder = w.CreatedAt
	}
	if w.isParked() {
		w.setStalled("")
		w.ReconcileStep = 0
		w.ReconcileStalled = ""
	} else if w.State == model.Running {
		w.ActiveOrder = w.CreatedAt
	}
}
