package workflow

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// Why a workflow has stopped, as stores keep it.
const (
	stoppedByCancel  = "cancel"
	stoppedByTimeout = "timeout"
)

var errJustDeleted = host.Errorf(tracking.ErrNotFound, "the workflow has just been deleted")

func (h *header) setTrace(trace map[string]string) {
	h.trace = trace
	parts := strings.Split(trace["traceparent"], "-")
	if len(parts) > 1 {
		h.TraceID = parts[1]
	}
}

// explainFailure sets the error. step is the first that has failed, or "".
func (h *header) explainFailure(stoppedBy, step string, state StepState, last attempt) {
	h.isStopped = stoppedBy != ""
	if h.State == Succeeded {
		return
	}
	switch {
	case stoppedBy == stoppedByCancel:
		h.Error = "the workflow was cancelled"
	case stoppedBy == stoppedByTimeout:
		h.Error = "the workflow timed out after " + h.timeout.String()
	case step != "":
		h.FailedStep = step
		h.Error = fmt.Sprintf("step %s %s: %s", quote(step), describeFailure(state, last.reason), cmp.Or(last.err, last.reason))
	}
}

// status has the parts of a step that every read returns.
func (p plan) status(step ref, state StepState) StepStatus {
	s := StepStatus{Name: p.name, Process: p.process, Type: p.jobType, When: p.when, State: state, Signal: p.isSignal()}
	if !s.Signal {
		s.JobID = step.jobID()
	}
	return s
}

func (s *storedStep) setAttempt(last attempt) {
	s.TimeoutAt = last.due
	s.SignalledAt = last.signalled
	s.Sender = last.sender
	if s.State != StepWaiting && s.State != StepSkipped { // otherwise any attempt is from before a retry
		s.Attempt = last.number
		s.Reason = last.reason
		s.Error = last.err
		s.StartedAt = last.started
		s.FinishedAt = last.ended
	}
}
