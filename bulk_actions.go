package consumer

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// RetryJobs is [Client.Retry] for the selected jobs. A selection without ids or a state takes only dead and retrying jobs.
//
// Like the other bulk actions, it works in batches and counts the jobs that refuse it in the report.
// If ctx ends, it finishes the current batch and returns the context's error. To act on no more jobs
// than a user has confirmed, pass the count of a dry run as the limit.
func (c *Client) RetryJobs(ctx context.Context, jobs tracking.Selection, options tracking.ActionOptions) (tracking.ActionReport, error) {
	return applyToJobs(ctx, c, manage.ActionRetry, jobs, options)
}

// CancelJobs is [Client.Cancel] for the selected jobs that are unfinished. See [Client.RetryJobs].
func (c *Client) CancelJobs(ctx context.Context, jobs tracking.Selection, options tracking.ActionOptions) (tracking.ActionReport, error) {
	return applyToJobs(ctx, c, manage.ActionCancel, jobs, options)
}

// RemoveJobs is [Client.Remove] for the selected jobs. See [Client.RetryJobs].
func (c *Client) RemoveJobs(ctx context.Context, jobs tracking.Selection, options tracking.ActionOptions) (tracking.ActionReport, error) {
	return applyToJobs(ctx, c, manage.ActionRemove, jobs, options)
}

// EmptyQueue deletes the ready and delayed jobs of a queue, with or without tracking. Running jobs
// and dead letters stay. On Kafka it returns [tracking.ErrWrongState] while the queue has workers.
func (c *Client) EmptyQueue(ctx context.Context, queue string, options tracking.ActionOptions) (tracking.ActionReport, error) {
	return onService(c, func(service *wiring.Service) (tracking.ActionReport, error) {
		return manage.Empty(ctx, service.ForManage(), queue, options)
	})
}

func applyToJobs(ctx context.Context, c *Client, action manage.Action, s tracking.Selection, options tracking.ActionOptions) (tracking.ActionReport, error) {
	// The queue of In would make an empty selection valid, so this check comes first.
	if _, err := track.QueryOf(s); err != nil {
		return tracking.ActionReport{}, err
	}
	if s.Process == "" {
		s.Process = c.queue
	} else if c.queue != "" && c.queue != s.Process {
		return tracking.ActionReport{}, fmt.Errorf("%w: the selection is in %s, but the client is in %s", tracking.ErrInvalid, s.Process, c.queue)
	}
	return onJobs(c, func(j *manage.Jobs) (tracking.ActionReport, error) { return j.Apply(ctx, action, s, options) })
}
