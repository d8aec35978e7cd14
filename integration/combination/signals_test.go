package combination

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow"
	workflowmodel "github.com/goconsumer/consumer/internal/feature/workflow/model"
)

const (
	actApprove action = "approve"
	actReject  action = "reject"
)

// addApproval adds a workflow with a signal step and branches, and sends its signals at any time after the submission.
func (s *scenario) addApproval(r *rand.Rand) {
	w, at := s.newApproval(r), r.IntN(len(s.steps))
	s.steps = slices.Insert(s.steps, at, step{action: actSubmit, target: w.steps[0]})
	operations := []action{actApprove, actApprove, actApprove, actApprove, actReject, actReject, actRetryWorkflow, actReplay, actCancelWorkflow}
	for range pick(r, 0, 1, 2, 4) {
		at += 1 + r.IntN(min(len(s.steps)-at, 4))
		next := step{after: millis(r, 0, 40, 900), action: pick(r, operations...), target: pick(r, w.steps...)}
		if next.action == actReplay {
			next.job, next.target = next.target.jobSpec, nil
		}
		s.steps = slices.Insert(s.steps, at, next)
	}
}

func (s settings) newApproval(r *rand.Rand) *workflowSpec {
	w := &workflowSpec{id: "approval", signalTimeout: millis(r, 1000, 5000)}
	add := func(name, results string, when workflowmodel.When, needs ...*stepSpec) *stepSpec {
		next := &stepSpec{jobSpec: s.newJob(r, nil), workflow: w, when: when, needs: needs}
		next.Serial, next.Step, next.Results = -1, w.id+"."+name, strings.Fields(results)
		next.id, next.idempotencyKey, next.delay, next.deadline = next.Step, next.Step, 0, 0
		w.steps = append(w.steps, next)
		return next
	}
	anyResults := func() string { return pick(r, "SUCCESS", "SUCCESS", "RETRY SUCCESS", "FAIL", "DISCARD") }
	quote := add("quote", "SUCCESS", workflowmodel.WhenSucceeded)
	extra := add("extra", "SUCCESS", workflowmodel.WhenSucceeded, quote)
	// The other handlers get no context of their step.
	if quote.jobType == "plain" || quote.jobType == "pooled" {
		quote.Skips = []string{extra.Step}
	}
	w.signal = &stepSpec{jobSpec: &jobSpec{script: script{Step: w.id + ".approve"}}, workflow: w, needs: []*stepSpec{quote}}
	card := add("card", pick(r, "SUCCESS", "FAIL", "RETRY"), workflowmodel.WhenSucceeded, w.signal)
	branches := []*stepSpec{extra, card, add("invoice", anyResults(), workflowmodel.WhenFallback, card)}
	if r.IntN(3) > 0 {
		branches = append(branches, add("decline", anyResults(), workflowmodel.WhenFallback, w.signal))
	}
	add("close", "SUCCESS", workflowmodel.WhenAny, branches...)
	// These joins have a need that succeeds, and do not wait for the fallback of the approval.
	add("ship", "SUCCESS", workflowmodel.WhenAny, quote, pick(r, w.signal, card))
	if r.IntN(3) == 0 {
		waiver := add("waiver", "SUCCESS", workflowmodel.WhenSucceeded, quote)
		waiver.delay = millis(r, 500, 2000)
		add("release", "SUCCESS", workflowmodel.WhenFirst, w.signal, waiver)
	}
	return w
}

func (s *stepSpec) isSignal() bool { return s == s.workflow.signal }

// signalStep is the definition of the signal step, which is not among the steps of its workflowSpec.
func (w *workflowSpec) signalStep() workflow.Step {
	return workflow.Step{Name: w.signal.Step, Needs: []string{w.signal.needs[0].Step}, Signal: &workflow.Wait{Timeout: w.signalTimeout}}
}

func (c *client) signal(ctx context.Context, e *event) error {
	signal := workflow.Signal{Result: []byte("1"), Sender: string(e.action)}
	if e.is(actReject) {
		signal = workflow.Signal{Reject: "no", Sender: string(e.action)}
	}
	_, err := c.flows.Signal(ctx, e.target.workflow.id, e.target.workflow.signal.Step, signal)
	return err
}

// signalled reports whether such a signal may have been accepted by the given time.
func (m model) signalled(w *workflowSpec, by time.Time, kind action) bool {
	return m.has(func(e *event) bool { return e.is(kind) && e.target.workflow == w && !e.refused() && !e.begin.After(by) })
}

// mayBeSkipped reports whether a handler asks to skip a step.
func (s *stepSpec) mayBeSkipped() bool {
	return slices.ContainsFunc(s.needs, func(need *stepSpec) bool { return slices.Contains(need.Skips, s.Step) })
}

// sendersLearnWhatWon holds until an operator lets the step wait afresh.
func (m model) sendersLearnWhatWon() {
	now := time.Now()
	for _, w := range m.workflows {
		if w.signal == nil || !w.stored || m.operated(w, now, actRetryWorkflow) {
			continue
		}
		status := w.states[w.signal.Step]
		if status.State == workflowmodel.StepSucceeded {
			m.expect(w, m.signalled(w.workflowSpec, now, actApprove), "%s has succeeded without an approval", w.signal.Step)
		}
		if status.Reason == workflowmodel.ReasonRejected {
			m.expect(w, m.signalled(w.workflowSpec, now, actReject), "%s is rejected without such a signal", w.signal.Step)
		}
		for _, e := range filter(m.events, func(e *event) bool { return e.is(actApprove, actReject) }) {
			refusal, isTold := errors.AsType[*workflow.SignalError](e.err)
			isLate := isTold && refusal.Race == ""
			hasWon := status.Sender == string(e.action) && status.Reason != workflowmodel.ReasonTimedOut
			if e.err == nil || isTold {
				m.expectUnless(m.mayBeForgotten(e.begin, e.end), w, hasWon != isLate, "%s at %s got %v, but the step is %+v", e.action, m.clock(e.begin), e.err, status)
			}
		}
	}
}

func (m model) branchesExcludeEachOther() {
	for _, w := range m.workflows {
		for _, s := range w.steps {
			p := m.publishOf(s)
			if s.mayBeSkipped() {
				m.expect(p, len(p.runs) == 0, "%s ran, although it was skipped", s.Step)
			}
			if s.when == workflowmodel.WhenFallback && len(p.runs) > 0 {
				m.fallbackFollowsAFailure(w, s, p.runs[0])
			}
		}
	}
}

func (m model) fallbackFollowsAFailure(w *workflowRun, fallback *stepSpec, first *run) {
	primary, p := fallback.needs[0], first.publish
	reason := m.mayBeForgotten(first.hold.from, first.Start)
	m.expectUnless(reason, p, w.states[primary.Step].Handled, "%s has run, but %s is %+v", fallback.Step, primary.Step, w.states[primary.Step])
	for _, r := range m.publishOf(primary).runs {
		m.expectUnless(reason, p, !m.admittedAt(r).After(first.Start), "%s started at %s, after its fallback", primary.Step, m.clock(r.Start))
	}
}

// rejectedBranchesNeverRun checks the steps that need a success against the failures that fallbacks have handled.
func (m model) rejectedBranchesNeverRun() {
	for _, w := range m.workflows {
		for _, s := range w.steps {
			needsSuccess := slices.Contains([]workflowmodel.When{workflowmodel.WhenSucceeded, workflowmodel.WhenAny, workflowmodel.WhenFirst}, s.when)
			failure := w.rejectionBefore(s, s)
			if !needsSuccess || failure == nil || w.wasWonBefore(s, failure) {
				continue
			}
			p := m.publishOf(s)
			reason := firstExcuse(p.runs, func(r *run) excuse { return m.mayBeForgotten(r.hold.from, r.Start) })
			m.expectUnless(reason, p, len(p.runs) == 0, "%s ran, although a fallback has taken the place of %s", s.Step, failure.Step)
		}
	}
}

// wasWonBefore reports whether a first step had a successful need by the time of a rejection or a timeout. A wait that
// another step needs outlasts the race, and cannot veto it then.
func (w *workflowRun) wasWonBefore(join, wait *stepSpec) bool {
	failedAt := cmp.Or(w.states[wait.Step].SignalledAt, w.states[wait.Step].FinishedAt)
	return join.when == workflowmodel.WhenFirst && slices.ContainsFunc(join.needs, func(need *stepSpec) bool {
		winner := w.states[need.Step]
		return winner.State == workflowmodel.StepSucceeded && !winner.FinishedAt.After(failedAt)
	})
}

// rejectionBefore follows the needs of s through skipped steps, to a failure whose fallback the join does not wait for.
func (w *workflowRun) rejectionBefore(join, s *stepSpec) *stepSpec {
	for _, need := range s.needs {
		fallback := lastOf(w.steps, func(other *stepSpec) bool { return other.when == workflowmodel.WhenFallback && other.needs[0] == need })
		if w.states[need.Step].Handled && fallback != nil && !slices.Contains(join.needs, fallback) {
			return need
		}
		earlier := w.rejectionBefore(join, need)
		if earlier != nil && w.states[need.Step].State == workflowmodel.StepSkipped {
			return earlier
		}
	}
	return nil
}

// isOutrun reports whether a step has a delay, and another need of a first step has succeeded.
func (w *workflowRun) isOutrun(s *stepSpec) bool {
	hasWon := func(need *stepSpec) bool { return w.states[need.Step].State == workflowmodel.StepSucceeded }
	return s.delay > 0 && slices.ContainsFunc(w.steps, func(join *stepSpec) bool {
		return join.when == workflowmodel.WhenFirst && slices.Contains(join.needs, s) && slices.ContainsFunc(join.needs, hasWon)
	})
}

// unhandledFailures counts the failed steps whose place no fallback has taken.
func (w *workflowRun) unhandledFailures() (n int) {
	for _, status := range w.states {
		if status.State == workflowmodel.StepFailed && !status.Handled {
			n++
		}
	}
	return n
}
