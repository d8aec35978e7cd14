package tablestore

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// This file derives the transitions of a workflow from the states of its steps.
//
// Each need is an edge, and a waiting step counts those that are open. It is ready once that count is 0 and
// its parent has activated it. A parent counts the added steps that are open in the same way. What follows
// from a change is a task; see work.go.

func (w *openWorkflow) setStepState(s *node, state jobState) {
	*w.counter(s.State)--
	*w.counter(state)++
	s.State = state
}

// setRevision makes the job with this revision the only one that may run.
func (w *openWorkflow) setRevision(s *node, revision int64) {
	w.dropUnpublished(s)
	s.Revision = revision
}

func (w *openWorkflow) dropUnpublished(s *node) {
	if s.Revision > 0 {
		unpublishedRows.Delete(w.tx, s.unpublishedEntry(time.Time{}))
	}
}

// laterRevision is above those of all replays, which add 1 to a revision.
func (w *openWorkflow) laterRevision(s *node) int64 { return max(w.now().UnixMilli(), s.Revision+1) }

// setStalled names the process that a workflow waits for in vain, or none with "".
func (w *openWorkflow) setStalled(process string) {
	if process == w.StalledProcess {
		return
	}
	w.StalledProcess = process
	w.StalledAt = time.Time{}
	if process != "" {
		w.StalledAt = w.now()
	}
}

// startTimeout makes a workflow run, with all its time.
func (w *openWorkflow) startTimeout() {
	w.State = model.Running
	w.DueAt = w.now().Add(w.Timeout)
	w.FinishedAt = time.Time{}
}

func (w *openWorkflow) end(succeeded bool) {
	switch {
	case succeeded:
		w.State = model.Succeeded
	case w.StoppedBy == model.StoppedByCancel:
		w.State = model.Cancelled
	default:
		w.State = model.Failed
	}
	w.FinishedAt = w.now()
	w.DueAt = w.now().Add(w.Retention)
	w.setStalled("")
	w.endings = append(w.endings, w.State)
	w.notify(model.NoticeEnded, w.ID, string(w.State))
}

// completeIfDone lets the dependants of a step go on, once all that it added have ended too.
func (w *openWorkflow) completeIfDone(s *node) {
	if s.Phase != phaseAwaiting || s.OpenAdded > 0 {
		return
	}
	s.Phase = phaseComplete
	if s.AddedFailed || s.State.hasFailed() || s.State == jobSkipped {
		s.Phase = phaseFailed
	}
	if s.Phase == phaseFailed && s.State != jobSkipped && w.mayFallBack(s) {
		s.Phase = phaseHandled
	}
	if s.Step == 0 {
		w.end(s.Phase == phaseComplete)
		return
	}
	// Steps that are added later count only the needs that are open then.
	report := taskRow{Step: s.Step, Kind: taskReport, Until: w.Steps, Outcome: s.outcome(), Parent: noStep}
	if s.Activated {
		report.Parent = s.Parent
	}
	w.addTask(report)
}

// mayFallBack is false after a cancellation, with which an operator has stopped the work. A step does not know
// how its added steps have failed, so there any cancelled step counts. The workflow fails then in any case.
func (w *WorkflowRow) mayFallBack(s *node) bool {
	if w.StopLevel > 0 || s.State == jobCancelled {
		return false
	}
	if s.AddedFailed && w.Cancelled > 0 && w.FailedStep > 0 {
		return false
	}
	return s.Fallback == ownFallback
}

// reportToParent ends a taskReport. A parent that has not counted the step finds it complete later.
func (w *openWorkflow) reportToParent(report taskRow) {
	if report.Parent == noStep {
		return
	}
	parent := w.step(report.Parent)
	parent.OpenAdded--
	parent.AddedFailed = parent.AddedFailed || report.Outcome == NeedFailure
	w.completeIfDone(parent)
}

// conclude follows the end of a step's own job.
func (w *openWorkflow) conclude(s *node) {
	s.OpenAdded = 0
	s.AddedFailed = false
	if s.LastAdded == 0 {
		s.Phase = phaseAwaiting
		w.completeIfDone(s)
		return
	}
	s.Phase = phaseStarting
	w.addTask(taskRow{Step: s.Step, Kind: taskActivate})
}

func (w *openWorkflow) finish(s *node, state jobState) {
	w.setStepState(s, state)
	w.noteFailure(s)
	if w.RescanStep == 0 { // otherwise its parent finds it after the rescan
		w.conclude(s)
	}
}

// noteFailure makes the first failure that no fallback handles the cause of the workflow's failure.
func (w *WorkflowRow) noteFailure(s *node) {
	isUnhandled := s.Fallback == noFallback || s.State == jobCancelled
	if s.State.hasFailed() && w.FailedStep == 0 && isUnhandled {
		w.FailedStep = s.Step
	}
}

// start gives a step whose needs are complete a new job.
func (w *openWorkflow) start(s *node) {
	revision := int64(1)
	// Only a job with a later revision waits for a cleanup step that was running when the workflow was resumed.
	if s.Revision != 0 || w.CleaningSteps != "" {
		revision = w.laterRevision(s)
	}
	w.setRevision(s, revision)
	w.release(s)
	if w.earlyOwner == "" || w.earlyProcess != s.Process || revision != 1 || s.Delay > 0 {
		w.setStepState(s, jobReleased)
		return
	}
	w.setStepState(s, jobAdmitted)
	s.lease(w.earlyOwner, w.now())
	w.effects.Early = new(s.job())
	w.earlyOwner = ""
}

// evaluate releases or skips a step, if it is ready.
func (w *openWorkflow) evaluate(s *node) {
	if !s.isReady() {
		return
	}
	if w.walksBranches(s) && !(joinStep{s, w}).resolve() {
		return
	}
	switch {
	case s.SkipRequested:
		w.finish(s, jobUnneeded)
	case s.WorstNeed == NeedFailure && !model.CleansUp(s.Condition):
		w.finish(s, jobSkipped)
	case !s.isNeeded():
		w.finish(s, jobUnneeded)
	case w.stops(s):
		w.finish(s, jobCancelled)
	case s.isSignal():
		signalStep{s, w}.beginWait()
	case w.replayed[s.Step]:
		w.setStepState(s, jobReleased)
	default:
		w.start(s)
	}
}

// activate is for a step whose parent has ended.
func (w *openWorkflow) activate(parent, s *node) {
	if s.isComplete() {
		parent.AddedFailed = parent.AddedFailed || s.Phase == phaseFailed
		return
	}
	parent.OpenAdded++
	s.Activated = true
	switch {
	case s.State == jobWaiting:
		s.WorstNeed = worse(s.WorstNeed, outcomeOfParent(parent.State))
		w.evaluate(s)
	case s.Phase == phaseOpen && !s.State.isActive() && s.State != jobAwaiting:
		w.conclude(s)
	}
}

func outcomeOfParent(state jobState) NeedOutcome {
	switch state {
	case jobSucceeded:
		return NeedFine
	case jobUnneeded:
		return NeedUnneeded
	}
	return NeedFailure
}

func worse(a, b NeedOutcome) NeedOutcome {
	if slices.Index(needRanks, a) > slices.Index(needRanks, b) {
		return a
	}
	return b
}
