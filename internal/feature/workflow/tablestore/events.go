package tablestore

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// failedStates has the state in which each of these events leaves its step.
var failedStates = map[model.EventKind]jobState{model.EventDead: jobDead, model.EventCrashed: jobDead, model.EventFailed: jobFailed, model.EventCancelled: jobCancelled}

func (t *tables) Record(ctx context.Context, process string, events []model.Event, earlyOwner string) (model.Effects, error) {
	return t.change(ctx, func(c *change) {
		c.earlyProcess = process
		c.earlyOwner = earlyOwner
		c.lock(runsOf(events)...)
		for _, e := range events {
			c.prefetchSteps(e.Run, e.Index, e.Index)
			for _, index := range e.Skipped {
				c.prefetchSteps(e.Run, index, index)
			}
		}
		isOneSuccess := len(events) == 1 && events[0].Kind == model.EventSucceeded
		if isOneSuccess { // In a chain, the next step follows.
			c.prefetchSteps(events[0].Run, 0, 0) // The parent of most steps.
			jobRows.Load(c.tx, jobRow{Run: events[0].Run, Step: events[0].Index + 1})
		}
		for _, e := range events {
			w, s := c.openStep(e.Ref)
			switch {
			case e.Kind == model.EventDropped:
				withdrawnRows.Delete(c.tx, withdrawnKey(e.JobRef, process))
			case s != nil && e.Kind == model.EventTimedOut:
				signalStep{s, w}.applyTimeout(e)
			case s != nil:
				if isOneSuccess {
					w.step(0) // An open step is not read again after a statement has changed others.
				}
				e.Revision = cmp.Or(e.Revision, s.Revision)
				applyEvent(w, s, e)
			case e.Kind == model.EventSucceeded:
				c.notify(model.NoticeMissing, e.Run, "")
			}
		}
		c.advanceAll()
	})
}

func applyEvent(w *openWorkflow, s *node, e model.Event) {
	if e.Kind == model.EventSucceeded && s.State.isActive() { // the success of any copy counts
		succeed(w, s, e)
		return
	}
	if e.Kind == model.EventStarted || e.Kind == model.EventUnstarted {
		endEarlyAdmission(w, s, e)
		return
	}
	owner := s.currentOwner(w.now())
	isOvertaken := owner != "" && owner != e.Owner && s.State == jobRunning
	if s.LeaseOwner == e.Owner && (e.Queued == nil || !e.Queued.Abandoned) {
		s.endLease()
	}
	if !s.State.isActive() || e.Revision < s.Revision {
		return
	}
	switch {
	case e.Kind == model.EventResult:
		s.setResult(w.tx, e.Value)
	case !isOvertaken || e.Kind == model.EventReplaced || e.Kind == model.EventCrashed:
		applyToCurrentJob(w, s, e)
	}
}

func succeed(w *openWorkflow, s *node, e model.Event) {
	s.setAttempt(e.Ended)
	if e.Value != "" {
		s.setResult(w.tx, e.Value)
	}
	// An erasure finds a workflow by its jobs. Only a step that could clean up drops its own, so that no retry repeats it.
	if model.CleansUp(s.Condition) && !s.isCleanup() {
		s.JobBytes = 0
		w.spentJobs = append(w.spentJobs, s.jobKey())
	}
	for _, index := range e.Skipped {
		w.step(index).SkipRequested = true
		w.budget--
	}
	s.endLease()
	w.finish(s, jobSucceeded)
}

func endEarlyAdmission(w *openWorkflow, s *node, e model.Event) {
	hasOtherOwner := s.LeaseOwner != "" && s.LeaseOwner != e.Owner
	if s.State != jobAdmitted || hasOtherOwner {
		return
	}
	if e.Kind == model.EventStarted {
		w.setStepState(s, jobRunning)
		return
	}
	s.endLease()
	w.requeue(s, jobReleased)
}

func applyToCurrentJob(w *openWorkflow, s *node, e model.Event) {
	if e.Revision > s.Revision {
		w.setRevision(s, e.Revision)
	}
	s.setAttempt(e.Ended)
	state, ends := failedStates[e.Kind]
	switch {
	case ends:
		w.finish(s, state)
		return
	case e.Kind == model.EventDeleted:
		w.resend(s)
		return
	case e.Kind == model.EventMoved:
		w.setProcess(s, e.Value)
	}
	if e.Queued != nil {
		s.setAtBroker(brokerJob{due: w.now().Add(max(e.Queued.Delay, 0)), attempt: max(e.Queued.Attempt, 0), returnedBy: e.Owner})
	}
	if e.Kind == model.EventReturned {
		w.requeue(s, jobReturned)
	}
}
