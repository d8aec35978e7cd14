package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// resultWaiter implements publish --wait.
type resultWaiter struct {
	results *manage.Results
	timeout time.Duration
}

// newResultWaiter fails before anything is published if the jobs could not be awaited. It returns nil
// without --wait.
func newResultWaiter(service *wiring.Service, process string, flags PublishFlags) (*resultWaiter, error) {
	if flags.waitTimeout < 0 {
		return nil, app.UsageErrorf("--wait-timeout=%s is negative", flags.waitTimeout)
	}
	if !flags.wait && flags.waitTimeout == 0 {
		return nil, nil
	}
	jobs, err := manage.JobsOf(service.ForManage())
	if err != nil {
		return nil, &app.ExitError{Code: app.ExitConfig, Err: fmt.Errorf("--wait: %w", err)}
	}
	return &resultWaiter{results: jobs.In(process).NewResults(), timeout: flags.waitTimeout}, nil
}

// wait passes the record of each job to finished, in order. The record of an unknown job is zero.
func (w *resultWaiter) wait(ctx context.Context, jobs []PublishedJob, finished func(tracking.Job) error) error {
	if w.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, w.timeout, fmt.Errorf("not finished after %s; the job was not cancelled", w.timeout))
		defer cancel()
	}
	var failures []error
	for _, published := range jobs {
		job, err := w.results.Wait(ctx, published.ID)
		if errors.Is(err, tracking.ErrFailed) || errors.Is(err, tracking.ErrNotFound) {
			failures = append(failures, errors.New(app.OneLine(err.Error(), math.MaxInt)))
		} else if err != nil {
			return errors.Join(append(failures, err)...)
		}
		if err := finished(job); err != nil {
			return err
		}
	}
	return errors.Join(failures...)
}
