package workflow

import (
	"cmp"
	flags "flag"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"testing"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// This file has the rules that the author of a workflow relies on. They use only the graph, the accepted calls
// and the states that users see.

var propertySeeds = flags.Uint64("seeds", 0, "the number of random graphs on each store in TestWorkflowsObeyTheirAuthorsRules")

func TestWorkflowsObeyTheirAuthorsRules(t *testing.T) {
	t.Parallel()
	teststate.EachBackend(t, func(t *testing.T, backend state.Backend) {
		w, _ := open(t, backend)
		inMemory, _ := open(t, state.NewMemoryBackend())
		stores := []model.Store{w.store, w.store, withSmallBudget(state.New(backend, slog.New(slog.DiscardHandler)))}
		broken := map[string][]uint64{}
		seeds := seedsOn(path.Base(t.Name()))
		for _, seed := range seeds {
			w.store = stores[seed%3]
			for rule, violation := range violationsOf(playSeed(t, w, seed), playSeed(t, inMemory, seed)) {
				if broken[rule] == nil {
					t.Logf("seed %d: %s", seed, violation)
				}
				broken[rule] = append(broken[rule], seed)
			}
		}
		for rule, failed := range broken {
			t.Errorf("%q fails for %d of %d seeds, first for %v", rule, len(failed), len(seeds), failed[:min(len(failed), 8)])
		}
	})
}

func seedsOn(backend string) []uint64 {
	count := map[string]uint64{"redis": 60, "memory": 30, "postgres": 3}[backend]
	if testenv.IsFull() {
		count *= 30
	}
	// Few graphs put a veto to a hard test. These do, so they always run.
	seeds := []uint64{500, 541, 746}
	for seed := range cmp.Or(*propertySeeds, count) {
		seeds = append(seeds, seed)
	}
	return union(nil, seeds)
}

func violationsOf(histories, inMemory []*history) map[string]string {
	violations := map[string]string{}
	if fmt.Sprint(histories) != fmt.Sprint(inMemory) {
		violations["the stores agree"] = fmt.Sprintf("this store has\n%s\nand the memory store\n%s", histories, inMemory)
	}
	for _, h := range histories {
		for _, m := range h.moments {
			if m.approved != nil && m.tooLateFor == "" && m.isOnlyInLostRaces(m.approved) {
				violations["a signal for a lost race says so"] = fmt.Sprintf("%s is accepted in silence:\n%s", m.approved.Name, h)
			}
			if m.tooLateFor != "" && h.last().hasStarted(&authoredStep{Step: Step{Name: m.tooLateFor}}) {
				violations["a race that is called lost never starts"] = fmt.Sprintf("%s starts:\n%s", m.tooLateFor, h)
			}
		}
		for _, s := range h.steps {
			if h.startsDespiteVeto(s) {
				violations["a vetoed branch never starts"] = fmt.Sprintf("%s starts after a rejection:\n%s", s.Name, h)
			}
			if h.end == model.Succeeded && h.last().isMissing(s) {
				violations["a success has run every step that is not excluded"] = fmt.Sprintf("%s has not run:\n%s", s.Name, h)
			}
		}
	}
	return violations
}

func (s *authoredStep) isJoin() bool     { return s.When == model.WhenAny || s.When == model.WhenFirst }
func (s *authoredStep) isFallback() bool { return s.When == model.WhenFallback }

func (s *authoredStep) hasFallback() bool {
	return slices.ContainsFunc(s.dependants, (*authoredStep).isFallback)
}

// comesAfter reports whether s needs a matching step, directly or through others.
func (s *authoredStep) comesAfter(matches func(*authoredStep) bool) bool {
	return slices.ContainsFunc(s.needs, func(need *authoredStep) bool { return matches(need) || need.comesAfter(matches) })
}

// leadsTo is comesAfter in the other direction.
func (s *authoredStep) leadsTo(matches func(*authoredStep) bool) bool {
	return slices.ContainsFunc(s.dependants, func(next *authoredStep) bool { return matches(next) || next.leadsTo(matches) })
}

func (s *authoredStep) isInRace() bool {
	return s.leadsTo(func(next *authoredStep) bool { return next.When == model.WhenFirst })
}

// failsWith returns the steps that the rejection of s fails: s, and those that have added it, up to one with a fallback.
// A race can do without a rejected step.
func (s *authoredStep) failsWith() []*authoredStep {
	if s.parent == nil || s.hasFallback() || (s.Signal != nil && s.isInRace()) {
		return []*authoredStep{s}
	}
	return append(s.parent.failsWith(), s)
}

func (m moment) hasStarted(s *authoredStep) bool {
	return !slices.Contains([]model.StepState{"", model.StepWaiting, model.StepSkipped}, m.steps[s.Name].State)
}

func (m moment) hasSucceeded(s *authoredStep) bool { return m.steps[s.Name].Complete }

func (m moment) isHandled(s *authoredStep) bool {
	return s != nil && (m.steps[s.Name].Handled || m.isHandled(s.parent))
}

// isOut reports whether a step will not succeed, although that does not fail the workflow.
func (m moment) isOut(s *authoredStep) bool {
	return m.steps[s.Name].State == model.StepSkipped || m.isHandled(s)
}

func (m moment) isSkippedByHandler(s *authoredStep) bool {
	return slices.ContainsFunc(s.needs, func(need *authoredStep) bool {
		return m.steps[need.Name].State == model.StepSucceeded && slices.Contains(need.skips, s.Name)
	})
}

// isExcluded reports whether a handler or the outcomes of its needs have ruled a step out.
func (m moment) isExcluded(s *authoredStep) bool {
	if m.isSkippedByHandler(s) || (s.parent != nil && (m.isOut(s.parent) || !m.hasStarted(s.parent))) {
		return true
	}
	switch s.When {
	case model.WhenSucceeded:
		return slices.ContainsFunc(s.needs, m.isOut)
	case model.WhenFallback, model.WhenFailed:
		return !slices.ContainsFunc(s.needs, m.isHandled)
	case model.WhenAny, model.WhenFirst:
		return !slices.ContainsFunc(s.needs, m.hasSucceeded) || s.comesAfter(m.isHandled)
	}
	return false
}

// isVetoed reports whether a step is on a branch that needs the success of a rejected step. A join is off that
// branch if it also waits for the fallback, or if there is none.
func (m moment) isVetoed(s, rejected *authoredStep) bool {
	replacesIt := func(other *authoredStep) bool { return other.isFallback() && slices.Contains(other.needs, rejected) }
	isBoundJoin := s.isJoin() && rejected.hasFallback() && !s.comesAfter(replacesIt)
	if s.When != model.WhenSucceeded && !isBoundJoin {
		return false
	}
	return slices.ContainsFunc(s.needs, func(need *authoredStep) bool {
		return need == rejected || (!m.hasStarted(need) && m.isVetoed(need, rejected))
	})
}

// vetoes returns the steps that the accepted rejections fail. The rejection of a step that is ruled out decides nothing.
func (m moment) vetoes() (failed []*authoredStep) {
	for _, s := range m.rejected {
		isRuledOut := m.isSkippedByHandler(s) || (m.steps[s.Name].State == model.StepSkipped && m.isExcluded(s))
		if !isRuledOut {
			failed = append(failed, s.failsWith()...)
		}
	}
	return failed
}

func (h *history) startsDespiteVeto(s *authoredStep) bool {
	at := slices.IndexFunc(h.moments, func(m moment) bool { return m.hasStarted(s) })
	if at < 0 {
		return false
	}
	m := h.moments[at]
	vetoes := m.vetoes()
	if h.original != nil {
		// A duplicate stands for its original, so it cannot escape the rejection of a step that the original has added.
		for _, failed := range h.original.last().vetoes() {
			if h.isDuplicate(failed) && m.hasSucceeded(failed) {
				vetoes = append(vetoes, failed)
			}
		}
	}
	return slices.ContainsFunc(vetoes, func(rejected *authoredStep) bool { return m.isVetoed(s, rejected) })
}

// isOnlyInLostRaces reports whether some first steps need the success of s, and a handled failure has vetoed each.
func (m moment) isOnlyInLostRaces(s *authoredStep) bool {
	isLost := func(join *authoredStep) bool {
		hasVetoed := func(need *authoredStep) bool { return m.steps[need.Name].Handled && m.isVetoed(join, need) }
		return join.When == model.WhenFirst && !m.hasStarted(join) && slices.ContainsFunc(join.needs, hasVetoed)
	}
	mayUseIt := func(next *authoredStep) bool {
		return !isLost(next) && (next.When == model.WhenSucceeded || next.isJoin())
	}
	return slices.ContainsFunc(s.dependants, isLost) && !slices.ContainsFunc(s.dependants, mayUseIt)
}

// hasLostRace reports whether a wait is out only because a first step after it has a successful need.
func (m moment) hasLostRace(s *authoredStep) bool {
	isWait := s.Signal != nil || s.Delay > 0
	isReplaced := m.hasStarted(s) && s.hasFallback()
	isWon := func(join *authoredStep) bool {
		return join.When == model.WhenFirst && slices.ContainsFunc(join.needs, m.hasSucceeded)
	}
	return isWait && m.isOut(s) && !isReplaced && !m.isExcluded(s) && s.leadsTo(isWon)
}

// needsLoser reports whether a step needs the success of a wait that has lost a race.
func (m moment) needsLoser(s *authoredStep) bool {
	if s.When != model.WhenSucceeded || m.isSkippedByHandler(s) {
		return false
	}
	return slices.ContainsFunc(s.needs, m.hasLostRace) || slices.ContainsFunc(s.needs, m.needsLoser)
}

// isMissing reports whether a workflow that has succeeded should have run a step. A lost race excludes the wait and
// its own chain, but no step outside the race that combines it with independent work.
func (m moment) isMissing(s *authoredStep) bool {
	if m.hasStarted(s) || m.hasLostRace(s) {
		return false
	}
	isIndependentWork := func(need *authoredStep) bool {
		return m.hasSucceeded(need) && !need.leadsTo(func(next *authoredStep) bool { return slices.Contains(s.needs, next) })
	}
	isOutside := !s.isInRace() && slices.ContainsFunc(s.needs, isIndependentWork)
	return !m.isExcluded(s) || (isOutside && m.needsLoser(s))
}
