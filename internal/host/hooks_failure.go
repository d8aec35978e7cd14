package host

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
)

const (
	// maxReports bounds the memory of reports. A further one makes its engine wait, so none is dropped.
	maxReports = 64
	// reportTimeout keeps a callback that hangs from stopping an engine or a shutdown for ever.
	reportTimeout = 10 * time.Second
)

// FinalFailure has the fields of consumer.FinalFailure.
type FinalFailure struct {
	Job                  *core.Job
	Queue, Reason, Error string
}

// FailureFunc is told of a final failure.
type FailureFunc func(context.Context, FinalFailure)

// OnFinalFailure adds a callback. Call it before the Host runs.
func (h *Hooks) OnFinalFailure(report FailureFunc) {
	h.onFailure = append(h.onFailure, report)
	h.reportSlots = make(chan struct{}, maxReports)
}

// failureListener returns nil if there is no callback. The callbacks get the values of ctx.
func (h *Hooks) failureListener(ctx context.Context, stopping <-chan struct{}) core.Listener {
	if len(h.onFailure) == 0 {
		return nil
	}
	return func(e *core.Event) {
		isFinal := e.Outcome == core.OutcomeDead || e.Reason == core.ReasonHeld
		if e.Kind != core.EventFinished || !isFinal {
			return
		}
		for _, report := range h.onFailure {
			failure := failureOf(e)
			release := h.takeSlot(stopping)
			h.reports.Go(func() {
				report.callWithinLimit(ctx, failure)
				release()
			})
		}
	}
}

// takeSlot does not make a stopping engine wait, which would give up on its last settlements and never
// report them. The jobs that it still holds bound its reports.
func (h *Hooks) takeSlot(stopping <-chan struct{}) (release func()) {
	select {
	case h.reportSlots <- struct{}{}:
		return func() { <-h.reportSlots }
	case <-stopping:
		return func() {}
	}
}

// awaitReports follows the end of all engines.
func (s *Service) awaitReports() {
	if s.Host() != nil { // Otherwise the reports are those of another Service with the same hooks.
		s.opts.hooks.reports.Wait()
	}
}

func failureOf(e *core.Event) FinalFailure {
	var job core.Job
	if e.Job != nil {
		job = *e.Job
	} else if len(e.IDs) > 0 {
		job.ID = e.IDs[0]
	}
	return FinalFailure{Job: &job, Queue: e.Process, Reason: e.Reason, Error: e.ErrText}
}

func (report FailureFunc) callWithinLimit(ctx context.Context, failure FinalFailure) {
	ctx = context.WithValue(ctx, failedJobKey{}, new(*failure.Job))
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		result <- runRecovered(ctx, func(ctx context.Context) error {
			report(ctx, failure)
			return ctx.Err()
		})
	}()
	var err error
	select {
	case err = <-result:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		LoggerFrom(ctx).Error("final_failure.callback_failed", "error", Masked(err))
	}
}
