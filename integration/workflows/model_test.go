package workflows

import (
	"slices"

	"github.com/goconsumer/consumer"
)

// expectation is how a step must end.
type expectation struct {
	step
	runs bool
	// failure is set if the step fails, or is skipped because of a failure.
	failure bool
	// after has the steps that must have ended first, and added those that this one adds at any depth.
	after, added []*expectation
}

func (e *expectation) succeeds() bool { return e.runs && e.Does.succeeds() }

func (e *expectation) state() string {
	switch {
	case !e.runs:
		return string(consumer.StepSkipped)
	case e.succeeds():
		return string(consumer.StepSucceeded)
	}
	return string(consumer.StepFailed)
}

// model is the reference: it runs a graph one step at a time, by the rules of docs/reference/workflows.md.
type model map[string]*expectation

func modelOf(g graph) model {
	m := model{}
	m.run(g.steps, nil)
	return m
}

// run decides the steps that parent adds, and returns them with those that they add.
func (m model) run(steps []step, parent *expectation) (all []*expectation) {
	for _, s := range steps {
		e := &expectation{step: s}
		allSucceeded := true
		m[s.Name] = e
		if parent != nil {
			e.after, allSucceeded = append(e.after, parent), parent.succeeds()
		}
		for _, name := range s.Needs {
			e.after, allSucceeded = append(append(e.after, m[name]), m[name].added...), allSucceeded && m[name].succeeds()
		}
		anyFailure := slices.ContainsFunc(e.after, func(need *expectation) bool { return need.failure })
		// A step that a need has added counts only if it fails, not if its condition skips it.
		followsSuccess := s.When == onSuccess && allSucceeded && !anyFailure
		followsFailure := s.When == onFailure && anyFailure
		e.runs = s.When == always || followsSuccess || followsFailure
		e.failure = anyFailure
		if e.runs {
			e.failure = !s.Does.succeeds()
			e.added = m.run(s.Adds, e)
		}
		all = append(append(all, e), e.added...)
	}
	return all
}

func (m model) fails() bool {
	for _, e := range m {
		if e.failure {
			return true
		}
	}
	return false
}
