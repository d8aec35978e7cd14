package workflow

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// timeoutWarnings describes the first steps that the timeout of one signal step vetoes. The fallback of that step is
// often meant as a reminder. A decline has the same shape, so this is no error.
func timeoutWarnings(steps []Step) (warnings []string) {
	isRace := func(s Step) bool { return s.When == model.WhenFirst }
	if !hasSignal(steps) || !slices.ContainsFunc(steps, isRace) {
		return nil
	}
	graph, _ := traceable(steps)
	// fallbacks has a fallback of each step with a timeout. One with several needs declines for all of them.
	fallbacks := map[*tracedStep]*tracedStep{}
	for _, s := range graph {
		if s.when == model.WhenFallback && len(s.needs) == 1 && s.needs[0].hasTimeout {
			fallbacks[s.needs[0]] = s
		}
	}
	// These name the step with a timeout whose success a step needs, and the one whose fallback it follows.
	needsSuccessOf, followsFallbackOf := map[*tracedStep]*tracedStep{}, map[*tracedStep]*tracedStep{}
	for timed, fallback := range fallbacks {
		needsSuccessOf[timed] = timed
		followsFallbackOf[fallback] = timed
	}
	for _, s := range graph {
		for _, need := range s.needs {
			followsFallbackOf[s] = cmp.Or(followsFallbackOf[s], followsFallbackOf[need])
			if cmp.Or(s.when, model.WhenSucceeded) == model.WhenSucceeded {
				needsSuccessOf[s] = cmp.Or(needsSuccessOf[s], needsSuccessOf[need])
			}
		}
		if s.when != model.WhenFirst || len(warnings) == maxWarnings {
			continue
		}
		for _, need := range s.needs {
			timed := needsSuccessOf[need]
			awaitsFallback := func(other *tracedStep) bool { return followsFallbackOf[other] == timed }
			if timed != nil && !slices.ContainsFunc(s.needs, awaitsFallback) {
				warnings = append(warnings, timeoutWarning(s.name, timed.name, fallbacks[timed].name))
				break
			}
		}
	}
	return warnings
}

func timeoutWarning(join, signal, fallback string) string {
	return fmt.Sprintf("step %[1]s is skipped once %[2]s has timed out, even if another of its needs succeeds later, because %[3]s is a fallback. "+
		"Give %[3]s when: failed if it is a reminder", model.Quote(join), model.Quote(signal), model.Quote(fallback))
}
