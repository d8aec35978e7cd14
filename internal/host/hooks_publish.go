package host

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
)

// NewJob is a job that the program has created, and that nothing has stored yet.
type NewJob struct {
	// Middleware may replace the job's Payload and change its Meta.
	*core.Job
	Queue string // With a config file, it is the name of the process.
}

// PublishFunc stores new jobs.
type PublishFunc func(ctx context.Context, jobs []NewJob) error

// PublishMiddleware wraps the storing of new jobs.
type PublishMiddleware func(next PublishFunc) PublishFunc

var errNextMisused = Errorf(ErrInvalid, "publish middleware must return an error, or call next once with the jobs that it was given")

// UseForPublishing adds middleware. It panics if a job has already gone past it.
func (h *Hooks) UseForPublishing(middleware ...PublishMiddleware) {
	if h.hasCreated.Load() {
		panic("consumer: call Client.Use before the first job is published")
	}
	h.middleware = append(h.middleware, middleware...)
}

// Intercepts reports whether new jobs must go through Create. No middleware can be added afterwards.
func (p *Publishers) Intercepts() bool {
	hooks := p.hooks
	if !hooks.hasCreated.Load() {
		hooks.hasCreated.Store(true)
	}
	return len(hooks.middleware) > 0
}

// Create lets the middleware change jobs in place, and calls store inside it. Once store has returned,
// its result counts, so that middleware can neither hide a lost job nor deny a stored one.
func (p *Publishers) Create(ctx context.Context, jobs []NewJob, store func(context.Context) error) error {
	if len(jobs) == 0 {
		return store(ctx)
	}
	originals := make([]core.Job, len(jobs))
	for i, job := range jobs {
		originals[i] = *job.Job
		job.Payload = bytes.Clone(job.Payload) // The bytes may be the caller's, or those of every tick.
	}
	hasResult := false
	var result error
	publish := func(ctx context.Context, passed []NewJob) error {
		if hasResult || !slices.Equal(passed, jobs) {
			return errNextMisused
		}
		result = p.checkChanges(originals, jobs)
		if result == nil {
			result = store(ctx)
		}
		hasResult = true
		return result
	}
	err := p.runMiddleware(ctx, slices.Clone(jobs), publish)
	if hasResult {
		return result
	}
	return cmp.Or(err, errNextMisused)
}

// runMiddleware turns a panic into an error, because ticks and REST batches have no caller that could recover.
func (p *Publishers) runMiddleware(ctx context.Context, jobs []NewJob, publish PublishFunc) (err error) {
	panicked := runRecovered(ctx, func(ctx context.Context) error {
		for _, wrap := range slices.Backward(p.hooks.middleware) {
			publish = wrap(publish)
		}
		err = publish(ctx, jobs)
		return nil
	})
	if panicked != nil {
		p.Logger().Error("publish.panicked", "error", Masked(panicked))
		return errors.New("publish middleware panicked: see publish.panicked in the log")
	}
	return err
}

func (p *Publishers) checkChanges(originals []core.Job, jobs []NewJob) error {
	for i, job := range jobs {
		process, err := p.Destination(job.Queue)
		if err != nil {
			return err
		}
		receivers, err := p.CopiesOf(process)
		for _, receiver := range append(receivers, process) {
			err = cmp.Or(err, checkChange(receiver, &originals[i], job.Job))
		}
		if err != nil {
			return Errorf(ErrInvalid, "publish middleware: %w", err)
		}
	}
	return nil
}

func checkChange(process *config.Process, before, after *core.Job) error {
	if after.ID != before.ID || after.Type != before.Type || after.MaxAttempts != before.MaxAttempts {
		return errors.New("only the payload and the meta of a job may change")
	}
	err := CheckPriority(process, after)
	if err != nil && CheckPriority(process, before) == nil {
		return err
	}
	if bytes.Equal(before.Payload, after.Payload) {
		return nil
	}
	checked, err := core.NewJob(after.Type, after.Payload)
	if err != nil {
		return err
	}
	after.Payload = checked.Payload
	// Workers read keys from the stored payload. A job that has lost its key would silently run out of order.
	unwrapped := *after
	unwrapped.Payload = before.Payload
	for _, by := range []string{process.OrderBy, process.FairBy, process.RateLimit.By, process.ConcurrencyLimit.By, process.CircuitBreaker.By} {
		key := unwrapped.KeyBy(by)
		if key != "" && key != after.KeyBy(by) {
			return fmt.Errorf("the new payload changes %s, by which %s groups its jobs: keep that member, or take the key from meta", by, process.Name)
		}
	}
	return nil
}

// CreateBatch is Create for the jobs of one process, with the result of a core.PublishFunc. The middleware
// gets copies, so a caller that sends its jobs again does not have them wrapped twice.
func (p *Publishers) CreateBatch(ctx context.Context, process string, jobs []core.Outgoing, publish core.PublishFunc) []error {
	if !p.Intercepts() {
		return publish(ctx, jobs)
	}
	copies := slices.Clone(jobs)
	created := make([]NewJob, len(jobs))
	for i, out := range jobs {
		copies[i].Job = new(*out.Job)
		created[i] = NewJob{Job: copies[i].Job, Queue: process}
	}
	var errs []error
	err := p.Create(ctx, created, func(ctx context.Context) error {
		errs = publish(ctx, copies)
		return errors.Join(errs...)
	})
	if err != nil && errs == nil {
		return slices.Repeat([]error{err}, len(jobs))
	}
	return errs
}

// interceptor applies the middleware to a core.Publisher.
func (p *Publishers) interceptor(process string) func(next core.PublishFunc) core.PublishFunc {
	return func(next core.PublishFunc) core.PublishFunc {
		return func(ctx context.Context, jobs []core.Outgoing) []error {
			return p.CreateBatch(ctx, process, jobs, next)
		}
	}
}
