package tablestore

import (
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state/table"
)

// This file has the rules of the conditions any and first.

// joinStep is a ready step with one of these conditions.
type joinStep struct {
	*node
	w *openWorkflow
}

// walksBranches reports whether a ready step may have to follow its branches back.
func (w *WorkflowRow) walksBranches(s *node) bool {
	if s.Condition == model.WhenAny {
		return s.WorstNeed == needSucceeded && w.Failed+w.Cancelled > 0
	}
	return s.Condition == model.WhenFirst
}

// resolve sets the outcome that counts for a join. It reports false if the join must go on waiting.
func (join joinStep) resolve() bool {
	// A walk is not split between calls, so one that may be long is left to a call with more time.
	if join.w.Steps > CallBudget && !join.w.hasExtraTime {
		join.w.addTask(taskRow{Step: join.Step, Kind: taskStart})
		join.w.budget = 0
		return false
	}
	if join.Condition == model.WhenFirst {
		return join.resolveFirst()
	}
	if join.veto(join.branches()) != noVeto {
		join.WorstNeed = NeedHandled
	}
	return true
}

func (join joinStep) resolveFirst() bool {
	winners := join.winners()
	if len(winners) == 0 {
		return join.OpenNeeds == 0
	}
	if join.w.deciding != join.Step {
		join.w.addTask(taskRow{Step: join.Step, Kind: taskStart, Outcome: needSucceeded})
		return false
	}
	branches := join.branches()
	switch join.veto(branches) {
	case pendingVeto:
		if join.OpenNeeds > 0 {
			return false
		}
		// No need is left to wake it, so the pending veto counts.
		join.WorstNeed = worse(join.WorstNeed, NeedHandled)
		return true
	case finalVeto:
		join.WorstNeed = NeedHandled
	case noVeto:
		join.WorstNeed = needSucceeded
	}
	if join.w.StopLevel == 0 {
		join.endLostWaits(winners, branches)
	}
	return true
}

func (join joinStep) branches() []*node {
	join.w.putSteps()
	found, visited := join.w.sets.branchesOf(join.w.Run, join.Step)
	join.w.budget -= float64(visited)
	return join.w.stepsAt(found)
}

// stepsAt reads steps in one round trip.
func (w *openWorkflow) stepsAt(indexes []int) []*node {
	w.budget -= roundCost + float64(len(indexes))/2
	for _, index := range indexes {
		w.prefetchSteps(w.Run, index, index)
	}
	steps := make([]*node, len(indexes))
	for i, index := range indexes {
		steps[i] = w.step(index)
	}
	return steps
}

// winners returns the successful needs of a first step that may run.
func (join joinStep) winners() (winners []int) {
	join.w.prefetchSteps(join.w.Run, join.Parent, join.Parent)
	needs := join.w.stepsAt(join.w.sets.needsOf(join.w.Run, []int{join.Step})[0])
	if join.SkipRequested || join.w.step(join.Parent).State != jobSucceeded {
		return nil
	}
	for _, need := range needs {
		if need.isComplete() && need.outcome() == NeedFine {
			winners = append(winners, need.Step)
		}
	}
	return winners
}

// veto is a failure on a branch of a join, whose fallback the join does not wait for. It is pending until that failure is handled.
type veto int

const (
	noVeto veto = iota
	pendingVeto
	finalVeto
)

func (join joinStep) veto(branches []*node) (strongest veto) {
	failures := map[int]*node{}
	lowest := join.Step
	for _, s := range branches {
		if join.mayBeVetoedBy(s) {
			failures[s.Step] = s
			lowest = min(lowest, s.Step)
		}
	}
	if len(failures) == 0 {
		return noVeto
	}
	// A fallback has a higher index than the steps that it replaces.
	replaced, visited := join.w.sets.replacedFor(join.w.Run, join.Step, lowest)
	join.w.budget -= float64(visited)
	for _, index := range replaced {
		delete(failures, index)
	}
	for _, s := range failures {
		if s.isFinal() {
			return finalVeto
		}
		strongest = pendingVeto
	}
	return strongest
}

func (join joinStep) mayBeVetoedBy(s *node) bool {
	if s.Phase == phaseHandled {
		// Without a fallback it is a wait that was outrun, and its failure has never stopped a first step.
		return join.Condition == model.WhenAny || s.Fallback == ownFallback
	}
	return s.Fallback == ownFallback && join.w.isFailing(s)
}

// isFailing reports whether a step that is not final has a failure or a rejection, of its own or among its added steps.
func (w *openWorkflow) isFailing(step *node) bool {
	for level := []*node{step}; len(level) > 0; level = w.coveredBy(level) {
		for _, s := range level {
			if s.State.public() == model.StepFailed || s.keepsRejection() {
				return true
			}
		}
	}
	return false
}

// coveredBy returns the added steps whose failure would be that of their parents.
func (w *openWorkflow) coveredBy(parents []*node) (covered []*node) {
	var ranges []table.Range
	for _, parent := range parents {
		if parent.LastAdded > 0 {
			ranges = append(ranges, table.Of(w.Run, parent.Step))
		}
	}
	if len(ranges) == 0 {
		return nil
	}
	var indexes []int
	for _, additions := range additionRows.ScanEach(w.tx, ranges...) {
		indexes = append(indexes, addedIndexes(additions)...)
	}
	for _, s := range w.stepsAt(indexes) {
		if !s.isFinal() && s.Fallback != ownFallback {
			covered = append(covered, s)
		}
	}
	return covered
}

// isPending reports whether a step has yet to begin, if need be after a retry.
func (s *stepRow) isPending() bool { return s.State == jobWaiting || s.State == jobSkipped }

func (s *stepRow) hasNotBegun() bool { return s.isPending() || s.State == jobUnneeded }
