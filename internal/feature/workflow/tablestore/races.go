package tablestore

import (
	"cmp"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// This file decides the race of a first step, and ends the waits that have lost it.
//
// The stores derive the consequences of an outcome in different orders, and a race looks at steps that are not
// complete. So it is decided only when its workflow has no other work, and the lowest step goes first.

// MaxDeferredRaces is the usual value of Limits.DeferredRaces.
const MaxDeferredRaces = 1000

// isRace reports whether a task is for a first step with a winner.
func (t taskRow) isRace() bool { return t.Kind == taskStart && t.Outcome == needSucceeded }

// decideRaces decides one race of each workflow that has more than spare. Their tasks in memory must all be races.
func (c *change) decideRaces(working []*openWorkflow, spare int) (decided bool) {
	for _, w := range working {
		if len(w.tasks) <= spare || c.budget <= 0 {
			continue
		}
		task := slices.MinFunc(w.tasks, func(a, b taskRow) int { return cmp.Compare(a.Step, b.Step) })
		w.tasks = slices.DeleteFunc(w.tasks, func(other taskRow) bool { return other.Step == task.Step })
		w.deciding = task.Step
		w.evaluate(w.step(task.Step))
		w.deciding = 0
		decided = true
	}
	return decided
}

// race has what is known while the waits of one first step are ended.
type race struct {
	w       *openWorkflow
	winners []int
	// chains maps a step that would be skipped with a wait to the latest such wait.
	chains map[int]int
	// earlier caches sets.earlierThan.
	earlier map[int][]int
}

func (join joinStep) endLostWaits(winners []int, branches []*node) {
	var waits []int
	for _, s := range branches {
		if s.isOpenWait() {
			waits = append(waits, s.Step)
		}
	}
	if len(waits) == 0 {
		return
	}
	r := race{w: join.w, winners: winners, chains: map[int]int{}, earlier: map[int][]int{}}
	for _, wait := range waits {
		r.chains[wait] = wait
	}
	isKept := r.neededOutside(join.w.sets.stepsAtStake(join.w.Run, join.Step, waits), branches)
	for _, wait := range waits {
		if !isKept[wait] {
			r.outrun(join.w.step(wait))
		}
	}
}

// neededOutside returns the steps that must go on, because a step outside the race needs them.
func (r race) neededOutside(atStake []int, branches []*node) (isKept map[int]bool) {
	steps := r.w.stepsAt(atStake)
	needs := r.w.sets.needsOf(r.w.Run, atStake)
	isInRace := map[int]bool{}
	for _, s := range branches {
		isInRace[s.Step] = true
	}
	isKept = map[int]bool{}
	for i, s := range steps {
		wait := cmp.Or(r.chains[s.Step], r.latestChain(needs[i]))
		switch {
		case wait == 0 || s.SkipRequested:
			delete(r.chains, s.Step)
		case isInRace[s.Step] || r.continuesChain(needs[i], wait):
			r.chains[s.Step] = wait
			isKept[s.Step] = s.owesFallback()
		default:
			isKept[s.Step] = !model.Joins(s.Condition) || !r.followsWinner(s.Step)
		}
	}
	for i, s := range slices.Backward(steps) {
		if isKept[s.Step] && s.isPending() {
			for _, need := range needs[i] {
				isKept[need] = r.chains[need] > 0 || isKept[need]
			}
		}
	}
	return isKept
}

// latestChain returns the latest wait in whose chain one of the needs is, or 0.
func (r race) latestChain(needs []int) (wait int) {
	for _, need := range needs {
		wait = max(wait, r.chains[need])
	}
	return wait
}

// continuesChain reports whether the needs are all in the chain of a wait, or before that wait.
func (r race) continuesChain(needs []int, wait int) bool {
	for _, need := range needs {
		origin := cmp.Or(r.chains[need], need)
		if origin != wait && !r.comesAfter(wait, origin) {
			return false
		}
	}
	return true
}

func (r race) followsWinner(step int) bool {
	return slices.ContainsFunc(r.winners, func(winner int) bool { return r.comesAfter(step, winner) })
}

// comesAfter reports whether a step needs another, directly or through others.
func (r race) comesAfter(step, other int) bool {
	if other > step || r.w.step(step).NeedCount == 0 {
		return false
	}
	if r.earlier[step] == nil {
		r.earlier[step] = r.w.sets.earlierThan(r.w.Run, step)
		r.w.budget -= roundCost + float64(len(r.earlier[step]))
	}
	_, found := slices.BinarySearch(r.earlier[step], other)
	return found
}

// outrun ends an open wait.
func (r race) outrun(s *node) {
	switch {
	case s.State == jobAwaiting:
		s.closeWait(r.w.nowInMillis())
		r.w.finish(s, jobUnneeded)
	case s.State == jobReleased:
		r.w.withdraw(s)
		r.w.finish(s, jobUnneeded)
	case s.isPending():
		s.SkipRequested = true
		r.w.needsRescan = r.w.needsRescan || s.State == jobSkipped
	case s.State == jobFailed:
		s.Phase = phaseHandled
		r.w.needsRescan = true // Its dependants and its parent have counted the failure.
	}
}

// isOpenWait reports whether a step has a signal or a delay that a race can end.
func (s *stepRow) isOpenWait() bool {
	if s.isFinal() {
		return false
	}
	if s.isSignal() {
		return s.State != jobCancelled
	}
	return (s.isPending() || s.State == jobReleased) && s.Delay > 0
}
