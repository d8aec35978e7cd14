package workflow

import (
	"strings"
	"time"
)

// This file derives the transitions of a workflow from the states of its steps.
//
// A step that waits is in the waiter list of its first incomplete need, and has a cursor into its
// needs. So each edge is read about once, and nothing is counted. Steps with something to do are on
// the workflow's work stack, which any later call can continue.

func (w *openWorkflow) setStepState(s *node, state jobState) {
	*w.counter(s.State)--
	*w.counter(state)++
	s.State = state
}

// setRevision makes the job with this revision the only one that may run.
func (w *openWorkflow) setRevision(s *node, revision int64) {
	w.leaveOutbox(s)
	s.Revision = revision
}

func (w *openWorkflow) leaveOutbox(s *node) {
	if s.Revision > 0 {
		outboxRows.Delete(w.tx, s.outboxEntry(time.Time{}))
	}
}

// laterRevision is above those of all replays, which add 1 to a revision.
func (w *openWorkflow) laterRevision(s *node) int64 { return max(w.now().UnixMilli(), s.Revision+1) }

func (w *openWorkflow) push(s *node) { s.NextStep, w.WorkStep = w.WorkStep, s.Step }

// setStalled names the process that a workflow waits for in vain, or none with "".
func (w *openWorkflow) setStalled(process string) {
	if process == w.StalledProcess {
		return
	}
	w.StalledProcess, w.StalledAt = process, time.Time{}
	if process != "" {
		w.StalledAt = w.now()
	}
}

// startTimeout makes a workflow run, with all its time.
func (w *openWorkflow) startTimeout() {
	w.State, w.DueAt, w.FinishedAt = Running, w.now().Add(w.Timeout), time.Time{}
}

func (w *openWorkflow) end(succeeded bool) {
	switch {
	case succeeded:
		w.State = Succeeded
	case w.StoppedBy == stoppedByCancel:
		w.State = Cancelled
	default:
		w.State = Failed
	}
	w.FinishedAt, w.DueAt = w.now(), w.now().Add(w.Retention)
	w.setStalled("")
	w.endings = append(w.endings, w.State)
	w.notify(noticeEnded, w.ID, string(w.State))
}

// complete lets the dependants of a step go on. The step and all that it added have ended.
func (w *openWorkflow) complete(s *node, failed bool) {
	s.Phase = phaseComplete
	if failed || s.State.hasFailed() || s.State == jobSkipped {
		s.Phase = phaseFailed
	}
	if s.Step == 0 {
		w.end(s.Phase == phaseComplete)
	} else if s.FirstWaiter != noStep {
		w.follow(w.Run, s.FirstWaiter)
		w.push(s)
	}
}

// conclude follows the end of a step's own job.
func (w *openWorkflow) conclude(s *node) {
	if s.AddedBytes == 0 {
		w.complete(s, false)
		return
	}
	s.Phase, s.CursorOffset, s.CursorStep = phaseStarting, 0, 0
	w.push(s)
}

func (w *openWorkflow) finish(s *node, state jobState) {
	w.setStepState(s, state)
	w.noteFailure(s)
	if w.SweepStep == 0 { // otherwise its parent finds it after the sweep
		w.conclude(s)
	}
}

func (w *openWorkflow) noteFailure(s *node) {
	if s.State.hasFailed() && w.FailedStep == 0 {
		w.FailedStep = s.Step
	}
}

// each calls visit for the steps in a list of s, from its cursor. It returns false if visit does, or
// if the budget is used up.
func (w *openWorkflow) each(s *node, kind listKind, visit func(s, listed *node) bool) bool {
	steps := string(w.listOf(s, kind))
	for s.CursorOffset < len(steps) {
		part, _, _ := strings.Cut(steps[s.CursorOffset:], ",")
		first, last, _ := strings.Cut(part, "-")
		for index, end := max(s.CursorStep, number(first)), number(last); index <= end; index++ {
			s.CursorStep = index
			if w.budget <= 0 {
				w.push(s)
				return false
			}
			w.budget -= 0.5
			if !visit(s, w.step(index)) {
				return false
			}
		}
		s.CursorOffset += len(part) + 1
		w.budget -= 0.5
	}
	return true
}

// await reports whether a need is complete. If not, s waits for it.
func await(s, need *node) bool {
	switch {
	case need.Phase == phaseFailed:
		s.WorstNeed = needFailure
	case need.Phase != phaseComplete:
		s.NextStep, need.FirstWaiter = need.FirstWaiter, s.Step
		return false
	case need.State == jobUnneeded && s.WorstNeed == needFine:
		s.WorstNeed = needUnneeded
	}
	return true
}

// start gives a step whose needs are complete a new job.
func (w *openWorkflow) start(s *node) {
	revision := int64(1)
	if s.Revision != 0 {
		revision = w.laterRevision(s)
	}
	w.setRevision(s, revision)
	w.release(s)
	if w.earlyOwner == "" || w.earlyProcess != s.Process || revision != 1 {
		w.setStepState(s, jobReleased)
		return
	}
	w.setStepState(s, jobAdmitted)
	s.lease(w.earlyOwner, w.now())
	w.effects.early, w.earlyOwner = new(s.job()), ""
}

// evaluate releases or skips a waiting step, if its needs are complete.
func (w *openWorkflow) evaluate(s *node) {
	if !w.each(s, listNeeds, await) {
		return
	}
	switch {
	case s.Condition == WhenSucceeded && s.WorstNeed == needFailure:
		w.finish(s, jobSkipped)
	case s.Condition == WhenSucceeded && s.WorstNeed == needUnneeded, s.Condition == WhenFailed && s.WorstNeed != needFailure:
		w.finish(s, jobUnneeded)
	case w.stops(s):
		w.finish(s, jobCancelled)
	case s.replayed:
		w.setStepState(s, jobReleased)
	default:
		w.start(s)
	}
}

// activate is for a step whose parent has ended.
func (w *openWorkflow) activate(parent, s *node) bool {
	w.budget--
	switch {
	case s.State == jobWaiting:
		s.WorstNeed = outcomeOfParent(parent.State)
		w.evaluate(s)
	case s.Phase == phaseOpen && !s.State.isActive():
		w.conclude(s)
	}
	return true
}

func outcomeOfParent(state jobState) needOutcome {
	switch state {
	case jobSucceeded:
		return needFine
	case jobUnneeded:
		return needUnneeded
	}
	return needFailure
}

// work continues with a step from the stack.
func (w *openWorkflow) work(s *node) {
	switch s.Phase {
	case phaseOpen:
		w.evaluate(s)
	case phaseStarting:
		if w.each(s, listAdded, w.activate) {
			s.Phase, s.WorstNeed, s.CursorOffset, s.CursorStep = phaseAwaiting, needFine, 0, 0
			w.push(s)
		}
	case phaseAwaiting:
		if w.each(s, listAdded, await) {
			w.complete(s, s.WorstNeed == needFailure)
		}
	default: // moving all waiters to the stack first restores their order
		waiter := w.step(s.FirstWaiter)
		s.FirstWaiter = waiter.NextStep
		w.push(waiter)
		if s.FirstWaiter != noStep {
			w.push(s)
		}
	}
}

func (w *workflowRow) hasWork() bool { return w.SweepStep > 0 || w.WorkStep != noStep }

// advance does a workflow's work within the budget. If some is left, the caller gets a lease on it.
// Other callers then only add to it, so that steps are released no faster than they are published.
func (w *openWorkflow) advance() {
	if !w.WorkLeasedUntil.IsZero() && !w.ownsWork {
		return
	}
	for w.budget > 0 && w.hasWork() {
		w.budget--
		if w.SweepStep > 0 {
			w.sweep()
			continue
		}
		s := w.step(w.WorkStep)
		w.WorkStep = s.NextStep
		w.work(s)
	}
	w.WorkLeasedUntil = time.Time{}
	if w.hasWork() {
		w.WorkLeasedUntil, w.ownsWork = w.now().Add(leaseTime), false
		w.effects.more = append(w.effects.more, w.Run)
	}
}

func (c *change) advanceAll() {
	for _, w := range c.opened {
		if w.State != deleting {
			w.advance()
		}
	}
}
