package workflow

import (
	"cmp"
	"context"
)

// failedStates has the state in which each of these events leaves its step.
var failedStates = map[eventKind]jobState{eventDead: jobDead, eventCrashed: jobDead, eventFailed: jobFailed, eventCancelled: jobCancelled}

func (t *tables) record(ctx context.Context, process string, events []event, earlyOwner string) (effects, error) {
	return t.change(ctx, func(c *change) {
		c.earlyProcess = process
		c.earlyOwner = earlyOwner
		c.lock(runsOf(events)...)
		for _, e := range events {
			c.announce(e.run, e.index, e.index)
			for _, index := range e.skipped {
				c.announce(e.run, index, index)
			}
		}
		if len(events) == 1 && events[0].kind == eventSucceeded { // In a chain, the next step follows.
			jobRows.Load(c.tx, jobRow{Run: events[0].run, Step: events[0].index + 1})
		}
		for _, e := range events {
			w, s := c.openStep(e.ref)
			switch {
			case e.kind == eventDropped:
				withdrawnRows.Delete(c.tx, e.withdrawnKey(process))
			case s != nil && e.kind == eventTimedOut:
				w.applyTimeout(s, e)
			case s != nil:
				e.revision = cmp.Or(e.revision, s.Revision)
				w.apply(s, e)
			case e.kind == eventSucceeded:
				c.notify(noticeMissing, e.run, "")
			}
		}
		c.advanceAll()
	})
}

func (w *openWorkflow) apply(s *node, e event) {
	if e.kind == eventSucceeded && s.State.isActive() { // the success of any copy counts
		w.succeed(s, e)
		return
	}
	if e.kind == eventStarted || e.kind == eventUnstarted {
		w.endEarlyAdmission(s, e)
		return
	}
	owner := s.currentOwner(w.now())
	isOvertaken := owner != "" && owner != e.owner && s.State == jobRunning
	if s.LeaseOwner == e.owner && (e.queued == nil || !e.queued.abandoned) {
		s.endLease()
	}
	if !s.State.isActive() || e.revision < s.Revision {
		return
	}
	switch {
	case e.kind == eventResult:
		s.setResult(w.tx, e.value)
	case !isOvertaken || e.kind == eventReplaced || e.kind == eventCrashed:
		w.applyToCurrentJob(s, e)
	}
}

func (w *openWorkflow) succeed(s *node, e event) {
	s.setAttempt(e.ended)
	if e.value != "" {
		s.setResult(w.tx, e.value)
	}
	// A retry may repeat a cleanup step. A result stays with its job, by which an erasure finds it.
	identifiesResult := e.value != "" && !s.Condition.cleansUp()
	if !s.isCleanup() && !identifiesResult {
		s.JobBytes = 0
		w.spentJobs = append(w.spentJobs, s.jobKey())
	}
	for _, index := range e.skipped {
		w.step(index).SkipRequested = true
		w.budget--
	}
	s.endLease()
	w.finish(s, jobSucceeded)
}

func (w *openWorkflow) endEarlyAdmission(s *node, e event) {
	hasOtherOwner := s.LeaseOwner != "" && s.LeaseOwner != e.owner
	if s.State != jobAdmitted || hasOtherOwner {
		return
	}
	if e.kind == eventStarted {
		w.setStepState(s, jobRunning)
		return
	}
	s.endLease()
	w.requeue(s, jobReleased)
}

func (w *openWorkflow) applyToCurrentJob(s *node, e event) {
	if e.revision > s.Revision {
		w.setRevision(s, e.revision)
	}
	s.setAttempt(e.ended)
	state, ends := failedStates[e.kind]
	switch {
	case ends:
		w.finish(s, state)
		return
	case e.kind == eventDeleted:
		w.resend(s)
		return
	case e.kind == eventMoved:
		w.setProcess(s, e.value)
	}
	if e.queued != nil {
		s.setAtBroker(brokerJob{due: w.now().Add(max(e.queued.delay, 0)), attempt: max(e.queued.attempt, 0), returnedBy: e.owner})
	}
	if e.kind == eventReturned {
		w.requeue(s, jobReturned)
	}
}
