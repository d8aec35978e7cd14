package consumer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// SignalStep returns a step that runs no job, and waits for [Client.SignalWorkflow] instead. It fails if
// no signal has come within the timeout after its needs have ended. With 0, only the workflow's timeout ends it.
func SignalStep(name string, timeout time.Duration) Steps {
	return Steps{step: &stepRequest{name: name, signal: &workflow.Wait{Timeout: timeout}}}
}

// Signal ends the wait of a [SignalStep]. The zero value lets the step succeed without a result.
type Signal struct {
	// Result becomes the step's result as JSON. A json.RawMessage is stored byte for byte.
	Result any
	// Reject fails the step with this reason, unless it is empty.
	Reject string
	// Sender is shown with the step. The default is the name of the program.
	Sender string
}

// SignalError means that something else came before a signal. Unless Race is set, the signal has changed
// nothing. It matches tracking.ErrWrongState.
type SignalError struct {
	WorkflowID string
	Step       string
	// EndedBy names what has ended the wait: "signal", "rejection", "cancellation", "skip", or the "timeout" of the step or its workflow.
	EndedBy string
	// Sender and SentAt describe the earlier signal or rejection.
	Sender string
	SentAt time.Time
	// Race names a first step that the signal came too late for. The signal has still ended the wait of its step,
	// and EndedBy describes the failure that has vetoed the race.
	Race string

	text string
}

func (e *SignalError) Error() string { return cmp.Or(e.text, "the signal comes too late") }

// Unwrap returns tracking.ErrWrongState.
func (e *SignalError) Unwrap() error { return tracking.ErrWrongState }

// SignalWorkflow ends the wait of a [SignalStep]. A step whose needs have not ended keeps the signal.
// Repeating a signal succeeds and changes nothing, so repeat it after an outage. If the wait has ended
// in another way, or the race of the step is lost, the error is a [*SignalError]. An unknown workflow
// or step is tracking.ErrNotFound.
func (c *Client) SignalWorkflow(ctx context.Context, id, step string, signal Signal) error {
	result, err := signal.encodeResult()
	if err != nil {
		return host.Errorf(ErrInvalid, "encode the result: %w", err)
	}
	sender := cmp.Or(signal.Sender, filepath.Base(os.Args[0]))
	return changeWorkflow(c, func(w workflowControl) error {
		_, err := w.Signal(ctx, id, step, workflow.Signal{Result: result, Reject: signal.Reject, Sender: sender})
		if late, ok := errors.AsType[*workflow.SignalError](err); ok {
			return &SignalError{
				WorkflowID: late.WorkflowID, Step: late.Step, EndedBy: string(late.EndedBy),
				Sender: late.Sender, SentAt: late.SentAt, Race: late.Race, text: err.Error(),
			}
		}
		return err
	})
}

func (s Signal) encodeResult() (json.RawMessage, error) {
	raw, isRaw := s.Result.(json.RawMessage)
	if isRaw || s.Result == nil {
		return raw, nil
	}
	return json.Marshal(s.Result)
}
