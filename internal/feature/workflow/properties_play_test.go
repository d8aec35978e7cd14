package workflow

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// This file plays random workflows for properties_test.go, and records what their author could see.

// authoredStep is a step, and what its handler or its approver does.
type authoredStep struct {
	Step
	parent                  *authoredStep
	needs, dependants, adds []*authoredStep
	skips                   []string
	fails, isIdempotent     bool
}

// author writes a graph. Its steps include those that handlers will add.
type author struct {
	*rand.Rand
	steps []*authoredStep
}

func (a *author) write(parent *authoredStep, count int) (siblings []*authoredStep) {
	for i := range count {
		s := &authoredStep{Step: newStep(fmt.Sprint("s", len(a.steps))), parent: parent}
		a.steps = append(a.steps, s)
		s.When = model.WhenSucceeded
		isEarly := i < count/2
		if !isEarly {
			s.When = teststate.Pick(a.Rand, model.WhenSucceeded, model.WhenSucceeded, model.WhenSucceeded, model.WhenFirst, model.WhenFirst, model.WhenFirst,
				model.WhenFallback, model.WhenFallback, model.WhenFallback, model.WhenAny, model.WhenAlways, model.WhenFailed)
		}
		needs := teststate.Pick(a.Rand, 1, 2, 2, 2, 3)
		if isEarly {
			needs = a.IntN(2)
		}
		pool := teststate.Pick(a.Rand, i, min(i, count/2))
		for _, position := range a.Perm(pool)[:min(needs, pool)] {
			s.needs = append(s.needs, siblings[position])
		}
		// Vetoes and shared waits need a second step on the branches of a race, which chance alone seldom gives.
		if i > 0 && siblings[i-1].When == model.WhenFirst && a.IntN(4) > 0 {
			s.When = teststate.Pick(a.Rand, model.WhenFallback, model.WhenFallback, model.WhenSucceeded)
			s.needs = siblings[i-1].needs
		}
		a.link(s)
		a.chooseBehaviour(s, isEarly)
		siblings = append(siblings, s)
	}
	return siblings
}

func (a *author) link(s *authoredStep) {
	for _, need := range s.needs {
		s.Needs = append(s.Needs, need.Name)
		need.dependants = append(need.dependants, s)
		// A step that needs the success of a step and of its fallback cannot be submitted.
		if s.When == model.WhenSucceeded && need.When == model.WhenFallback && slices.Contains(s.needs, need.needs[0]) {
			s.When = model.WhenAny
		}
		if s.When != model.WhenFirst && s.When != model.WhenFallback && need.Signal == nil && a.IntN(10) == 0 {
			need.skips = append(need.skips, s.Name)
		}
	}
}

func (a *author) chooseBehaviour(s *authoredStep, isEarly bool) {
	if a.IntN(8) == 0 || (isEarly && a.IntN(2) == 0) {
		s.Signal = &Wait{Timeout: time.Hour}
		s.fails = a.IntN(5) < 2
		return
	}
	s.Delay = teststate.Pick(a.Rand, 0, 0, 0, time.Hour)
	s.fails = a.IntN(10) == 0
	s.isIdempotent = a.IntN(2) == 0
	if len(a.steps) < 12 && a.IntN(7) == 0 {
		s.adds = a.write(s, 2+a.IntN(4))
	}
}

func definitionsOf(steps []*authoredStep) (definitions []Step) {
	for _, s := range steps {
		definitions = append(definitions, s.Step)
	}
	return definitions
}

// moment is a workflow after a call.
type moment struct {
	call  string
	steps map[string]model.StoredStep
	// rejected has the steps with an accepted rejection, which no retry has taken back.
	rejected []*authoredStep
	// approved is the step whose signal the call has accepted, or nil. tooLateFor is the race that its sender is told of.
	approved   *authoredStep
	tooLateFor string
}

// history is one submission of a graph.
type history struct {
	steps   []*authoredStep
	moments []moment
	end     model.State
	// original is the earlier submission whose idempotency keys this one has, or nil.
	original *history
}

func (h *history) last() moment { return h.moments[len(h.moments)-1] }

func (h *history) isDuplicate(s *authoredStep) bool {
	return s.isIdempotent && h.original != nil && h.original.last().steps[s.Name].State == model.StepSucceeded
}

func (h *history) String() string {
	var text strings.Builder
	for _, s := range h.steps {
		fmt.Fprintf(&text, "%s <%v %s%s%s, skips %v", s.Name, s.Needs, s.When, model.Flag(s.Signal != nil, " signal"), model.Flag(s.Delay > 0, " delayed"), s.skips)
		if s.parent != nil {
			text.WriteString(", added by " + s.parent.Name)
		}
		text.WriteString("\n")
	}
	var before moment
	for _, m := range h.moments {
		text.WriteString(m.call + ":")
		for _, s := range h.steps {
			was, is := before.steps[s.Name], m.steps[s.Name]
			if was.State != is.State || was.Handled != is.Handled {
				fmt.Fprintf(&text, " %s=%s%s%s", s.Name, is.State, model.Flag(is.Handled, "(handled)"), is.Result)
			}
		}
		text.WriteString("\n")
		before = m
	}
	return text.String() + string(h.end)
}

// player is the workers, the approvers and the operator of one submission.
type player struct {
	*referenceModel
	history  *history
	running  map[*authoredStep]*Run
	rejected []*authoredStep
	// These are for the next moment.
	approved   *authoredStep
	tooLateFor string
}

// playSeed submits a graph, and for some seeds submits it again under a new id.
func playSeed(t *testing.T, w *Workflows, seed uint64) (histories []*history) {
	a := &author{Rand: rand.New(rand.NewPCG(seed, 1))}
	submitted := definitionsOf(a.write(nil, 5+a.IntN(6)))
	var original *history
	for range teststate.Pick(a.Rand, 1, 1, 2) {
		p := &player{
			referenceModel: &referenceModel{T: t, Rand: a.Rand, w: w, store: w.store},
			history:        &history{steps: a.steps, original: original}, running: map[*authoredStep]*Run{},
		}
		p.h = &model.Header{Status: model.Status{ID: newRun()}, Run: newRun(), Timeout: 24 * time.Hour}
		ordered, _, err := w.Submitter.prepare(p.h, submitted)
		testenv.Must(t, err)
		p.settle(w.Submitter.write(t.Context(), submission{Submission: model.Submission{ID: p.h.ID, Timeout: p.h.Timeout, Retention: time.Hour}, run: p.h.Run, steps: ordered}))
		p.playFrom("submit")
		if p.history.end == model.Failed && p.IntN(2) == 0 {
			p.retry()
		}
		original = p.history
		histories = append(histories, original)
	}
	return histories
}

func (p *player) playFrom(call string) {
	p.observe(call)
	for tries := 0; p.history.end == model.Running; tries++ {
		if tries == 5000 {
			p.Fatalf("the workflow does not end:\n%s", p.history)
		}
		s := teststate.Pick(p.Rand, p.history.steps...)
		call = p.act(s, p.history.last().steps[s.Name])
		if call != "" {
			p.observe(s.Name + " " + call)
		}
	}
}

func (p *player) retry() {
	p.rejected = slices.DeleteFunc(p.rejected, func(s *authoredStep) bool {
		return p.history.last().steps[s.Name].State == model.StepFailed && !p.history.last().isHandled(s)
	})
	for _, s := range p.history.steps {
		s.fails = s.fails && p.IntN(3) == 0
	}
	p.settle(p.store.Control(p.Context(), p.h.Run, model.Command{Action: model.ActionRetry}))
	p.playFrom("retry")
}

func (p *player) observe(call string) {
	h, err := p.store.Header(p.Context(), p.h.ID)
	testenv.Must(p.T, err)
	m := moment{call: call, steps: map[string]model.StoredStep{}, rejected: slices.Clone(p.rejected), approved: p.approved, tooLateFor: p.tooLateFor}
	p.approved = nil
	p.tooLateFor = ""
	testenv.Must(p.T, p.store.Steps(p.Context(), h.Run, allIndexes(h), model.StepParts{Result: true, Attempt: true}, func(s model.StoredStep) bool {
		m.steps[s.Name] = s
		return true
	}))
	p.history.moments = append(p.history.moments, m)
	p.history.end = h.State
}

// act describes the call that it makes, or returns "".
func (p *player) act(s *authoredStep, stored model.StoredStep) string {
	step := model.Ref{Run: p.h.Run, Index: stored.Index}
	isOpen := stored.State == model.StepWaiting || stored.State == model.StepAwaiting
	isUnanswered := isOpen && stored.SignalledAt.IsZero()
	switch {
	case stored.State == model.StepQueued:
		return p.startJob(s, model.JobRef{Ref: step, Revision: stored.Revision})
	case stored.State == model.StepRunning:
		return p.endJob(s, p.running[s])
	case stored.State == model.StepAwaiting && p.IntN(10) == 0:
		p.report(model.Event{JobRef: model.JobRef{Ref: step}, Kind: model.EventTimedOut, Value: "early"})
		return "times out"
	case s.Signal != nil && stored.Index > 0 && (isUnanswered || p.IntN(20) == 0):
		e, err := p.store.Signal(p.Context(), step, model.Signal{Rejection: model.Flag(s.fails, "no")})
		p.settle(e, err)
		if s.fails && e.Refused() == "" {
			p.rejected = append(p.rejected, s)
		}
		if !s.fails && e.Refused() == "" {
			p.noteApproval(s, step)
		}
		return fmt.Sprintf("gets a signal%s (%s%s)", model.Flag(s.fails, " that rejects it"), e.Refused(), p.tooLateFor)
	}
	return ""
}

func (p *player) noteApproval(s *authoredStep, step model.Ref) {
	p.approved = s
	late, err := p.w.Read.missedRace(p.Context(), p.h.ID, step, false)
	testenv.Must(p.T, err)
	if late != nil {
		p.tooLateFor = late.Race
	}
}

func (p *player) startJob(s *authoredStep, job model.JobRef) string {
	r := &Run{workflows: p.w, JobRef: job, job: &core.Job{ID: job.JobID()}, owner: "test"}
	if s.isIdempotent {
		r.idempotentIn = &config.Process{}
		testenv.Must(p.T, r.job.Meta.Set("idempotencyKey", r.job.ID))
	}
	if p.history.isDuplicate(s) {
		r.doneBy = p.history.original.last().steps[s.Name].JobID
		r.doneChoice = p.noteOf(r)
		testenv.Must(p.T, p.w.repeatChoices(p.Context(), r))
		p.report(r.event(model.EventSucceeded, core.Completion{}))
		return "is a duplicate"
	}
	p.settle(p.store.Admit(p.Context(), "p", []model.Delivery{{JobRef: job, Owner: r.owner}}))
	testenv.Must(p.T, p.w.Submitter.add(p.Context(), p.h, job.Index, definitionsOf(s.adds)))
	p.running[s] = r
	return "starts"
}

// noteOf reads the key of a duplicate's original, as the admission of idempotency does.
func (p *player) noteOf(duplicate *Run) string {
	testenv.Must(p.T, duplicate.job.Meta.Set("idempotencyKey", duplicate.doneBy))
	claim, _ := duplicate.doneClaim()
	shared, err := p.w.Stores.State()
	testenv.Must(p.T, err)
	statuses, err := shared.Acquire(p.Context(), time.Millisecond, claim)
	testenv.Must(p.T, err)
	return statuses[0].Note
}

func (p *player) endJob(s *authoredStep, r *Run) string {
	if s.fails {
		p.report(r.event(model.EventDead, core.Completion{}))
		return "fails"
	}
	r.result = "1"
	testenv.Must(p.T, r.Skip(p.Context(), s.skips))
	p.report(r.event(model.EventSucceeded, core.Completion{}))
	testenv.Must(p.T, p.w.markDone(p.Context(), r))
	return "succeeds"
}

// report sometimes resends its call.
func (p *player) report(e model.Event) {
	for range teststate.Pick(p.Rand, 1, 1, 1, 2) {
		p.settle(p.store.Record(p.Context(), "p", []model.Event{e}, ""))
	}
}
