package workflow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/tracking"
)

// The values of StepStatus.Reason for a signal step that has failed.
const (
	ReasonRejected = "signal_rejected"
	ReasonTimedOut = "signal_timeout"
)

// Signal ends the wait of a signal step.
type Signal struct {
	// Result becomes the result of the step, byte for byte. It may be empty.
	Result json.RawMessage
	// Reject fails the step with this text as its error, unless it is empty.
	Reject string
	// Sender is shown with the step. A long one is cut.
	Sender string
}

// EndedBy names what has ended the wait of a signal step.
type EndedBy string

// The ends of a wait. The timeout is that of the step or of its workflow.
const (
	EndedBySignal       EndedBy = "signal"
	EndedByRejection    EndedBy = "rejection"
	EndedByTimeout      EndedBy = "timeout"
	EndedByCancellation EndedBy = "cancellation"
	EndedBySkip         EndedBy = "skip"
)

// SignalError means that something else came before a signal, which has changed nothing. It matches
// tracking.ErrWrongState.
type SignalError struct {
	WorkflowID string
	Step       string
	EndedBy    EndedBy
	// Sender and SentAt describe the earlier signal or rejection.
	Sender string
	SentAt time.Time
}

func (e *SignalError) Error() string {
	subject := fmt.Sprintf("step %s of workflow %s", quote(e.Step), quote(e.WorkflowID))
	var origin string
	if e.Sender != "" {
		origin += " by " + quote(e.Sender)
	}
	if !e.SentAt.IsZero() {
		origin += " at " + e.SentAt.Format(time.RFC3339)
	}
	switch e.EndedBy {
	case EndedBySignal:
		return subject + " has another signal, which was sent" + origin
	case EndedByRejection:
		return subject + " was rejected" + origin
	case EndedByTimeout:
		return subject + " has timed out"
	case EndedByCancellation:
		return subject + " was cancelled"
	}
	return subject + " was skipped"
}

// Unwrap returns tracking.ErrWrongState.
func (e *SignalError) Unwrap() error { return tracking.ErrWrongState }

// Receipt describes a signal that a step has accepted. It tells nothing else about the workflow.
type Receipt struct {
	State    StepState `json:"state" enum:"waiting,awaiting,succeeded,failed,skipped,cancelled" doc:"Of the step. A waiting one keeps the signal until its needs have ended."`
	Repeated bool      `json:"repeated" doc:"The step had the same signal before. Nothing has changed then."`
}

// Signal ends the wait of a step, or is kept until that wait begins. It is safe to repeat. If the
// wait has ended in another way, the error is a *SignalError.
func (w *Workflows) Signal(ctx context.Context, id, name string, s Signal) (Receipt, error) {
	err := s.check()
	if err != nil {
		return Receipt{}, err
	}
	st, step, err := w.locate(ctx, id, name)
	if err != nil {
		return Receipt{}, err
	}
	e, err := st.signal(ctx, step, signal{sender: printable(s.Sender), rejection: s.Reject, result: string(s.Result)})
	why := e.refused()
	switch {
	case err != nil:
		return Receipt{}, err
	case why == refusedMissing:
		return Receipt{}, notFound(id)
	case why == refusedNotSignal:
		return Receipt{}, invalid("step %s runs a job, and only a step with the member signal waits for one", quote(name))
	}
	// Even a refused call may have applied the timeout of the step, and so released others.
	w.drive(ctx, e)
	after, readErr := w.step(ctx, step, stepParts{attempt: true})
	if why != "" && why != refusedRepeated {
		return Receipt{}, signalError(id, name, EndedBy(why), after.StepStatus)
	}
	receipt := Receipt{State: after.State, Repeated: why == refusedRepeated}
	// The signal counts although the workflow has ended and a short retention has passed since.
	if errors.Is(readErr, tracking.ErrNotFound) {
		receipt.State = s.outcome()
		return receipt, nil
	}
	return receipt, readErr
}

// TimeOut ends the wait of a step that has a timeout as if that had passed. It is for users' tests.
func (w *Workflows) TimeOut(ctx context.Context, id, name string) error {
	_, step, err := w.locate(ctx, id, name)
	if err != nil {
		return err
	}
	return w.record(ctx, "", []event{{jobRef: jobRef{ref: step}, kind: eventTimedOut, value: "early"}})
}

func (w *Workflows) locate(ctx context.Context, id, name string) (store, ref, error) {
	h, err := w.header(ctx, id)
	if err != nil {
		return nil, ref{}, err
	}
	index, err := w.indexOf(ctx, h, name)
	if err != nil {
		return nil, ref{}, err
	}
	st, err := w.open()
	return st, ref{run: h.run, index: index}, err
}

func signalError(id, name string, endedBy EndedBy, step StepStatus) error {
	refusal := &SignalError{WorkflowID: id, Step: name, EndedBy: endedBy}
	if endedBy == EndedBySignal || endedBy == EndedByRejection {
		refusal.Sender = step.Sender
		refusal.SentAt = step.SignalledAt
	}
	return refusal
}

func (s Signal) check() error {
	switch {
	case s.Reject != "" && len(s.Result) > 0:
		return invalid("a signal has a result or a rejection, not both")
	case len(s.Reject) > maxErrorBytes || !utf8.ValidString(s.Reject):
		return invalid("the reason of a rejection must have at most %d bytes of UTF-8", maxErrorBytes)
	}
	return checkResult(s.Result)
}

func (s Signal) outcome() StepState {
	if s.Reject != "" {
		return StepFailed
	}
	return StepSucceeded
}

// printable makes a sender fit for a name.
func printable(sender string) string {
	replaceControl := func(r rune) rune {
		if unicode.IsControl(r) {
			return utf8.RuneError
		}
		return r
	}
	return errtext.Cut(strings.Map(replaceControl, sender), maxNameBytes)
}

// timeOutSteps reports whether it has applied any timeouts. The store logs an error, and the next poll lists them again.
func (w *Workflows) timeOutSteps(ctx context.Context, st store, steps []ref) bool {
	if len(steps) == 0 {
		return false
	}
	events := make([]event, len(steps))
	for i, step := range steps {
		events[i] = event{jobRef: jobRef{ref: step}, kind: eventTimedOut}
	}
	e, err := st.record(ctx, "", events, "")
	w.driveLater(e)
	return err == nil
}
