package workflow

import (
	"slices"

	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// extend may make a new step a signal step, a fallback or a join, and may have one of its needs skip it.
func (m *model) extend(s *modelStep) {
	s.fails = m.IntN(4) == 0
	if m.IntN(5) == 0 {
		s.Signal = &Wait{}
		m.signals = append(m.signals, s)
	}
	if len(s.Needs) == 0 {
		return
	}
	s.When = teststate.Pick(m.Rand, s.When, s.When, WhenFallback, WhenFallback, WhenAny)
	if m.races && m.IntN(3) == 0 {
		s.When = WhenFirst
		return
	}
	for _, name := range s.Needs {
		need := m.steps[name]
		if s.When == WhenSucceeded && need.When == WhenFallback && slices.Contains(s.Needs, need.Needs[0]) {
			s.When = WhenAny
		}
		if s.When == WhenFallback {
			need.fallbacks = append(need.fallbacks, s)
		} else if need.Signal == nil && m.IntN(8) == 0 {
			need.skips = append(need.skips, s.Name)
		}
	}
}

// awaitedNeeds returns the needs that must have ended before a step starts.
func (s *modelStep) awaitedNeeds() []string {
	if s.When == WhenFirst {
		return nil
	}
	return s.Needs
}

// signal picks any signal step, whatever its state.
func (m *model) signal() {
	s := teststate.Pick(m.Rand, m.signals...)
	indexes, err := m.w.indexes(m.Context(), m.h.run, s.Name)
	must(m.T, err)
	for _, index := range indexes {
		m.apply(m.store.signal(m.Context(), ref{run: m.h.run, index: index}, signal{rejection: flag(s.fails, "no")}))
	}
}

func (m *model) isAwaiting() bool {
	status, err := m.w.Get(m.Context(), m.h.ID)
	must(m.T, err)
	return status.Counts.Awaiting > 0
}

func (m *model) hasSucceeded(s *modelStep) bool {
	return s.succeeded || (s.Signal != nil && m.state(s) == StepSucceeded)
}

// checkNoFallback checks the start of a step, which must come before all that may take its place.
func (m *model) checkNoFallback(started *modelStep) {
	for s := started; s != nil; s = s.parent {
		for _, fallback := range s.fallbacks {
			if fallback.released {
				m.Fatalf("%s starts after the fallback %s", started.Name, fallback.Name)
			}
		}
	}
}

// hasUnhandledFailure takes the steps in their order, in which a parent comes first.
func (m *model) hasUnhandledFailure(steps []StepStatus) bool {
	handled := map[string]bool{}
	for _, s := range steps {
		handled[s.Name] = s.Handled || handled[s.AddedBy]
		if !handled[s.Name] && (s.State == StepFailed || s.State == StepCancelled) {
			return true
		}
	}
	return false
}
