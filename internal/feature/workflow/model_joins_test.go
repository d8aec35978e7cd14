package workflow

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// generateJoins returns a graph with many waits, failures and joins. At most one join is a first step, and none of its
// needs waits for another, because the stores may take the consequences of one outcome in any order.
func (m *model) generateJoins() (steps []*modelStep) {
	hasRace := false
	for i := range 9 {
		s := &modelStep{Step: newStep(fmt.Sprint("s", i)), fails: m.IntN(3) == 0, progress: progress{isOpen: true}}
		s.When = WhenSucceeded
		if i >= 3 {
			s.When = teststate.Pick(m.Rand, WhenSucceeded, WhenSucceeded, WhenFallback, WhenFallback, WhenFallback, WhenAny, WhenAny, WhenAny, WhenAlways, WhenFailed)
			count := map[When]int{WhenAny: 2 + m.IntN(2), WhenFallback: 1 + m.IntN(2)}[s.When]
			for _, need := range m.Perm(i)[:max(count, 1)] {
				s.Needs = append(s.Needs, steps[need].Name)
			}
		}
		if s.When == WhenAny && !hasRace && m.IntN(3) > 0 && m.areIndependent(s.Needs) {
			s.When = WhenFirst
			hasRace = true
		}
		s.Signal = teststate.Pick(m.Rand, nil, &Wait{})
		s.Delay = teststate.Pick(m.Rand, 0, 0, time.Minute)
		m.link(s)
		steps = append(steps, s)
	}
	return steps
}

func (m *model) link(s *modelStep) {
	m.steps[s.Name] = s
	for _, name := range s.Needs {
		need := m.steps[name]
		if s.When == WhenFallback {
			need.fallbacks = append(need.fallbacks, s)
		} else if s.When != WhenFirst && need.Signal == nil && m.IntN(8) == 0 {
			need.skips = append(need.skips, s.Name)
		}
	}
}

func (m *model) areIndependent(names []string) bool {
	return !slices.ContainsFunc(names, func(a string) bool {
		return slices.ContainsFunc(names, func(b string) bool { return m.waitsFor(m.steps[a], m.steps[b]) })
	})
}

// settle does the work that a call has left.
func (m *model) settle(e effects, err error) {
	for err == nil && len(e.more) > 0 {
		e, err = m.store.advance(m.Context(), e.more)
	}
	must(m.T, err)
}

// compare checks all states against the reference, and returns the positions of the steps that can end next.
func (m *model) compare(steps []*modelStep) (begun []int) {
	for _, s := range steps {
		m.endRace(s)
	}
	page, err := m.w.Steps(m.Context(), m.h.ID, StepQuery{})
	must(m.T, err)
	end := Succeeded
	for i, s := range steps {
		want, outcome := m.expected(s)
		if page.Steps[i].State != want || page.Steps[i].Handled != (outcome == needHandled) {
			for k, got := range page.Steps {
				m.Logf("%s <%v %s, signal %t, skips %v: %s %+v", got.Name, got.Needs, got.When, got.Signal, steps[k].skips, got.State, steps[k].progress)
			}
			m.Fatalf("%s: want %s to be %s (%s)", m.h.ID, s.Name, want, outcome)
		}
		if want == StepQueued || want == StepAwaiting {
			s.hasBegun = true
			begun = append(begun, i)
		}
		if outcome == needFailure {
			end = Failed
		}
	}
	if len(begun) == 0 {
		status, err := m.w.Get(m.Context(), m.h.ID)
		must(m.T, err)
		equal(m.T, "end of "+m.h.ID, status.State, end)
	}
	return begun
}

func (m *model) endStep(s *modelStep, step ref) {
	s.isOpen = false
	if s.Signal != nil {
		m.settle(m.store.signal(m.Context(), step, signal{rejection: flag(s.fails, "no")}))
		return
	}
	skipped, err := m.w.indexes(m.Context(), m.h.run, s.skips...)
	must(m.T, err)
	e := event{jobRef: jobRef{ref: step}, kind: eventSucceeded, skipped: skipped}
	if s.fails {
		e.kind = eventDead
	}
	m.settle(m.store.record(m.Context(), "p", []event{e}, ""))
}

func playJoins(t *testing.T, w *Workflows, st store, seed uint64) {
	m := &model{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), w: w, store: st, steps: map[string]*modelStep{}}
	m.h = &header{Status: Status{ID: fmt.Sprint("seed-", seed)}, run: newRun(), timeout: time.Hour}
	steps := m.generateJoins()
	var definitions []Step
	for _, s := range steps {
		definitions = append(definitions, s.Step)
	}
	ordered, _, err := w.prepare(m.h, definitions)
	must(t, err)
	m.settle(w.submit(t.Context(), m.h, ordered, submission{id: m.h.ID, timeout: time.Hour, retention: time.Hour}))
	for begun := m.compare(steps); len(begun) > 0; begun = m.compare(steps) {
		i := teststate.Pick(m.Rand, begun...)
		m.endStep(steps[i], ref{run: m.h.run, index: i + 1})
	}
}

func TestEveryStateOfARandomGraphMatchesTheReference(t *testing.T) {
	t.Parallel()
	teststate.EachBackend(t, func(t *testing.T, backend state.Backend) {
		w, _ := open(t, backend)
		stores := []store{w.store, withSmallBudget(state.New(backend, slog.New(slog.DiscardHandler)))}
		seeds := uint64(5)
		if strings.HasSuffix(t.Name(), "redis") || strings.HasSuffix(t.Name(), "memory") {
			seeds = 60
		}
		if testenv.IsFull() {
			seeds *= 30
		}
		for seed := range seeds {
			playJoins(t, w, stores[seed%2], seed)
		}
	})
}
