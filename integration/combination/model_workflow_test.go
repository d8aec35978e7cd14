package combination

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

func (m model) publishOf(s *stepSpec) *publish { return m.find(stepIdentity(s.Step)) }

// operated reports whether one of the actions may have changed a workflow by the given time.
func (m model) operated(w *workflowRun, by time.Time, actions ...action) bool {
	return m.has(func(e *event) bool {
		return e.is(actions...) && (e.target != nil && e.target.workflow == w.workflowSpec || slices.Contains(w.replays, e)) &&
			!e.refused() && !e.begin.After(by)
	})
}

func (m model) mayBeStopped(w *workflowRun, by time.Time) bool {
	return m.operated(w, by, actCancelWorkflow, actForceCancel, actCancelStep) || m.happened(by, actEmpty, actRollback)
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
	return slices.ContainsFunc(m.runs, func(r *run) bool {
		sameKey := r.publish.idempotencyScope() == p.idempotencyScope() || r.publish.idempotencyKey == p.idempotencyKey && m.happened(at, actMove)
		return r.Result == "SUCCESS" && !r.End.After(at) && (r.publish == p || m.idempotency && sameKey)
	})
}

// failedBy reports whether a run has failed the step, or a step before it.
func (m model) failedBy(s *stepSpec, at time.Time) bool {
	return slices.ContainsFunc(m.publishOf(s).runs, func(r *run) bool { return r.state() != "" && r.Result != "SUCCESS" && !r.End.After(at) }) ||
		slices.ContainsFunc(s.needs, func(need *stepSpec) bool { return m.failedBy(need, at) })
}

func (m model) workflowsEnd() {
	now := time.Now()
	for _, w := range m.workflows {
		if !w.stored {
			if w.submission.err == nil && !m.happened(now, actRollback) {
				m.errorf("%s was submitted but is not stored", w.id)
			}
			continue
		}
		counts, stopped := w.status.Counts, m.mayBeStopped(w, now)
		failed := w.status.State == workflow.Failed
		if counts.Succeeded+counts.Failed+counts.Skipped+counts.Cancelled != len(w.states) || len(w.states) < len(w.steps) || w.status.State == workflow.Running {
			m.errorf("%s has not ended: %+v", w.id, w.status)
		} else if !stopped && (failed != (w.unhandledFailures() > 0) || w.status.State == workflow.Cancelled) {
			m.errorf("%s has ended as %+v", w.id, w.status)
		}
		for _, s := range w.steps {
			m.stepMatchesRuns(w, s, now)
		}
	}
}

func (m model) stepMatchesRuns(w *workflowRun, s *stepSpec, now time.Time) {
	status, stopped := w.states[s.Step], m.mayBeStopped(w, now)
	succeeded := status.State == workflow.StepSucceeded
	switch {
	case succeeded && !m.succeededBy(s, now):
		m.errorf("%s is %s without a successful run", s.Step, status.State)
	case stopped:
	case status.State == workflow.StepFailed && !m.failedBy(s, now), status.State == workflow.StepCancelled,
		!succeeded && m.publishOf(s).reached(tracking.StateComplete):
		m.errorf("%s is %s (%s: %s)", s.Step, status.State, status.Reason, status.Error)
	case status.State == workflow.StepSkipped && s.when != workflow.WhenFailed && s.when != workflow.WhenFallback && !s.mayBeSkipped():
		if s.when == workflow.WhenAlways || !slices.ContainsFunc(s.needs, func(need *stepSpec) bool { return w.states[need.Step].State != workflow.StepSucceeded }) {
			m.errorf("%s is skipped without a cause", s.Step)
		}
	}
	record, exists := w.records[s.Step]
	if exists && !record.State.Finished() && !m.mayLoseRecords() && !m.mayLoseReplay() && !m.mayLoseStepEverywhere() {
		m.errorf("%s is %s, but recorded as %s", s.Step, status.State, record.State)
	}
}

// stepsWaitForNeeds checks a step with a condition only until an operator steps in, because a
// need can then end without a run, or run again.
func (m model) stepsWaitForNeeds() {
	for _, w := range m.workflows {
		for _, s := range w.steps {
			for _, r := range m.publishOf(s).runs {
				stopped := m.mayBeStopped(w, r.Start)
				for _, need := range s.needs {
					runs := m.publishOf(need).runs
					ended := m.succeededBy(need, r.Start) || slices.ContainsFunc(runs, func(o *run) bool { return o.state() != "" && !o.End.After(r.Start) })
					if s.when == workflow.WhenSucceeded && !m.succeededBy(need, r.Start) || len(runs) > 0 && !ended && !stopped && !m.mayBeResumed(w, runs[0].Start) {
						m.errorf("%s started at %s, before %s had ended", s.Step, m.clock(r.Start), need.Step)
					}
				}
				if s.when == workflow.WhenFailed && !stopped && !slices.ContainsFunc(s.needs, func(need *stepSpec) bool { return m.failedBy(need, r.Start) }) {
					m.errorf("%s started at %s without a failure", s.Step, m.clock(r.Start))
				}
			}
		}
	}
}

// successStored returns a time by which the store had the success of a step, which precedes its
// acknowledgement. ok is false if the history does not prove one.
func (m model) successStored(w *workflowRun, s *stepSpec) (at time.Time, ok bool) {
	var times []time.Time
	for _, r := range m.publishOf(s).runs {
		by := r.End.Add(m.startLag)
		if r.Result == "SUCCESS" && !m.diesWithHost(r) && !m.mayBeStopped(w, by) && m.downtime(stateStore, r.End, by)+m.downtime(trackingStore, r.End, by) == 0 {
			times = append(times, by)
		}
	}
	for _, dependant := range w.steps {
		if runs := m.publishOf(dependant).runs; len(runs) > 0 && dependant.when == workflow.WhenSucceeded && slices.Contains(dependant.needs, s) {
			times = append(times, runs[0].Start)
		}
	}
	if len(times) == 0 {
		return at, false
	}
	return slices.MinFunc(times, time.Time.Compare), true
}

func (m model) succeededStepsNeverStart() {
	for _, w := range m.workflows {
		for _, s := range w.steps {
			stored, ok := m.successStored(w, s)
			for _, r := range m.publishOf(s).runs {
				if ok && r.Start.Sub(stored) > m.startLag+m.bulkLag(r) && !m.mayRunAlone(r) && !m.happened(r.Start, actRollback) {
					m.errorf("%s started at %s, but its success was stored by %s", s.Step, m.clock(r.Start), m.clock(stored))
				}
			}
		}
	}
}

// stepsHaveOneOwner holds while leases do.
func (m model) stepsHaveOneOwner() {
	for _, p := range m.stepPublishes {
		for i, r := range p.runs {
			for _, other := range p.runs[:i] {
				leaseHolds := m.downtime(stateStore, other.Start, r.Start) <= state.LeaseTime*2/3 && !m.happened(r.Start, actRollback)
				if other.End.After(r.Start) && leaseHolds {
					m.errorf("%s started at %s beside its run on host %d", p.Step, m.clock(r.Start), other.Host)
				}
			}
		}
	}
}

func (m model) cancelledWorkflowsStartNothing() {
	for _, e := range m.events {
		if !e.is(actCancelWorkflow, actForceCancel) || e.err != nil {
			continue
		}
		for _, s := range e.target.workflow.steps {
			if (s.when == workflow.WhenAlways || s.when == workflow.WhenFailed) && !e.is(actForceCancel) {
				continue
			}
			for _, r := range m.publishOf(s).runs {
				if r.Start.Sub(e.end) > m.startLag && !m.mayBeUndone(e, r.Start) && !m.mayRunAlone(r) {
					m.errorf("%s started at %s, after the %s at %s", s.Step, m.clock(r.Start), e.action, m.clock(e.end))
				}
			}
		}
	}
}

// mayBeUndone reports whether a retry or a rollback has followed the cancellation of a workflow.
func (m model) mayBeUndone(cancel *event, by time.Time) bool {
	return m.happened(by, actRollback) || m.has(func(e *event) bool {
		return e.is(actRetryWorkflow) && e.target.workflow == cancel.target.workflow && e.index > cancel.index && !e.refused() && !e.begin.After(by)
	})
}
