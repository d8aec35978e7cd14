package workflow

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// EachJob visits the steps that have a job, so that those can be erased before their workflow is removed.
// A workflow that is running is tracking.ErrWrongState.
func (w *Workflows) EachJob(ctx context.Context, id string, visit func(StepStatus)) error {
	h, err := w.header(ctx, id)
	if err != nil {
		return err
	}
	if h.State == Running {
		return stillRunning(id)
	}
	return w.scan(ctx, h.run, allIndexes(h), stepParts{}, func(s storedStep) bool {
		if !s.Signal {
			visit(s.StepStatus)
		}
		return true
	})
}

func stillRunning(id string) error {
	return host.Errorf(tracking.ErrWrongState, "workflow %s is running: cancel it first", quote(id))
}

// Erased is called before the messages of cancelled jobs are deleted. It records what a worker would on
// dropping the steps among them.
func Erased(ctx context.Context, s *host.Service, process string, jobs []*core.Job) error {
	var events []event
	for _, job := range jobs {
		if isStep(job) {
			step := jobRefOf(job)
			events = append(events, failure(step, eventCancelled, core.ReasonCancelled, core.ErrCancelled.Error()), event{jobRef: step, kind: eventDropped})
		}
	}
	if len(events) == 0 {
		return nil
	}
	w, err := Of(s)
	if err != nil {
		return err
	}
	return w.record(ctx, process, events)
}
