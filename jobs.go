package consumer

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// WithTracking records jobs in store. Pass it to both clients and workers. It replaces the
// tracking section of a config file, and the default of [NewWorker] and [NewClient], which is on the driver's
// Redis or PostgreSQL or on that of [WithState]. Without any, the job methods of [Client] return [tracking.ErrDisabled].
func WithTracking(store tracking.Store, options tracking.Options) Option {
	return func(s *settings) { s.tracking = &trackingSettings{store, options} }
}

// RemoveOnComplete removes the job's tracking record as soon as the job succeeds.
func RemoveOnComplete() PublishOption { return Meta("removeOnComplete", true) }

// In returns a client whose job ids refer to the jobs of one queue. Use it if several queues have
// the same id, which is otherwise [tracking.ErrAmbiguous] for Wait and for changes. It needs no closing.
func (c *Client) In(queue string) *Client {
	scoped := *c
	scoped.queue = queue
	scoped.owned = false
	return &scoped
}

// Job returns the state, progress, result and attempts of a job, or [tracking.ErrNotFound].
func (c *Client) Job(ctx context.Context, id string) (tracking.Job, error) {
	return onJobs(withoutTx(c), func(j *manage.Jobs) (tracking.Job, error) { return j.Get(ctx, id) })
}

// Jobs returns a page of jobs, newest first by default.
func (c *Client) Jobs(ctx context.Context, query tracking.Query) (tracking.Page, error) {
	return onJobs(withoutTx(c), func(j *manage.Jobs) (tracking.Page, error) { return j.Queries.List(ctx, query) })
}

// Counts returns the number of tracked jobs by state. An empty queue or type matches all. It is needed for
// finished jobs, or those of one type. For the size of a queue, use [Client.Overview].
func (c *Client) Counts(ctx context.Context, queue, jobType string) (map[tracking.State]int64, error) {
	return onJobs(withoutTx(c), func(j *manage.Jobs) (map[tracking.State]int64, error) { return j.Queries.Counts(ctx, queue, jobType) })
}

// Logs returns the log of a job, oldest line first.
func (c *Client) Logs(ctx context.Context, id string) ([]tracking.LogLine, error) {
	return onJobs(withoutTx(c), func(j *manage.Jobs) ([]tracking.LogLine, error) { return j.Logs(ctx, id) })
}

// Subscribe delivers the events of a job, a queue or all jobs until ctx ends. On the client of a
// worker, the channel is also closed when Run returns.
func (c *Client) Subscribe(ctx context.Context, filter tracking.EventFilter) (<-chan tracking.Event, error) {
	return onService(withoutTx(c), func(service *wiring.Service) (<-chan tracking.Event, error) {
		jobs, err := manage.JobsOf(service.ForManage())
		if err != nil {
			return nil, err
		}
		return jobs.In(c.queue).Queries.Subscribe(ctx, filter)
	})
}

// Tracker returns the client's tracker, which has further reads.
func (c *Client) Tracker() (*tracking.Tracker, error) {
	return onJobs(withoutTx(c), func(j *manage.Jobs) (*tracking.Tracker, error) { return &tracking.Tracker{Reader: j.Queries}, nil })
}

// Wait blocks until a job has finished, and decodes its result into result unless that is
// nil. It returns [tracking.ErrFailed] for a dead or discarded job. If the job is lost, and so may have succeeded, the
// error is also [tracking.ErrOutcomeUnknown].
func (c *Client) Wait(ctx context.Context, id string, result any) error {
	job, err := waitOnService(ctx, c, func(ctx context.Context, service *wiring.Service) (tracking.Job, error) {
		jobs, err := manage.JobsOf(service.ForManage())
		if err != nil {
			return tracking.Job{}, err
		}
		return jobs.In(c.queue).Wait(ctx, id)
	})
	if err != nil || result == nil {
		return err
	}
	if job.Reason == jobrecord.ReasonResultNotStored {
		return fmt.Errorf("job %q completed without a stored result: %s", id, job.Error)
	}
	if job.Result == nil {
		return fmt.Errorf("job %q completed without a stored result", id)
	}
	if err := json.Unmarshal(job.Result, result); err != nil {
		return fmt.Errorf("decode the result of job %q: %w", id, err)
	}
	return nil
}

// Cancel discards a waiting or delayed job, or cancels the context of its running handler.
// It returns [tracking.ErrWrongState] if the job has already finished. With [Client.WithTx], it takes effect at the commit.
func (c *Client) Cancel(ctx context.Context, id string) error {
	if tx := joinedTx(c); tx != nil {
		return useService(withoutTx(c), func(service *wiring.Service) error { return service.Inserts.CancelInTx(ctx, *tx, c.queue, id) })
	}
	return useJobs(withoutTx(c), func(j *manage.Jobs) error { return j.Cancel(ctx, id) })
}

// Retry runs a finished job again, or a delayed job now. The job keeps its id, and its checkpoint
// unless it has succeeded. [Client.RetryJobs] can drop that.
func (c *Client) Retry(ctx context.Context, id string) error {
	return useJobs(c, func(j *manage.Jobs) error { return j.Retry(ctx, id) })
}

// SetPriority changes the priority of a waiting or delayed job.
func (c *Client) SetPriority(ctx context.Context, id string, level core.Priority) error {
	return useJobs(c, func(j *manage.Jobs) error { return j.SetPriority(ctx, id, level) })
}

// Reschedule moves a waiting job to an earlier or later time; a past time means now. The job keeps
// its attempts. A running or finished job is [tracking.ErrWrongState], and a time past the job's
// deadline is [tracking.ErrInvalid].
func (c *Client) Reschedule(ctx context.Context, id string, at time.Time) error {
	return useJobs(c, func(j *manage.Jobs) error { return j.Reschedule(ctx, id, at) })
}

// Edit gives a job that blocks its ordering key another payload, and runs it now from its place. The payload must give
// the same key, and does not pass the publish middleware. It needs a queue on Redis or PostgreSQL.
func (c *Client) Edit(ctx context.Context, id string, payload json.RawMessage) error {
	return useJobs(c, func(j *manage.Jobs) error { return j.Edit(ctx, id, payload) })
}

// Remove cancels a job if it is unfinished, and erases its record, log, checkpoint and dead letter. On Redis
// and PostgreSQL it reads the queue to erase a waiting message too, so [Client.Cancel] is much cheaper.
func (c *Client) Remove(ctx context.Context, id string) error {
	return useJobs(c, func(j *manage.Jobs) error { return j.Remove(ctx, id) })
}

func useJobs(c *Client, use func(*manage.Jobs) error) error {
	return useService(c, func(service *wiring.Service) error {
		jobs, err := manage.JobsOf(service.ForManage())
		if err != nil {
			return err
		}
		return use(jobs.In(c.queue))
	})
}

func onJobs[T any](c *Client, use func(*manage.Jobs) (T, error)) (value T, err error) {
	err = useJobs(c, func(j *manage.Jobs) error {
		value, err = use(j)
		return err
	})
	return value, err
}
