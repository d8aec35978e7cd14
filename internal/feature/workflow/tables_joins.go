package workflow

import "slices"

// This file has the rules of the conditions any and first.

// walksBranches reports whether a ready step may have to follow its branches back.
func (w *openWorkflow) walksBranches(s *node) bool {
	if s.Condition == WhenAny {
		return s.WorstNeed == needSucceeded && w.Failed+w.Cancelled > 0
	}
	return s.Condition == WhenFirst
}

// resolveJoin sets the outcome that counts for a join. It reports false if the join must go on waiting.
func (w *openWorkflow) resolveJoin(join *node) bool {
	// A walk is not split between calls, so one that may be long is left to a call with more time.
	if w.Steps > callBudget && !w.hasExtraTime {
		w.addTask(taskRow{Step: join.Step, Kind: taskStart})
		w.budget = 0
		return false
	}
	if join.Condition == WhenFirst && !w.hasWinner(join) {
		return join.OpenNeeds == 0
	}
	w.putSteps()
	found, visited := w.sets.branchesOf(w.Run, join.Step)
	w.budget -= float64(visited)
	branches := w.stepsAt(found)
	join.WorstNeed = needSucceeded
	if w.isRejected(join, branches) {
		join.WorstNeed = needHandled
	}
	if join.Condition == WhenFirst && w.StopLevel == 0 {
		for _, s := range branches {
			w.outrun(s)
		}
	}
	return true
}

// stepsAt reads steps in one round trip.
func (w *openWorkflow) stepsAt(indexes []int) []*node {
	w.budget -= roundCost + float64(len(indexes))/2
	for _, index := range indexes {
		w.announce(w.Run, index, index)
	}
	steps := make([]*node, len(indexes))
	for i, index := range indexes {
		steps[i] = w.step(index)
	}
	return steps
}

// hasWinner reports whether a first step may run, and one of its needs has succeeded.
func (w *openWorkflow) hasWinner(join *node) bool {
	w.announce(w.Run, join.Parent, join.Parent)
	needs := w.stepsAt(w.sets.needsOf(w.Run, []int{join.Step})[0])
	if join.SkipRequested || w.step(join.Parent).State != jobSucceeded {
		return false
	}
	return slices.ContainsFunc(needs, func(need *node) bool { return need.isComplete() && need.outcome() == needFine })
}

// isRejected reports whether a branch has a handled failure whose fallback the join does not wait for.
func (w *openWorkflow) isRejected(join *node, branches []*node) bool {
	failures := map[int]bool{}
	lowest := join.Step
	for _, s := range branches {
		// Without a fallback it is a wait that was outrun, and its failure has never stopped a first step.
		counts := join.Condition == WhenAny || s.Fallback == ownFallback
		if s.Phase == phaseHandled && counts {
			failures[s.Step] = true
			lowest = min(lowest, s.Step)
		}
	}
	if len(failures) == 0 {
		return false
	}
	// A fallback has a higher index than the steps that it replaces.
	replaced, visited := w.sets.replacedFor(w.Run, join.Step, lowest)
	w.budget -= float64(visited)
	for _, index := range replaced {
		delete(failures, index)
	}
	return len(failures) > 0
}

// outrun ends a wait that a first step no longer needs.
func (w *openWorkflow) outrun(s *node) {
	if !s.isOpenWait() {
		return
	}
	switch {
	case s.State == jobAwaiting:
		w.closeWait(s)
		w.finish(s, jobUnneeded)
	case s.State == jobReleased:
		w.withdraw(s)
		w.finish(s, jobUnneeded)
	case s.hasNotBegun():
		s.SkipRequested = true
		w.needsRescan = w.needsRescan || s.State == jobSkipped
	case s.isSignal() && s.State == jobFailed:
		s.Phase = phaseHandled
		w.needsRescan = true // Its dependants and its parent have counted the failure.
	}
}

// isOpenWait reports whether a step has a signal or a delay, and is not final.
func (s *stepRow) isOpenWait() bool {
	isWait := s.isSignal() || s.Delay > 0
	return isWait && !s.isFinal()
}

func (s *stepRow) hasNotBegun() bool { return s.State == jobWaiting || s.State.public() == StepSkipped }
