package workflow

import (
	"slices"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// extend may make a new step a signal step, a fallback or a join, and may have one of its needs skip it.
func (m *referenceModel) extend(s *modelStep) {
	s.fails = m.IntN(4) == 0
	if m.IntN(5) == 0 {
		s.Signal = &Wait{}
		m.signals = append(m.signals, s)
	}
	if len(s.Needs) == 0 {
		return
	}
	s.When = teststate.Pick(m.Rand, s.When, s.When, model.WhenFallback, model.WhenFallback, model.WhenAny)
	if m.races && m.IntN(3) == 0 {
		s.When = model.WhenFirst
		return
	}
	for _, name := range s.Needs {
		need := m.steps[name]
		if s.When == model.WhenSucceeded && need.When == model.WhenFallback && slices.Contains(s.Needs, need.Needs[0]) {
			s.When = model.WhenAny
		}
		if s.When == model.WhenFallback {
			need.fallbacks = append(need.fallbacks, s)
		} else if need.Signal == nil && m.IntN(8) == 0 {
			need.skips = append(need.skips, s.Name)
		}
	}
}

// awaitedNeeds returns the needs that must have ended before a step starts.
func (s *modelStep) awaitedNeeds() []string {
	if s.When == model.WhenFirst {
		return nil
	}
	return s.Needs
}

// signal picks any signal step, whatever its state.
func (m *referenceModel) signal() {
	s := teststate.Pick(m.Rand, m.signals...)
	indexes, err := m.w.Read.indexes(m.Context(), m.h.Run, s.Name)
	testenv.Must(m.T, err)
	for _, index := range indexes {
		m.apply(m.store.Signal(m.Context(), model.Ref{Run: m.h.Run, Index: index}, model.Signal{Rejection: model.Flag(s.fails, "no")}))
	}
}

func (m *referenceModel) isAwaiting() bool {
	status, err := m.w.Read.Get(m.Context(), m.h.ID)
	testenv.Must(m.T, err)
	return status.Counts.Awaiting > 0
}

func (m *referenceModel) hasSucceeded(s *modelStep) bool {
	return s.succeeded || (s.Signal != nil && m.state(s) == model.StepSucceeded)
}

// checkNoFallback checks the start of a step, which must come before all that may take its place.
func (m *referenceModel) checkNoFallback(started *modelStep) {
	for s := started; s != nil; s = s.parent {
		for _, fallback := range s.fallbacks {
			if fallback.released {
				m.Fatalf("%s starts after the fallback %s", started.Name, fallback.Name)
			}
		}
	}
}

// hasUnhandledFailure takes the steps in their order, in which a parent comes first.
func (m *referenceModel) hasUnhandledFailure(steps []model.StepStatus) bool {
	handled := map[string]bool{}
	for _, s := range steps {
		handled[s.Name] = s.Handled || handled[s.AddedBy]
		if !handled[s.Name] && (s.State == model.StepFailed || s.State == model.StepCancelled) {
			return true
		}
	}
	return false
}
