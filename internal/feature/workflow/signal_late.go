package workflow

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// maxRaceSteps is the size of the largest workflow that is read after a signal, to find a race that the signal has missed.
const maxRaceSteps = 5000

// missedRace returns the error for an accepted signal whose race a fallback has vetoed, or nil. The stores end the
// step as for any signal, because other steps may wait for that. A veto is final, so it can be read afterwards.
func (r *Reader) missedRace(ctx context.Context, id string, step model.Ref, isRepeat bool) (*SignalError, error) {
	h, err := r.header(ctx, id)
	if err != nil || h.Run != step.Run || h.Counts.Failed == 0 || h.Counts.Total > maxRaceSteps {
		return nil, err
	}
	graph := storedGraph{}
	err = r.scan(ctx, h.Run, allIndexes(h), model.StepParts{Attempt: true, Needs: true}, func(s model.StoredStep) bool {
		graph[s.Index] = s
		return true
	})
	if err != nil {
		return nil, err
	}
	signal := graph[step.Index]
	join, veto, isLost := graph.lostRaceOf(signal, allIndexes(h))
	wasInTime := isRepeat && veto.FinishedAt.After(signal.SignalledAt)
	if !isLost || wasInTime {
		return nil, nil
	}
	return &SignalError{WorkflowID: id, Step: signal.Name, EndedBy: endOf(veto), Race: join.Name, vetoedBy: veto.Name}, nil
}

func endOf(veto model.StoredStep) model.EndedBy {
	switch veto.Reason {
	case model.ReasonTimedOut:
		return model.EndedByTimeout
	case model.ReasonRejected:
		return model.EndedByRejection
	}
	return model.EndedBySkip
}

// storedGraph has the steps of a workflow by index.
type storedGraph map[int]model.StoredStep

func (g storedGraph) needsOf(index int) []int {
	return slices.Collect(model.IndexesOf(g[index].NeedIndexes))
}

// walk returns the needs of a step, and in turn those of each step that passes.
func (g storedGraph) walk(index int, passes func(model.StoredStep) bool) map[int]bool {
	found := map[int]bool{}
	for pending := g.needsOf(index); len(pending) > 0; pending = pending[1:] {
		need := pending[0]
		if !found[need] && passes(g[need]) {
			pending = append(pending, g.needsOf(need)...)
		}
		found[need] = true
	}
	return found
}

func (g storedGraph) before(index int) map[int]bool {
	return g.walk(index, func(model.StoredStep) bool { return true })
}

// lostRaceOf finds a vetoed first step that a signal leads to. It finds none if the signal still counts elsewhere:
// in another race, or for a step that needs it together with other work.
func (g storedGraph) lostRaceOf(signal model.StoredStep, indexes []int) (join, veto model.StoredStep, isLost bool) {
	chain, earlier := map[int]bool{signal.Index: true}, g.before(signal.Index)
	var withOtherWork []int
	for _, index := range indexes {
		s, needs := g[index], g.needsOf(index)
		needsSuccess := s.When == model.WhenSucceeded || model.Joins(s.When)
		if !needsSuccess || !slices.ContainsFunc(needs, func(need int) bool { return chain[need] }) {
			continue
		}
		if s.When == model.WhenFirst {
			failure, isVetoed := g.vetoOf(s)
			if !isVetoed && s.State != model.StepSkipped {
				return join, veto, false
			}
			if isVetoed && !isLost {
				join, veto, isLost = s, failure, true
			}
			continue
		}
		chain[index] = s.State != model.StepSkipped
		needsOtherWork := slices.ContainsFunc(needs, func(need int) bool { return !chain[need] && !earlier[need] })
		if chain[index] && s.When == model.WhenSucceeded && needsOtherWork {
			withOtherWork = append(withOtherWork, index)
		}
	}
	inRace := g.before(join.Index)
	isNeededOutside := slices.ContainsFunc(withOtherWork, func(index int) bool { return !inRace[index] })
	return join, veto, isLost && !isNeededOutside
}

// vetoOf returns a handled failure on a branch of a join, whose fallback the join does not wait for. Unlike the
// stores, it follows a branch only through skipped steps, because a waiting one may yet begin and hide the failure.
func (g storedGraph) vetoOf(join model.StoredStep) (veto model.StoredStep, isVetoed bool) {
	if join.State != model.StepWaiting && join.State != model.StepSkipped {
		return veto, false
	}
	branches := g.walk(join.Index, func(s model.StoredStep) bool { return s.State == model.StepSkipped })
	awaited := g.before(join.Index)
	hasFallback, isReplaced := map[int]bool{}, map[int]bool{}
	for index, s := range g {
		if s.When != model.WhenFallback {
			continue
		}
		for _, need := range g.needsOf(index) {
			hasFallback[need] = true
			isReplaced[need] = isReplaced[need] || awaited[index]
		}
	}
	for index := range branches {
		s := g[index]
		isEarliest := !isVetoed || s.FinishedAt.Before(veto.FinishedAt) || (s.FinishedAt.Equal(veto.FinishedAt) && index < veto.Index)
		if s.Handled && hasFallback[index] && !isReplaced[index] && isEarliest {
			veto, isVetoed = s, true
		}
	}
	return veto, isVetoed
}
