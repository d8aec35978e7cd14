package tablestore

import (
	"context"
	"strings"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// Admit leases the steps of the deliveries, or refuses them. It prefetches all steps before it opens one, so
// that they arrive in the round trip of the lock.
func (t *tables) Admit(ctx context.Context, process string, deliveries []model.Delivery) (model.Effects, error) {
	return t.change(ctx, func(c *change) {
		c.lock(runsOf(deliveries)...)
		for _, d := range deliveries {
			c.prefetchSteps(d.Run, d.Index, d.Index)
		}
		// Replays come first, so that their rescan has ended by the time of the decisions, unless it is long.
		for _, d := range deliveries {
			w, s := c.openStep(d.Ref)
			switch {
			case s == nil:
				withdrawnRows.Load(c.tx, withdrawnKey(d.JobRef, process))
			case d.Replayed && d.Revision != s.Revision && deliveredStep{s, w}.mayRevive():
				deliveredStep{s, w}.revive(d.Revision)
			}
		}
		c.advanceAll()
		for _, d := range deliveries { // A rescan may have changed them in their table.
			c.prefetchSteps(d.Run, d.Index, d.Index)
		}
		for position, d := range deliveries {
			c.admit(process, d, position)
		}
		c.advanceAll()
	})
}

// deliveredStep is a step whose job a worker has received.
type deliveredStep struct {
	*node
	w *openWorkflow
}

// mayRevive leaves a failure to its fallback, which may be running already.
func (s deliveredStep) mayRevive() bool {
	return s.State.hasFailed() && s.w.StopLevel == 0 && !s.isSignal() && s.Fallback == noFallback
}

// revive makes a replayed job the current one of its failed step.
func (s deliveredStep) revive(revision int64) {
	s.w.setRevision(s.node, revision)
	s.w.setStepState(s.node, jobReleased)
	s.Phase = phaseOpen
	s.w.replayed[s.Step] = true
	if s.w.RescanStep == 0 || s.w.ResumeLevel == 0 || s.w.FailedStep == s.Step || s.isCleanup() {
		s.w.resume(withdrawCleanup)
	}
}

func (c *change) admit(process string, d model.Delivery, position int) {
	w, s := c.openStep(d.Ref)
	if s == nil {
		// The broker can keep a cancelled job for longer than the store keeps its workflow.
		why := model.RefusedMissing
		_, isWithdrawn := withdrawnRows.Get(c.tx, withdrawnKey(d.JobRef, process))
		if isWithdrawn {
			why = model.RefusedStopped
		}
		c.refuse(why, position)
		return
	}
	delete(w.replayed, s.Step)
	why := deliveredStep{s, w}.admit(process, d)
	switch why {
	case "":
	case model.RefusedDead:
		c.effects.Refusals = append(c.effects.Refusals, model.Refusal{Why: why, Position: position, Ended: s.lastAttempt()})
	default:
		c.refuse(why, position)
	}
}

// admit gives a delivery the lease of its step, or returns why not.
func (s deliveredStep) admit(process string, d model.Delivery) model.RefusalKind {
	switch {
	case s.State == jobSucceeded:
		return model.RefusedSucceeded
	case s.State == jobDead && d.Revision == s.Revision:
		return model.RefusedDead
	case s.State.hasFailed() && s.w.StopLevel > 0:
		return model.RefusedStopped
	case s.State.hasFailed() && s.State != jobCancelled && s.Fallback != noFallback:
		return model.RefusedHandled
	case s.State.hasFailed():
		return model.RefusedEnded
	case !s.State.isActive():
		return model.RefusedSuperseded
	case s.isOwnedByAnother(process, d): // even an older job waits, because the running one may make it a duplicate
		return model.RefusedOwned
	case d.Revision < s.Revision:
		return model.RefusedSuperseded
	case s.w.stops(s.node):
		s.w.finish(s.node, jobCancelled)
		return model.RefusedStopped
	case s.w.wasCleaning(s.node): // it has not started, or its worker has crashed
		s.w.requeue(s.node, jobReturned)
		return model.RefusedResuming
	case s.w.ResumeLevel > 0 && s.w.RescanStep > 0 && (d.Revision > 1 || s.isCleanup()), d.Revision > 1 && s.w.isCleaningUp():
		return model.RefusedResuming
	}
	if d.Revision != s.Revision {
		s.w.setRevision(s.node, d.Revision)
	}
	// The delivery shows that the process gets its steps again.
	if s.w.StalledProcess == s.Process {
		s.w.setStalled("")
	}
	s.w.setStepState(s.node, jobRunning)
	s.lease(d.Owner, s.w.now())
	return ""
}

// isOwnedByAnother lets the first delivery of a step overtake its early admission on another host.
func (s deliveredStep) isOwnedByAnother(process string, d model.Delivery) bool {
	if s.State == jobReleased && s.Revision == 1 { // it has never had a lease that still holds
		return false
	}
	isFirst := d.Revision == s.Revision && !d.Replayed && !d.Redelivered && process == s.Process
	if s.State == jobAdmitted && isFirst && !s.w.wasCleaning(s.node) {
		return false
	}
	owner := s.currentOwner(s.w.now())
	return owner != "" && owner != d.Owner
}

// isCleaningUp reports whether a cleanup step still runs that had started when the workflow was resumed.
func (w *openWorkflow) isCleaningUp() bool {
	indexes := strings.FieldsFunc(w.CleaningSteps, func(r rune) bool { return r == ',' })
	for _, index := range indexes {
		w.prefetchSteps(w.Run, model.Number(index), model.Number(index))
	}
	for _, index := range indexes {
		s := w.step(model.Number(index))
		if s.State.isRunning() && (s.currentOwner(w.now()) != "" || s.LeaseOwner == "") {
			return true
		}
	}
	return false
}

// Renew locks only the runs with a lease to renew. Most calls just ask for cancellations.
func (t *tables) Renew(ctx context.Context, deliveries []model.Delivery) (cancelled []int, err error) {
	e, err := t.change(ctx, func(c *change) {
		var renewed []string
		for _, d := range deliveries {
			WorkflowRows.Load(c.tx, WorkflowRow{Run: d.Run})
			if d.Owner != "" {
				renewed = append(renewed, d.Run)
				c.prefetchSteps(d.Run, d.Index, d.Index)
			}
		}
		c.lock(renewed...)
		// Without a lease to renew, a step is read only if its workflow's row shows that it may be cancelled.
		needsStep := func(d model.Delivery) bool {
			w := c.open(d.Run)
			return w != nil && (d.Owner != "" || w.Cancelled+w.StopLevel > 0)
		}
		for _, d := range deliveries {
			if needsStep(d) {
				c.prefetchSteps(d.Run, d.Index, d.Index)
			}
		}
		for position, d := range deliveries {
			if needsStep(d) {
				c.renew(d, position)
			}
		}
	})
	for _, refused := range e.Refusals {
		cancelled = append(cancelled, refused.Position)
	}
	return cancelled, err
}

func (c *change) renew(d model.Delivery, position int) {
	w, s := c.openStep(d.Ref)
	if s == nil {
		return
	}
	if d.Owner != "" {
		deliveredStep{s, w}.renewLease(d)
	}
	if s.State == jobCancelled || w.stops(s) {
		c.refuse(model.RefusedStopped, position)
	}
}

// renewLease also takes a lease back that has expired or that the store has lost, unless its owner
// has returned the job since: a renewal can arrive late.
func (s deliveredStep) renewLease(d model.Delivery) {
	owner, isCurrent := s.currentOwner(s.w.now()), s.State.isActive() && d.Revision >= s.Revision
	job, _ := s.atBroker()
	mayTakeBack := owner == "" && isCurrent && job.returnedBy != d.Owner
	if owner != d.Owner && !mayTakeBack {
		return
	}
	s.lease(d.Owner, s.w.now())
	if !isCurrent {
		return
	}
	if d.Revision > s.Revision {
		s.w.setRevision(s.node, d.Revision)
	}
	s.w.setStepState(s.node, jobRunning)
}
