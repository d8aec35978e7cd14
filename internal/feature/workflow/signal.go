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
	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/tracking"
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

// SignalError means that something else came before a signal. Unless Race is set, the signal has changed
// nothing. It matches tracking.ErrWrongState.
type SignalError struct {
	WorkflowID string
	Step       string
	EndedBy    model.EndedBy
	// Sender and SentAt describe the earlier signal or rejection.
	Sender string
	SentAt time.Time
	// Race names a first step that the signal came too late for. The signal has still ended the wait of its step,
	// and EndedBy describes the failure that has vetoed the race.
	Race     string
	vetoedBy string
}

func (e *SignalError) Error() string {
	subject := fmt.Sprintf("step %s of workflow %s", model.Quote(e.Step), model.Quote(e.WorkflowID))
	if e.Race != "" {
		return fmt.Sprintf("%s has its signal, but too late: %s is skipped, because %s has failed and has a fallback",
			subject, model.Quote(e.Race), model.Quote(e.vetoedBy))
	}
	var origin string
	if e.Sender != "" {
		origin += " by " + model.Quote(e.Sender)
	}
	if !e.SentAt.IsZero() {
		origin += " at " + e.SentAt.Format(time.RFC3339)
	}
	switch e.EndedBy {
	case model.EndedBySignal:
		return subject + " has another signal, which was sent" + origin
	case model.EndedByRejection:
		return subject + " was rejected" + origin
	case model.EndedByTimeout:
		return subject + " has timed out"
	case model.EndedByCancellation:
		return subject + " was cancelled"
	}
	return subject + " was skipped, so the signal comes too late: the workflow has gone on without it"
}

// Unwrap returns tracking.ErrWrongState.
func (e *SignalError) Unwrap() error { return tracking.ErrWrongState }

// Receipt describes a signal that a step has accepted. It tells nothing else about the workflow.
type Receipt struct {
	State    model.StepState `json:"state" enum:"waiting,awaiting,succeeded,failed,skipped,cancelled" doc:"Of the step. A waiting one keeps the signal until its needs have ended."`
	Repeated bool            `json:"repeated" doc:"The step had the same signal before. Nothing has changed then."`
}

// Signal ends the wait of a step, or is kept until that wait begins. It is safe to repeat. If the
// wait has ended in another way, or the race of the step is lost, the error is a *SignalError.
func (w *Workflows) Signal(ctx context.Context, id, name string, s Signal) (Receipt, error) {
	err := s.check()
	if err != nil {
		return Receipt{}, err
	}
	st, step, err := w.Read.locate(ctx, id, name)
	if err != nil {
		return Receipt{}, err
	}
	e, err := st.Signal(ctx, step, model.Signal{Sender: printable(s.Sender), Rejection: s.Reject, Result: string(s.Result)})
	why := e.Refused()
	switch {
	case err != nil:
		return Receipt{}, err
	case why == model.RefusedMissing:
		return Receipt{}, notFound(id)
	case why == model.RefusedNotSignal:
		return Receipt{}, invalid("step %s runs a job, and only a step with the member signal waits for one", model.Quote(name))
	}
	// Even a refused call may have applied the timeout of the step, and so released others.
	w.driver.drive(ctx, e)
	after, readErr := w.Read.step(ctx, step, model.StepParts{Attempt: true})
	if why != "" && why != model.RefusedRepeated {
		return Receipt{}, signalError(id, name, model.EndedBy(why), after.StepStatus)
	}
	audit.From(ctx).Describe("decision", s.decision())
	receipt := Receipt{State: after.State, Repeated: why == model.RefusedRepeated}
	var late *SignalError
	if readErr == nil && s.Reject == "" {
		late, readErr = w.Read.missedRace(ctx, id, step, receipt.Repeated)
	}
	if late != nil {
		return Receipt{}, late
	}
	// The signal counts although the workflow has ended and a short retention has passed since.
	if errors.Is(readErr, tracking.ErrNotFound) {
		receipt.State = s.outcome()
		return receipt, nil
	}
	return receipt, readErr
}

// TimeOut ends the wait of a step that has a timeout as if that had passed. It is for users' tests.
func (w *Workflows) TimeOut(ctx context.Context, id, name string) error {
	_, step, err := w.Read.locate(ctx, id, name)
	if err != nil {
		return err
	}
	return w.driver.record(ctx, "", []model.Event{{JobRef: model.JobRef{Ref: step}, Kind: model.EventTimedOut, Value: "early"}})
}

func (r *Reader) locate(ctx context.Context, id, name string) (model.Store, model.Ref, error) {
	h, err := r.header(ctx, id)
	if err != nil {
		return nil, model.Ref{}, err
	}
	index, err := r.indexOf(ctx, h, name)
	if err != nil {
		return nil, model.Ref{}, err
	}
	st, err := r.open()
	return st, model.Ref{Run: h.Run, Index: index}, err
}

func signalError(id, name string, endedBy model.EndedBy, step model.StepStatus) error {
	refusal := &SignalError{WorkflowID: id, Step: name, EndedBy: endedBy}
	if endedBy == model.EndedBySignal || endedBy == model.EndedByRejection {
		refusal.Sender = step.Sender
		refusal.SentAt = step.SignalledAt
	}
	return refusal
}

func (s Signal) check() error {
	switch {
	case s.Reject != "" && len(s.Result) > 0:
		return invalid("a signal has a result or a rejection, not both")
	case s.Reject != "" && strings.TrimSpace(s.Reject) == "":
		return invalid("the reason of a rejection has only spaces")
	case len(s.Reject) > maxErrorBytes || !utf8.ValidString(s.Reject):
		return invalid("the reason of a rejection must have at most %d bytes of UTF-8", maxErrorBytes)
	}
	return checkResult(s.Result)
}

// decision is the word for s in the audit trail.
func (s Signal) decision() string {
	if s.Reject != "" {
		return "rejected"
	}
	return "approved"
}

func (s Signal) outcome() model.StepState {
	if s.Reject != "" {
		return model.StepFailed
	}
	return model.StepSucceeded
}

// printable makes a sender fit for a name.
func printable(sender string) string {
	replaceControl := func(r rune) rune {
		if unicode.IsControl(r) {
			return utf8.RuneError
		}
		return r
	}
	return errtext.Cut(strings.Map(replaceControl, sender), model.MaxNameBytes)
}

// timeOutSteps reports whether it has applied any timeouts. The store logs an error, and the next poll lists them again.
func (d *driver) timeOutSteps(ctx context.Context, st model.Store, steps []model.Ref) bool {
	if len(steps) == 0 {
		return false
	}
	events := make([]model.Event, len(steps))
	for i, step := range steps {
		events[i] = model.Event{JobRef: model.JobRef{Ref: step}, Kind: model.EventTimedOut}
	}
	e, err := st.Record(ctx, "", events, "")
	d.driveLater(e)
	return err == nil
}
