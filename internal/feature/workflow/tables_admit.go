package workflow

import (
	"context"
	"strings"
)

// admit leases the steps of the deliveries, or refuses them. It announces all steps before it opens one, so
// that they arrive in the round trip of the lock.
func (t *tables) admit(ctx context.Context, process string, deliveries []delivery) (effects, error) {
	return t.change(ctx, func(c *change) {
		c.lock(runsOf(deliveries)...)
		for _, d := range deliveries {
			c.announce(d.run, d.index, d.index)
		}
		// Replays come first, so that their rescan has ended by the time of the decisions, unless it is long.
		for _, d := range deliveries {
			w, s := c.openStep(d.ref)
			switch {
			case s == nil:
				withdrawnRows.Load(c.tx, d.withdrawnKey(process))
			case d.replayed && w.mayRevive(s) && d.revision != s.Revision:
				w.revive(s, d.revision)
			}
		}
		c.advanceAll()
		for _, d := range deliveries { // A rescan may have changed them in their table.
			c.announce(d.run, d.index, d.index)
		}
		for position, d := range deliveries {
			c.admit(process, d, position)
		}
		c.advanceAll()
	})
}

// mayRevive leaves a failure to its fallback, which may be running already.
func (w *openWorkflow) mayRevive(s *node) bool {
	return s.State.hasFailed() && w.StopLevel == 0 && !s.isSignal() && s.Fallback == noFallback
}

// revive makes a replayed job the current one of its failed step.
func (w *openWorkflow) revive(s *node, revision int64) {
	w.setRevision(s, revision)
	w.setStepState(s, jobReleased)
	s.Phase = phaseOpen
	w.replayed[s.Step] = true
	if w.RescanStep == 0 || w.ResumeLevel == 0 || w.FailedStep == s.Step || s.isCleanup() {
		w.resume(withdrawCleanup)
	}
}

func (c *change) admit(process string, d delivery, position int) {
	w, s := c.openStep(d.ref)
	if s == nil {
		// The broker can keep a cancelled job for longer than the store keeps its workflow.
		why := refusedMissing
		_, isWithdrawn := withdrawnRows.Get(c.tx, d.withdrawnKey(process))
		if isWithdrawn {
			why = refusedStopped
		}
		c.refuse(why, position)
		return
	}
	delete(w.replayed, s.Step)
	why := w.leaseStep(s, process, d)
	switch why {
	case "":
	case refusedDead:
		c.effects.refusals = append(c.effects.refusals, refusal{why: why, position: position, ended: s.lastAttempt()})
	default:
		c.refuse(why, position)
	}
}

// leaseStep gives a delivery the lease of its step, or returns why not.
func (w *openWorkflow) leaseStep(s *node, process string, d delivery) refusalKind {
	switch {
	case s.State == jobSucceeded:
		return refusedSucceeded
	case s.State == jobDead && d.revision == s.Revision:
		return refusedDead
	case s.State.hasFailed() && w.StopLevel > 0:
		return refusedStopped
	case s.State.hasFailed() && s.State != jobCancelled && s.Fallback != noFallback:
		return refusedHandled
	case s.State.hasFailed():
		return refusedEnded
	case !s.State.isActive():
		return refusedSuperseded
	case w.isOwnedByAnother(s, process, d): // even an older job waits, because the running one may make it a duplicate
		return refusedOwned
	case d.revision < s.Revision:
		return refusedSuperseded
	case w.stops(s):
		w.finish(s, jobCancelled)
		return refusedStopped
	case w.wasCleaning(s): // it has not started, or its worker has crashed
		w.requeue(s, jobReturned)
		return refusedResuming
	case w.ResumeLevel > 0 && w.RescanStep > 0 && (d.revision > 1 || s.isCleanup()), d.revision > 1 && w.isCleaningUp():
		return refusedResuming
	}
	if d.revision != s.Revision {
		w.setRevision(s, d.revision)
	}
	// The delivery shows that the process gets its steps again.
	if w.StalledProcess == s.Process {
		w.setStalled("")
	}
	w.setStepState(s, jobRunning)
	s.lease(d.owner, w.now())
	return ""
}

// isOwnedByAnother lets the first delivery of a step overtake its early admission on another host.
func (w *openWorkflow) isOwnedByAnother(s *node, process string, d delivery) bool {
	if s.State == jobReleased && s.Revision == 1 { // it has never had a lease that still holds
		return false
	}
	isFirst := d.revision == s.Revision && !d.replayed && !d.redelivered && process == s.Process
	if s.State == jobAdmitted && isFirst && !w.wasCleaning(s) {
		return false
	}
	owner := s.currentOwner(w.now())
	return owner != "" && owner != d.owner
}

// isCleaningUp reports whether a cleanup step still runs that had started when the workflow was resumed.
func (w *openWorkflow) isCleaningUp() bool {
	indexes := strings.FieldsFunc(w.CleaningSteps, func(r rune) bool { return r == ',' })
	for _, index := range indexes {
		w.announce(w.Run, number(index), number(index))
	}
	for _, index := range indexes {
		s := w.step(number(index))
		if s.State.isRunning() && (s.currentOwner(w.now()) != "" || s.LeaseOwner == "") {
			return true
		}
	}
	return false
}

// renew locks only the runs with a lease to renew. Most calls just ask for cancellations.
func (t *tables) renew(ctx context.Context, deliveries []delivery) (cancelled []int, err error) {
	e, err := t.change(ctx, func(c *change) {
		var renewed []string
		for _, d := range deliveries {
			workflowRows.Load(c.tx, workflowRow{Run: d.run})
			if d.owner != "" {
				renewed = append(renewed, d.run)
				c.announce(d.run, d.index, d.index)
			}
		}
		c.lock(renewed...)
		// Without a lease to renew, a step is read only if its workflow's row shows that it may be cancelled.
		needsStep := func(d delivery) bool {
			w := c.open(d.run)
			return w != nil && (d.owner != "" || w.Cancelled+w.StopLevel > 0)
		}
		for _, d := range deliveries {
			if needsStep(d) {
				c.announce(d.run, d.index, d.index)
			}
		}
		for position, d := range deliveries {
			if needsStep(d) {
				c.renew(d, position)
			}
		}
	})
	for _, refused := range e.refusals {
		cancelled = append(cancelled, refused.position)
	}
	return cancelled, err
}

func (c *change) renew(d delivery, position int) {
	w, s := c.openStep(d.ref)
	if s == nil {
		return
	}
	if d.owner != "" {
		w.renewLease(s, d)
	}
	if s.State == jobCancelled || w.stops(s) {
		c.refuse(refusedStopped, position)
	}
}

// renewLease also takes a lease back that has expired or that the store has lost, unless its owner
// has returned the job since: a renewal can arrive late.
func (w *openWorkflow) renewLease(s *node, d delivery) {
	owner, isCurrent := s.currentOwner(w.now()), s.State.isActive() && d.revision >= s.Revision
	job, _ := s.atBroker()
	mayTakeBack := owner == "" && isCurrent && job.returnedBy != d.owner
	if owner != d.owner && !mayTakeBack {
		return
	}
	s.lease(d.owner, w.now())
	if !isCurrent {
		return
	}
	if d.revision > s.Revision {
		w.setRevision(s, d.revision)
	}
	w.setStepState(s, jobRunning)
}
