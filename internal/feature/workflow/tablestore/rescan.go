package tablestore

import (
	"strconv"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// A rescan applies a retry, replay, cancellation or reassignment to every step of a workflow.

// The values of WorkflowRow.StopLevel above 0.
const (
	stopQueued = 1 // spares running steps and cleanup steps
	stopAll    = 2
)

// The values of WorkflowRow.ResumeLevel above 0.
const (
	withdrawCleanup = 1 // the rescan withdraws queued cleanup steps
	repeatCleanup   = 2 // it also repeats finished ones
)

// withdraw records that the job of a step will not run, although the broker may still have it.
func (w *openWorkflow) withdraw(s *node) {
	row := withdrawnKey(s.job(), s.Process)
	row.DueAt = w.now().Add(s.Delay)
	job, known := s.atBroker()
	if known {
		row.DueAt = model.Later(job.due, w.now())
	}
	row.ExpiresAt = row.DueAt.Add(model.WithdrawnKept)
	withdrawnRows.Put(w.tx, row)
	w.effects.Withdrawn = append(w.effects.Withdrawn, s.job())
	w.budget -= 2
}

// resend releases a queued step again, with the attempt and the due time that its job had.
func (w *openWorkflow) resend(s *node) {
	w.setStepState(s, jobReleased)
	step := w.release(s)
	job, known := s.atBroker()
	if known {
		job.due = model.Later(job.due, w.now())
		s.setAtBroker(job)
		step.Resent = &model.QueuedJob{Attempt: job.attempt, Delay: job.due.Sub(w.now())}
		step.Lost = job.timesLost > 0
	}
}

func (w *openWorkflow) setProcess(s *node, process string) {
	w.dropUnpublished(s)
	s.Process = process
}

// restart discards all tasks and counts, and derives them again from the states.
func (w *openWorkflow) restart() {
	if w.State != model.Running {
		w.startTimeout()
	}
	w.dropTasks()
	w.needsRescan = false
	w.RescanStep = 1
	w.FailedStep = 0
}

// resume is restart for failed steps that run again. Their cleanup steps must wait for the new outcome.
func (w *openWorkflow) resume(level int) {
	w.ResumeLevel = max(w.ResumeLevel, level)
	w.CleaningSteps = ""
	w.restart()
}

// stop cancels the steps of a level.
func (w *openWorkflow) stop(level int, why string) {
	if w.StopLevel == 0 {
		w.StoppedBy = why
	}
	w.StopLevel = level
	w.Retrying = false
	w.ResumeLevel = 0
	w.ownsWork = true
	w.restart()
}

// requeue is for a step that was running. If a cancellation has waited for it, it ends instead.
func (w *openWorkflow) requeue(s *node, state jobState) {
	if w.stops(s) {
		w.withdraw(s)
		w.finish(s, jobCancelled)
		return
	}
	w.setStepState(s, state)
	if w.wasCleaning(s) {
		w.resume(withdrawCleanup)
	}
}

// rescanWithinBudget resets the next steps, and counts their needs again. Needs have lower indexes, so they
// are reset already. Nothing else is derived until all steps are.
func (w *openWorkflow) rescanWithinBudget() {
	if w.RescanStep == 0 || w.budget <= 0 {
		return
	}
	first := w.RescanStep
	w.prefetchSteps(w.Run, 0, 0)
	w.prefetchSteps(w.Run, first, min(first+int(w.budget), w.Steps))
	hasNeeds := false
	for w.RescanStep <= w.Steps && w.budget > 0 {
		s := w.step(w.RescanStep)
		if s.NeedCount > manyEdges && !w.hasExtraTime {
			break
		}
		w.RescanStep++
		rescannedStep{s, w}.reset()
		w.budget--
		if s.State == jobWaiting && s.NeedCount > 0 {
			hasNeeds = true
			w.budget -= edgeCost * float64(s.NeedCount)
		}
	}
	if hasNeeds {
		w.countNeeds(first, w.RescanStep-1)
	}
	if w.RescanStep > w.Steps {
		w.RescanStep = 0
		w.Retrying = false
		w.ResumeLevel = 0
		w.ReassignFrom = ""
		w.ReassignTo = ""
		w.conclude(w.step(0))
	}
}

// rescannedStep is the step that a rescan has reached.
type rescannedStep struct {
	*node
	w *openWorkflow
}

func (s rescannedStep) reset() {
	if s.w.ResumeLevel == repeatCleanup && s.State == jobSucceeded && s.mayRepeat() {
		s.Phase = phaseOpen
		s.w.setStepState(s.node, jobWaiting)
	}
	if s.isFinal() {
		return
	}
	// The steps that a step has added stay as they are once a fallback has taken its place.
	if s.Fallback != noFallback && s.hasFinalParent() {
		s.Phase = phaseComplete
		return
	}
	s.Phase = phaseOpen
	s.Activated = false
	switch {
	case s.State == jobSkipped:
		s.w.setStepState(s.node, jobWaiting)
	case s.w.Retrying && s.State.hasFailed():
		if s.isSignal() && !s.owesFallback() {
			s.forgetWait()
		}
		s.w.setStepState(s.node, jobWaiting)
	case s.State == jobAwaiting:
		s.resetAwaiting()
	case s.State.isActive():
		s.resetActive()
	}
	if s.State == jobWaiting {
		s.WorstNeed = NeedFine
	}
	s.reassign()
	s.w.noteFailure(s.node)
}

// mayRepeat is for a step that has succeeded. Only a cleanup step still has its job. Nothing would
// release it again under a parent that is final, and its fallback has been skipped.
func (s rescannedStep) mayRepeat() bool {
	return model.CleansUp(s.Condition) && s.JobBytes > 0 && s.Fallback != ownFallback && !s.hasFinalParent()
}

func (s rescannedStep) hasFinalParent() bool {
	if s.Parent == 0 {
		return false
	}
	// A parent that an earlier call has rescanned takes a round trip.
	if s.w.nodes[s.Parent] == nil {
		s.w.budget -= roundCost
	}
	return s.w.step(s.Parent).isFinal()
}

func (s rescannedStep) resetActive() {
	if s.w.stops(s.node) && (!s.State.isRunning() || s.w.StopLevel == stopAll) {
		s.w.withdraw(s.node)
		s.w.setStepState(s.node, jobCancelled)
		return
	}
	if s.w.ResumeLevel == 0 || !s.isCleanup() {
		return
	}
	if s.State.isRunning() {
		if !s.w.wasCleaning(s.node) {
			s.w.CleaningSteps += strconv.Itoa(s.Step) + ","
		}
		return
	}
	if !s.w.replayed[s.Step] {
		s.w.withdraw(s.node)
	}
	s.w.setStepState(s.node, jobWaiting)
}

func (s rescannedStep) reassign() {
	if s.Process != s.w.ReassignFrom || s.State == jobSucceeded {
		return
	}
	if s.w.ReassignTo != s.w.ReassignFrom {
		if s.State.isQueued() {
			s.replace()
		}
		s.w.setProcess(s.node, s.w.ReassignTo)
		s.w.effects.Reassigned++
	}
	if s.State.isQueued() {
		s.w.resend(s.node)
	}
}

// replace withdraws the job of a queued step, and keeps its attempt and due time for the next one.
func (s rescannedStep) replace() {
	job, known := s.atBroker()
	s.w.withdraw(s.node)
	s.w.setRevision(s.node, s.w.laterRevision(s.node))
	if known {
		s.setAtBroker(job)
	}
}

func (s rescannedStep) resetAwaiting() {
	if s.w.stops(s.node) {
		s.closeWait(s.w.nowInMillis())
		s.w.setStepState(s.node, jobCancelled)
	} else if s.w.ResumeLevel > 0 && s.isCleanup() {
		s.forgetWait()
		s.w.setStepState(s.node, jobWaiting)
	}
}
