package workflow

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/feature/workflow/tablestore"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// generateJoins returns a graph with many waits, failures and joins. At most one join is a first step, and none of its
// needs waits for another, because the stores may take the consequences of one outcome in any order.
func (m *referenceModel) generateJoins() (steps []*modelStep) {
	hasRace := false
	for i := range 9 {
		s := &modelStep{Step: newStep(fmt.Sprint("s", i)), fails: m.IntN(3) == 0, progress: progress{isOpen: true}}
		s.When = model.WhenSucceeded
		if i >= 3 {
			s.When = teststate.Pick(m.Rand, model.WhenSucceeded, model.WhenSucceeded, model.WhenFallback, model.WhenFallback, model.WhenFallback, model.WhenAny, model.WhenAny, model.WhenAny, model.WhenAlways, model.WhenFailed)
			count := map[model.When]int{model.WhenAny: 2 + m.IntN(2), model.WhenFallback: 1 + m.IntN(2)}[s.When]
			for _, need := range m.Perm(i)[:max(count, 1)] {
				s.Needs = append(s.Needs, steps[need].Name)
			}
		}
		if s.When == model.WhenAny && !hasRace && m.IntN(3) > 0 && m.areIndependent(s.Needs) {
			s.When = model.WhenFirst
			hasRace = true
		}
		s.Signal = teststate.Pick(m.Rand, nil, &Wait{})
		s.Delay = teststate.Pick(m.Rand, 0, 0, time.Minute)
		m.link(s)
		steps = append(steps, s)
	}
	return steps
}

func (m *referenceModel) link(s *modelStep) {
	m.steps[s.Name] = s
	for _, name := range s.Needs {
		need := m.steps[name]
		if s.When == model.WhenFallback {
			need.fallbacks = append(need.fallbacks, s)
		} else if s.When != model.WhenFirst && need.Signal == nil && m.IntN(8) == 0 {
			need.skips = append(need.skips, s.Name)
		}
	}
}

func (m *referenceModel) areIndependent(names []string) bool {
	return !slices.ContainsFunc(names, func(a string) bool {
		return slices.ContainsFunc(names, func(b string) bool { return m.waitsFor(m.steps[a], m.steps[b]) })
	})
}

// settle does the work that a call has left.
func (m *referenceModel) settle(e model.Effects, err error) {
	for err == nil && len(e.More) > 0 {
		e, err = m.store.Advance(m.Context(), e.More)
	}
	testenv.Must(m.T, err)
}

// compare checks all states against the reference, and returns the positions of the steps that can end next.
func (m *referenceModel) compare(steps []*modelStep) (begun []int) {
	for _, s := range steps {
		m.endRace(s)
	}
	page, err := m.w.Read.Steps(m.Context(), m.h.ID, model.StepQuery{})
	testenv.Must(m.T, err)
	end := model.Succeeded
	for i, s := range steps {
		want, outcome := m.expected(s)
		if page.Steps[i].State != want || page.Steps[i].Handled != (outcome == tablestore.NeedHandled) {
			for k, got := range page.Steps {
				m.Logf("%s <%v %s, signal %t, skips %v: %s %+v", got.Name, got.Needs, got.When, got.Signal, steps[k].skips, got.State, steps[k].progress)
			}
			m.Fatalf("%s: want %s to be %s (%s)", m.h.ID, s.Name, want, outcome)
		}
		if want == model.StepQueued || want == model.StepAwaiting {
			s.hasBegun = true
			begun = append(begun, i)
		}
		if outcome == tablestore.NeedFailure {
			end = model.Failed
		}
	}
	if len(begun) == 0 {
		status, err := m.w.Read.Get(m.Context(), m.h.ID)
		testenv.Must(m.T, err)
		equal(m.T, "end of "+m.h.ID, status.State, end)
	}
	return begun
}

func (m *referenceModel) endStep(s *modelStep, step model.Ref) {
	s.isOpen = false
	if s.Signal != nil {
		m.settle(m.store.Signal(m.Context(), step, model.Signal{Rejection: model.Flag(s.fails, "no")}))
		return
	}
	skipped, err := m.w.Read.indexes(m.Context(), m.h.Run, s.skips...)
	testenv.Must(m.T, err)
	e := model.Event{JobRef: model.JobRef{Ref: step}, Kind: model.EventSucceeded, Skipped: skipped}
	if s.fails {
		e.Kind = model.EventDead
	}
	m.settle(m.store.Record(m.Context(), "p", []model.Event{e}, ""))
}

func playJoins(t *testing.T, w *Workflows, st model.Store, seed uint64) {
	m := &referenceModel{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), w: w, store: st, steps: map[string]*modelStep{}}
	m.h = &model.Header{Status: model.Status{ID: fmt.Sprint("seed-", seed)}, Run: newRun(), Timeout: time.Hour}
	steps := m.generateJoins()
	var definitions []Step
	for _, s := range steps {
		definitions = append(definitions, s.Step)
	}
	ordered, _, err := w.Submitter.prepare(m.h, definitions)
	testenv.Must(t, err)
	m.settle(w.Submitter.write(t.Context(), submission{Submission: model.Submission{ID: m.h.ID, Timeout: time.Hour, Retention: time.Hour}, run: m.h.Run, steps: ordered}))
	for begun := m.compare(steps); len(begun) > 0; begun = m.compare(steps) {
		i := teststate.Pick(m.Rand, begun...)
		m.endStep(steps[i], model.Ref{Run: m.h.Run, Index: i + 1})
	}
}

func TestEveryStateOfARandomGraphMatchesTheReference(t *testing.T) {
	t.Parallel()
	teststate.EachBackend(t, func(t *testing.T, backend state.Backend) {
		w, _ := open(t, backend)
		stores := []model.Store{w.store, withSmallBudget(state.New(backend, slog.New(slog.DiscardHandler)))}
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
