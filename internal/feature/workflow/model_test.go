package workflow

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// modelStep is a step with the behaviour of its handler.
type modelStep struct {
	Step
	parent    *modelStep
	adds      []*modelStep
	fails     bool
	skips     []string
	fallbacks []*modelStep
	progress

	added, succeeded bool
	released         bool
	owner            string // of its running job
}

// copyOfJob is a job at the broker or in a handler.
type copyOfJob struct {
	model.Delivery
	step    *modelStep
	outcome model.EventKind // that its worker has reported, or will report for an early admission
}

// referenceModel plays the brokers, the workers and an operator for one random workflow.
type referenceModel struct {
	*testing.T
	*rand.Rand
	w     *Workflows
	store model.Store
	h     *model.Header
	steps map[string]*modelStep
	// extended adds signal steps, branches and skips.
	extended bool
	// races adds first steps.
	races   bool
	signals []*modelStep

	queued, running, dead []copyOfJob
	early                 []copyOfJob // admitted early, and the result is not reported
	more                  bool        // a call has left work
	disturbed             bool        // by an operator, so the first outcome is not final
	forced                bool        // a cancellation has not waited for running steps
}

func (m *referenceModel) generate(parent *modelStep, n, depth int) (steps []*modelStep) {
	for i := range n {
		s := &modelStep{Step: newStep("s" + strconv.Itoa(len(m.steps))), parent: parent, fails: m.IntN(7) == 0}
		s.When = []model.When{model.WhenSucceeded, model.WhenSucceeded, model.WhenSucceeded, model.WhenAlways, model.WhenFailed}[m.IntN(5)]
		for range min(i, m.IntN(4)) {
			s.Needs = append(s.Needs, steps[m.IntN(i)].Name)
		}
		if m.extended {
			m.extend(s)
		}
		m.steps[s.Name], steps = s, append(steps, s)
		if s.Signal == nil && depth > 0 && m.IntN(5) == 0 {
			s.adds = m.generate(s, 1+m.IntN(4), depth-1)
		}
	}
	return steps
}

func (m *referenceModel) shuffled(steps []*modelStep) (shuffled []Step) {
	for _, i := range m.Perm(len(steps)) {
		shuffled = append(shuffled, steps[i].Step)
	}
	return shuffled
}

func (m *referenceModel) apply(e model.Effects, err error) model.Effects {
	m.Helper()
	testenv.Must(m.T, err)
	m.more = m.more || len(e.More) > 0
	for _, released := range e.Released["p"] {
		out, err := outgoing(released)
		testenv.Must(m.T, err)
		s := m.steps[out.Job.Meta.String(stepMember)]
		m.queued = append(m.queued, copyOfJob{Delivery: model.Delivery{JobRef: released.JobRef}, step: s})
		m.checkStart(s)
		s.released = true
	}
	return e
}

// checkStart checks the release of a step.
func (m *referenceModel) checkStart(s *modelStep) {
	early := s.When == model.WhenSucceeded && s.parent != nil && !s.parent.succeeded
	for _, name := range s.awaitedNeeds() {
		early = early || (s.When == model.WhenSucceeded && !m.hasSucceeded(m.steps[name])) || m.pending(m.steps[name])
	}
	if s.succeeded || early {
		m.Fatalf("%s is released too early or again", s.Name)
	}
}

// pending reports whether a step, or one that it has added, has not ended.
func (m *referenceModel) pending(s *modelStep) bool {
	return slices.Contains([]model.StepState{model.StepWaiting, model.StepAwaiting, model.StepQueued, model.StepRunning}, m.state(s)) || (s.added && slices.ContainsFunc(s.adds, m.pending))
}

func (m *referenceModel) take(list *[]copyOfJob) copyOfJob {
	i := m.IntN(len(*list))
	c := (*list)[i]
	if m.IntN(5) > 0 { // otherwise it happens again
		*list = slices.Delete(*list, i, i+1)
	}
	return c
}

// deliver admits a job. Its second delivery must be refused while the first one runs.
func (m *referenceModel) deliver() {
	c := m.take(&m.queued)
	c.Owner, c.Redelivered = state.NewOwner(), true
	switch m.apply(m.store.Admit(m.Context(), "p", []model.Delivery{c.Delivery})).Refused() {
	case "":
		m.run(c)
	case model.RefusedOwned, model.RefusedResuming:
		if !slices.ContainsFunc(m.queued, func(other copyOfJob) bool { return other.JobRef == c.JobRef }) {
			m.queued = append(m.queued, c)
		}
	}
}

func (m *referenceModel) run(c copyOfJob) {
	if c.step.succeeded || c.step.owner != "" {
		m.Fatalf("%s runs again, or twice at once", c.step.Name)
	}
	for _, name := range c.step.awaitedNeeds() {
		if m.steps[name].owner != "" && !m.forced {
			m.Fatalf("%s starts while %s runs", c.step.Name, name)
		}
	}
	for _, other := range m.steps {
		if other.owner != "" && slices.Contains(other.awaitedNeeds(), c.step.Name) && !m.forced {
			m.Fatalf("%s starts while its dependant %s runs", c.step.Name, other.Name)
		}
	}
	m.checkNoFallback(c.step)
	c.step.owner = c.Owner
	m.running = append(m.running, c)
	if m.state(c.step) != model.StepCancelled { // an early admission can be cancelled
		testenv.Must(m.T, m.w.Submitter.add(m.Context(), m.h, c.Index, m.shuffled(c.step.adds)))
		c.step.added = true
	}
}

func (m *referenceModel) finish() {
	c, kind := m.take(&m.running), model.EventSucceeded
	if c.step.owner != c.Owner { // its outcome is stored again
		kind = c.outcome
	} else if c.step.fails {
		kind, m.dead = model.EventDead, append(m.dead, c)
	}
	if c.step.owner == c.Owner {
		c.step.owner = ""
	}
	for i := range m.running {
		if m.running[i].Owner == c.Owner {
			m.running[i].outcome = kind
		}
	}
	process, owner := []string{"p", "another"}[m.IntN(2)], state.NewOwner()
	skipped, err := m.w.Read.indexes(m.Context(), m.h.Run, c.step.skips...)
	testenv.Must(m.T, err)
	e, err := m.store.Record(m.Context(), process, []model.Event{{JobRef: c.JobRef, Owner: c.Owner, Kind: kind, Skipped: skipped}}, owner)
	c.step.succeeded = c.step.succeeded || m.state(c.step) == model.StepSucceeded
	m.apply(e, err)
	if e.Early == nil {
		return
	}
	i := slices.IndexFunc(m.queued, func(c copyOfJob) bool { return c.JobRef == *e.Early })
	next := m.queued[i]
	next.Owner, next.outcome = owner, model.EventUnstarted
	if m.IntN(2) == 0 {
		next.outcome = model.EventStarted
		m.queued = slices.Delete(m.queued, i, i+1)
		m.run(next)
	}
	m.early = append(m.early, next)
}

// reportEarly ends an early admission.
func (m *referenceModel) reportEarly() {
	c := m.take(&m.early)
	m.apply(m.store.Record(m.Context(), "p", []model.Event{{JobRef: c.JobRef, Owner: c.Owner, Kind: c.outcome}}, ""))
}

func (m *referenceModel) state(s *modelStep) model.StepState {
	stored, err := m.w.Read.lookUp(m.Context(), m.h.Run, []string{s.Name})
	testenv.Must(m.T, err)
	return stored[s.Name].State
}

func (m *referenceModel) control(a model.Action) {
	m.forced = m.forced || a == model.ActionForce
	m.apply(m.store.Control(m.Context(), m.h.Run, model.Command{Action: a}))
}

// play runs until nothing is left to do, with the given number of an operator's actions on the way.
func (m *referenceModel) play(actions int) model.Status {
	for m.more || len(m.queued)+len(m.running)+len(m.early)+actions > 0 || m.isAwaiting() {
		n := m.IntN(16)
		switch {
		case len(m.signals) > 0 && m.IntN(8) == 0:
			m.signal()
		case n < 2 && len(m.early) > 0:
			m.reportEarly()
		case n < 5 && len(m.queued) > 0:
			m.deliver()
		case n < 10 && len(m.running) > 0:
			m.finish()
		case n < 15 && m.more:
			m.more = false
			m.apply(m.store.Advance(m.Context(), []string{m.h.Run}))
		case n == 15 && actions > 0:
			m.disturbed, actions = true, actions-1
			if len(m.dead) == 0 || m.IntN(2) == 0 {
				m.control([]model.Action{model.ActionRetry, model.ActionRetry, model.ActionCancel, model.ActionCancel, model.ActionForce}[m.IntN(5)])
				break
			}
			c := m.take(&m.dead)
			c.Revision, c.Replayed, c.step.fails = c.Revision+1, true, m.IntN(2) == 0
			m.queued = append(m.queued, c)
		}
	}
	status, err := m.w.Read.Get(m.Context(), m.h.ID)
	testenv.Must(m.T, err)
	page, err := m.w.Read.Steps(m.Context(), m.h.ID, model.StepQuery{Limit: maxPage})
	testenv.Must(m.T, err)
	var counts model.Counts
	for _, s := range page.Steps {
		model.AddCount(&counts, s.State, 1)
		if want, _ := m.expected(m.steps[s.Name]); !m.disturbed && s.State != want {
			m.Fatalf("%s is %s, want %s", s.Name, s.State, want)
		}
	}
	failed := m.hasUnhandledFailure(page.Steps)
	if counts != status.Counts || counts.Waiting+counts.Awaiting+counts.Queued+counts.Running > 0 || status.State == model.Running || failed == (status.State == model.Succeeded) || failed == (status.Error == "") {
		m.Fatalf("got %+v with the steps %+v", status, counts)
	}
	return status
}

func playModel(t *testing.T, w *Workflows, small model.Store, seed uint64, extended bool) {
	m := &referenceModel{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), w: w, store: small, steps: map[string]*modelStep{}, extended: extended}
	// With repeated and delayed calls, the reference cannot tell who wins a race. The other checks still hold.
	m.races = extended && seed%3 == 2
	m.disturbed = m.races
	m.h = &model.Header{Status: model.Status{ID: fmt.Sprint("seed-", seed, extended)}, Run: newRun(), Timeout: time.Hour}
	defer func() {
		if t.Failed() {
			t.Log("seed", seed, "extended", extended)
		}
	}()
	steps, _, err := w.Submitter.prepare(m.h, m.shuffled(m.generate(nil, 1+m.IntN(10), 2)))
	testenv.Must(t, err)
	m.apply(w.Submitter.write(t.Context(), submission{Submission: model.Submission{ID: m.h.ID, Timeout: time.Hour, Retention: time.Hour}, run: m.h.Run, steps: steps}))
	m.play(int(seed%2) * 6)
	for _, s := range m.steps {
		s.fails = false
	}
	m.disturbed = true
	// Each signal step may have kept a rejection, which fails one retry.
	for range 1 + len(m.signals) {
		m.control(model.ActionRetry)
		if m.play(0).State == model.Succeeded {
			return
		}
	}
	t.Fatal("the last retry has not succeeded")
}

func TestRandomGraphsMatchTheModel(t *testing.T) {
	t.Parallel()
	teststate.EachBackend(t, func(t *testing.T, backend state.Backend) {
		w, _ := open(t, backend)
		small := withSmallBudget(state.New(backend, slog.New(slog.DiscardHandler)))
		seeds := uint64(4)
		if strings.HasSuffix(t.Name(), "redis") || strings.HasSuffix(t.Name(), "memory") {
			seeds = 60
			if testenv.IsFull() {
				seeds = 1500
			}
		}
		for seed := range seeds {
			playModel(t, w, small, seed, false)
		}
		// Only PostgreSQL runs the statements that rank the outcomes of needs, so it gets more of these.
		extendedSeeds := min(seeds/2, 200)
		if testenv.IsFull() && strings.HasSuffix(t.Name(), "/postgres") {
			extendedSeeds = 60
		}
		for seed := range extendedSeeds {
			playModel(t, w, small, seed, true)
		}
		// In this one, a retry releases a step for the first time while its cleanup step is running.
		const retryBesideCleanup = 1263
		if seeds <= retryBesideCleanup {
			playModel(t, w, small, retryBesideCleanup, false)
		}
	})
}
