package workflow

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// maxWarnings is the most warnings about one graph.
const maxWarnings = 5

// Warnings describes the parts of a graph that may not do what their author expects.
func Warnings(steps []Step) []string {
	all := slices.Concat(rejectionWarnings(steps), timeoutWarnings(steps))
	return all[:min(len(all), maxWarnings)]
}

// rejectionWarnings describes the steps that run after a rejection, although they need only successes. An always step
// lies between them and the signal. A chain of cleanup steps has the same shape, so this is no error.
func rejectionWarnings(steps []Step) (warnings []string) {
	hasAlways := slices.ContainsFunc(steps, func(s Step) bool { return s.When == model.WhenAlways })
	if !hasSignal(steps) || !hasAlways {
		return nil
	}
	graph, signals := traceable(steps)
	for group := range slices.Chunk(signals, bits.UintSize) {
		for _, s := range graph {
			s.rejections = rejections{}
		}
		for bit, s := range group {
			s.own = 1 << bit
		}
		for _, s := range graph {
			passed := s.trace()
			if passed == 0 {
				continue
			}
			warnings = append(warnings, s.warning(group[bits.TrailingZeros(passed)]))
			if len(warnings) == maxWarnings {
				return warnings
			}
		}
	}
	return warnings
}

func (s *tracedStep) warning(signal *tracedStep) string {
	via := s.needs[slices.IndexFunc(s.needs, func(need *tracedStep) bool { return need.hidden&signal.own != 0 })]
	if s.when == model.WhenFirst {
		return raceWarning(s.name, via.name, signal.name)
	}
	// The advice names the nearest step that the rejection stops. To need the signal step itself would undo a race between them.
	isAffected := func(need *tracedStep) bool { return (need.stopping|need.hidden)&signal.own != 0 }
	stopped := via
	for stopped.stopping&signal.own == 0 {
		stopped = stopped.needs[slices.IndexFunc(stopped.needs, isAffected)]
	}
	if stopped.join != nil && stopped.join.stopping&signal.own != 0 {
		stopped = stopped.join
	}
	return rejectionWarning(s.name, via.name, signal.name, stopped.name)
}

func rejectionWarning(step, via, signal, stopped string) string {
	return fmt.Sprintf("step %[1]s runs even after a rejection of %[3]s, because %[2]s has when: always. "+
		"Add %[4]s to the needs of %[1]s, or give %[1]s when: always if it cleans up",
		model.Quote(step), model.Quote(via), model.Quote(signal), model.Quote(stopped))
}

func raceWarning(step, via, signal string) string {
	return fmt.Sprintf("step %[1]s can run after a rejection of %[3]s, because %[2]s has when: always and can be its first success. "+
		"Take %[2]s out of the needs of %[1]s", model.Quote(step), model.Quote(via), model.Quote(signal))
}

// rejections has a bit for each signal step of a group.
type rejections struct {
	own      uint // the step is that signal step
	stopping uint // the step does not succeed after that rejection
	expected uint // the step is on a branch that its author has written for that rejection
	hidden   uint // the step has when: always, and its success hides that rejection
}

type tracedStep struct {
	name       string
	when       model.When
	needs      []*tracedStep
	join       *tracedStep // a first step that needs this one
	hasTimeout bool
	rejections
}

// traceable returns the steps in dependency order, or none if they form a cycle.
func traceable(steps []Step) (graph, signals []*tracedStep) {
	positions := make(map[string]int, len(steps))
	for i, step := range steps {
		positions[step.Name] = i
	}
	order, _, _ := sortSteps(steps, positions)
	traced := make([]tracedStep, len(steps))
	for _, position := range order {
		step := steps[position]
		s := &traced[position]
		*s = tracedStep{name: step.Name, when: step.When, hasTimeout: step.Signal != nil && step.Signal.Timeout > 0}
		for _, name := range step.Needs {
			if need, ok := positions[name]; ok {
				s.needs = append(s.needs, &traced[need])
			}
		}
		if s.when == model.WhenFirst {
			for _, need := range s.needs {
				need.join = s
			}
		}
		graph = append(graph, s)
		if step.Signal != nil {
			signals = append(signals, s)
		}
	}
	return graph, signals
}

// trace derives the bits of a step from its needs. It returns the rejections after which it runs unexpectedly.
func (s *tracedStep) trace() (passed uint) {
	var needs rejections
	for _, need := range s.needs {
		needs.own |= need.own
		needs.stopping |= need.stopping
		needs.expected |= need.expected
		needs.hidden |= need.hidden
	}
	s.stopping = s.own
	s.expected = needs.expected
	switch s.when {
	case model.WhenAlways:
		s.expected &^= needs.own
		s.hidden = (needs.stopping | needs.hidden) &^ s.expected
		return 0
	case model.WhenFailed, model.WhenFallback:
		s.expected |= needs.stopping
		return 0
	case model.WhenFirst: // One success is enough, so a rejected need does not stop it.
		s.stopping |= needs.stopping &^ needs.expected
		return needs.hidden &^ s.expected
	case model.WhenAny:
		s.stopping |= needs.stopping &^ needs.expected
	default:
		s.stopping |= needs.stopping
	}
	return needs.hidden &^ (s.stopping | s.expected)
}

func (sub *Submitter) logWarningsOf(id string, steps []Step) {
	sub.logWarnings(id, rejectionWarnings(steps))
	for _, warning := range timeoutWarnings(steps) {
		sub.warnings.Warn("workflow.timeout_vetoes", warning, "workflowId", id)
	}
}

func (sub *Submitter) logWarnings(id string, warnings []string) {
	for _, warning := range warnings {
		sub.warnings.Warn("workflow.ignores_rejection", warning, "workflowId", id)
	}
}

func hasSignal(steps []Step) bool {
	return slices.ContainsFunc(steps, func(s Step) bool { return s.Signal != nil })
}
