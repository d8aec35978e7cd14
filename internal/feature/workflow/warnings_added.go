package workflow

import (
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// maxTracedSteps is the size of the largest workflow that is read whenever a handler adds a signal step.
const maxTracedSteps = 200

// logAddedWarnings also traces the stored graph. The rejection of an added step counts as one of its parent, and
// of the steps that have added that.
func (sub *Submitter) logAddedWarnings(ctx context.Context, h *model.Header, parent int, added []Step) {
	sub.logWarningsOf(h.ID, added)
	if !hasSignal(added) || h.Counts.Total > maxTracedSteps {
		return
	}
	stored := map[int]model.StoredStep{}
	// A store that fails here also fails the addition.
	_ = sub.read.scan(ctx, h.Run, allIndexes(h), model.StepParts{Needs: true}, func(s model.StoredStep) bool {
		stored[s.Index] = s
		return true
	})
	waits := map[int]*Wait{}
	for ancestor := parent; ancestor != 0; ancestor = stored[ancestor].ParentIndex {
		waits[ancestor] = &Wait{}
	}
	var graph []Step
	children := map[int][]Step{}
	for _, index := range allIndexes(h) {
		s := stored[index]
		step := Step{Name: s.Name, When: s.When, Signal: waits[index]}
		for need := range model.IndexesOf(s.NeedIndexes) {
			step.Needs = append(step.Needs, stored[need].Name)
		}
		graph = append(graph, step)
		children[s.ParentIndex] = append(children[s.ParentIndex], step)
	}
	sub.logWarnings(h.ID, rejectionWarnings(graph))

	// An added fallback replaces the rejected step, so its parent succeeds, and so do the steps that have added that.
	signal, fallback := handledRejection(added)
	for ancestor := parent; ancestor != 0; ancestor = stored[ancestor].ParentIndex {
		siblings := children[stored[ancestor].ParentIndex]
		if fallback == "" {
			signal, fallback = handledRejection(siblings)
			continue
		}
		sub.logWarnings(h.ID, addedFallbackWarnings(siblings, stored[ancestor].Name, signal, fallback))
	}
}

// handledRejection finds a signal step whose fallback is a job. A fallback that awaits another signal asks again.
func handledRejection(steps []Step) (signal, fallback string) {
	isSignal := map[string]bool{}
	for _, step := range steps {
		isSignal[step.Name] = step.Signal != nil
	}
	for _, step := range steps {
		if step.When != model.WhenFallback || step.Signal != nil {
			continue
		}
		for _, need := range step.Needs {
			if isSignal[need] {
				return need, step.Name
			}
		}
	}
	return "", ""
}

// addedFallbackWarnings describes the steps that need the success of parent.
func addedFallbackWarnings(steps []Step, parent, signal, fallback string) (warnings []string) {
	for _, step := range steps {
		expectsFailure := slices.Contains([]model.When{model.WhenAlways, model.WhenFailed, model.WhenFallback}, step.When)
		if expectsFailure || !slices.Contains(step.Needs, parent) {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("step %[1]s runs even after a rejection of %[3]s, because the added fallback %[4]s lets %[2]s succeed. "+
			"Define %[4]s beside %[2]s, as its fallback, or give %[1]s when: always if it cleans up",
			model.Quote(step.Name), model.Quote(parent), model.Quote(signal), model.Quote(fallback)))
	}
	return warnings[:min(len(warnings), maxWarnings)]
}
