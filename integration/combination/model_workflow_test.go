package combination

import (
	"cmp"
	"slices"
	"time"

	workflowmodel "github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/tracking"
)

func (m model) publishOf(s *stepSpec) *publish { return m.find(stepIdentity(s.Step)) }

// operated reports whether one of the actions may have changed a workflow by the given time.
func (m model) operated(w *workflowRun, by time.Time, actions ...action) bool {
	return m.has(func(e *event) bool {
		return e.is(actions...) && ((e.target != nil && e.target.workflow == w.workflowSpec) || slices.Contains(w.replays, e)) &&
			!e.refused() && !e.begin.After(by)
	})
}

func (m model) mayBeStopped(w *workflowRun, by time.Time) bool {
	isEmptied := m.has(func(e *event) bool {
		return e.is(actEmpty) && !e.begin.After(by) && slices.ContainsFunc(w.steps, func(s *stepSpec) bool { return e.mayCancel(m.publishOf(s)) })
	})
	return isEmptied || m.operated(w, by, actCancelWorkflow, actForceCancel, actCancelStep)
}

func (m model) mayBeResumed(w *workflowRun, by time.Time) bool {
	return m.operated(w, by, actRetryWorkflow, actReplay)
}

// succeededBy includes a step that idempotency finds done by another job.
func (m model) succeededBy(s *stepSpec, at time.Time) bool {
	if s.isSignal() {
		return m.signalled(s.workflow, at, actApprove)
	}
	p := m.publishOf(s)
	return slices.ContainsFunc(p.runs, func(r *run) bool { return r.Result == "SUCCESS" && !r.End.After(at) }) ||
		slices.ContainsFunc(p.holds, func(h *hold) bool { return m.succeeded(h.idempotencyScope(), at) })
}

// failedBy reports whether a run has failed the step, or a step before it.
func (m model) failedBy(s *stepSpec, at time.Time) bool {
	return slices.ContainsFunc(m.publishOf(s).runs, func(r *run) bool { return r.state() != "" && r.Result != "SUCCESS" && !r.End.After(at) }) ||
		slices.ContainsFunc(s.needs, func(need *stepSpec) bool { return m.failedBy(need, at) })
}

func (m model) workflowsEnd() {
	now := time.Now()
	for _, w := range m.workflows {
		if w.submission.err == nil {
			m.expectUnless(m.mayBeForgotten(w.submission.begin, w.submission.end), w, w.stored, "%s was submitted but is not stored", w.id)
		}
		if !w.stored {
			continue
		}
		counts := w.status.Counts
		ended := counts.Succeeded + counts.Failed + counts.Skipped + counts.Cancelled
		m.expect(w, ended == len(w.states) && ended >= len(w.steps) && w.status.State != workflowmodel.Running, "%s has not ended: %+v", w.id, w.status)
		want := workflowmodel.Succeeded
		if w.unhandledFailures() > 0 {
			want = workflowmodel.Failed
		}
		m.expect(w, w.status.State == want || m.mayBeStopped(w, now), "%s has ended as %+v", w.id, w.status)
		for _, s := range w.steps {
			m.stepMatchesRuns(w, s, now)
		}
	}
}

func (m model) stepMatchesRuns(w *workflowRun, s *stepSpec, now time.Time) {
	p, status := m.publishOf(s), w.states[s.Step]
	if status.State == workflowmodel.StepSucceeded {
		m.expect(p, m.succeededBy(s, now), "%s is %s without a successful run", s.Step, status.State)
	} else if !m.mayBeStopped(w, now) {
		hasFailed := status.State == workflowmodel.StepFailed && m.failedBy(s, now)
		isSkipped := status.State == workflowmodel.StepSkipped && w.maySkip(s)
		isExplained := (hasFailed || isSkipped) && !p.reached(tracking.StateComplete)
		m.expectUnless(m.mayForgetStep(p), p, isExplained, "%s is %s (%s: %s)", s.Step, status.State, status.Reason, status.Error)
	}
	record, exists := w.records[s.Step]
	if exists {
		m.expect(p, record.State.Finished(), "%s is %s, but recorded as %s", s.Step, status.State, record.State)
	}
}

// maySkip reports whether the final states give a cause to skip a step.
func (w *workflowRun) maySkip(s *stepSpec) bool {
	if s.when == workflowmodel.WhenFailed || s.when == workflowmodel.WhenFallback || s.mayBeSkipped() || w.isOutrun(s) {
		return true
	}
	lacksSuccess := func(need *stepSpec) bool { return w.states[need.Step].State != workflowmodel.StepSucceeded }
	return s.when != workflowmodel.WhenAlways && slices.ContainsFunc(s.needs, lacksSuccess)
}

func (m model) stepsWaitForNeeds() {
	for _, w := range m.workflows {
		for _, s := range w.steps {
			for _, r := range m.publishOf(s).runs {
				m.runWaitsForNeeds(w, s, r)
			}
		}
	}
}

// runWaitsForNeeds checks a step with a condition only until an operator steps in, because a
// need can then end without a run, or run again.
func (m model) runWaitsForNeeds(w *workflowRun, s *stepSpec, r *run) {
	if s.when == workflowmodel.WhenFirst {
		hasWon := func(need *stepSpec) bool { return m.succeededBy(need, r.Start) }
		m.expect(r.publish, slices.ContainsFunc(s.needs, hasWon), "%s started at %s, before any need had succeeded", s.Step, m.clock(r.Start))
		return
	}
	isStopped := m.mayBeStopped(w, r.Start)
	// A step fails without a run if the store does not know it at its delivery.
	mayFailUnseen := func(need *stepSpec) excuse { return m.mayForgetStep(m.publishOf(need)) }
	reason := cmp.Or(m.mayBeForgotten(r.hold.from, r.Start), firstExcuse(s.needs, mayFailUnseen))
	for _, need := range s.needs {
		runs, hasSucceeded := m.publishOf(need).runs, m.succeededBy(need, r.Start)
		if s.when == workflowmodel.WhenSucceeded {
			m.expect(r.publish, hasSucceeded, "%s started at %s, before %s had succeeded", s.Step, m.clock(r.Start), need.Step)
		} else if len(runs) > 0 && !isStopped && !m.mayBeResumed(w, runs[0].Start) {
			hasEnded := hasSucceeded || slices.ContainsFunc(runs, func(o *run) bool { return o.state() != "" && !o.End.After(r.Start) })
			m.expectUnless(reason, r.publish, hasEnded, "%s started at %s, before %s had ended", s.Step, m.clock(r.Start), need.Step)
		}
	}
	if s.when == workflowmodel.WhenFailed && !isStopped {
		hasFailed := func(need *stepSpec) bool { return m.failedBy(need, r.Start) }
		m.expectUnless(reason, r.publish, slices.ContainsFunc(s.needs, hasFailed), "%s started at %s without a failure", s.Step, m.clock(r.Start))
	}
}

// succeededStepsNeverStart counts from a time by which the store has the success: that of its acknowledgement,
// or the start of a step that needs it.
func (m model) succeededStepsNeverStart() {
	for _, w := range m.workflows {
		for _, s := range w.steps {
			p := m.publishOf(s)
			for _, r := range p.runs {
				if r.Result == "SUCCESS" && !m.mayBeStopped(w, r.hold.until) {
					m.neverStartsAfter(p, r.hold.until, m.mayForgetStepSuccess(r))
				}
			}
			if s.when != workflowmodel.WhenSucceeded || len(p.runs) == 0 {
				continue
			}
			for _, need := range s.needs {
				m.neverStartsAfter(m.publishOf(need), p.runs[0].Start, m.mayForgetStep(m.publishOf(need)))
			}
		}
	}
}

func (m model) neverStartsAfter(p *publish, stored time.Time, reason excuse) {
	for _, r := range p.runs {
		m.expectUnless(reason, p, !m.admittedAt(r).After(stored),
			"%s started at %s, but its success was stored by %s", p.Step, m.clock(r.Start), m.clock(stored))
	}
}

func (m model) stepsHaveOneOwner() {
	for _, p := range m.stepPublishes {
		for i, r := range p.runs {
			beside := lastOf(p.runs[i+1:], func(later *run) bool { return r.End.After(later.Start) })
			m.expectUnless(m.mayLoseLease(r, r.End), p, beside == nil, "%s started beside its run from %s", beside, m.clock(r.Start))
		}
	}
}

func (m model) cancelledWorkflowsStartNothing() {
	for _, e := range m.events {
		if !e.is(actCancelWorkflow, actForceCancel) || e.err != nil {
			continue
		}
		for _, s := range e.target.workflow.steps {
			if (s.when == workflowmodel.WhenAlways || s.when == workflowmodel.WhenFailed) && !e.is(actForceCancel) {
				continue
			}
			p := m.publishOf(s)
			late := filter(p.runs, func(r *run) bool { return r.Start.Sub(e.end) > m.startLag && !m.mayBeUndone(e, r.Start) })
			reason := m.mayBeForgotten(e.begin, e.end)
			m.expectUnless(reason, p, len(late) == 0, "%s started after the %s at %s", late, e.action, m.clock(e.end))
		}
	}
}

// mayBeUndone reports whether a retry has followed the cancellation of a workflow.
func (m model) mayBeUndone(cancel *event, by time.Time) bool {
	return m.has(func(e *event) bool {
		return e.is(actRetryWorkflow) && e.target.workflow == cancel.target.workflow && e.index > cancel.index && !e.refused() && !e.begin.After(by)
	})
}
