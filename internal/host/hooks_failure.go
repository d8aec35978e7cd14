package host

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
)

const (
	// maxReports bounds the jobs whose callbacks run at once. A further job waits, unsettled.
	maxReports = 64
	// reportTimeout keeps a callback that hangs from stopping an engine or a shutdown for ever.
	reportTimeout = 10 * time.Second
)

// FailureFunc is told of a final failure.
type FailureFunc func(context.Context, core.FinalFailure)

// OnFinalFailure adds a callback. Call it before the Host runs.
func (h *Hooks) OnFinalFailure(report FailureFunc) {
	h.onFailure = append(h.onFailure, report)
	h.reportSlots = make(chan struct{}, maxReports)
}

// failureReporter returns core.Extension.Report, or nil if there is no callback. The callbacks get the values of ctx.
func (h *Hooks) failureReporter(ctx context.Context, stopping <-chan struct{}) func(core.FinalFailure, func()) {
	if len(h.onFailure) == 0 {
		return nil
	}
	return func(failure core.FinalFailure, done func()) {
		h.reports.Go(func() {
			release := h.takeSlot(stopping)
			wait.Each(h.onFailure, func(_ int, report FailureFunc) { report.callWithinLimit(ctx, failure) })
			release()
			done()
		})
	}
}

// takeSlot does not make the reports of a stopping engine wait, so that they all end within reportTimeout.
// The jobs that it still holds bound them.
func (h *Hooks) takeSlot(stopping <-chan struct{}) (release func()) {
	select {
	case h.reportSlots <- struct{}{}:
		return func() { <-h.reportSlots }
	case <-stopping:
		return func() {}
	}
}

// AwaitReports follows the end of all engines. One that was aborted has not waited for its reports.
func (h *Hooks) AwaitReports() { h.reports.Wait() }

func (report FailureFunc) callWithinLimit(ctx context.Context, failure core.FinalFailure) {
	ctx = context.WithValue(ctx, failedJobKey{}, failure.Job)
	failure.Job = new(*failure.Job) // The callback may change its copy.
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
