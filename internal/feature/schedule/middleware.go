package schedule

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// Interceptor applies a program's publish middleware.
type Interceptor interface {
	Create(context.Context, []host.NewJob, func(context.Context) error) error
	Intercepts() bool
}

// intercept calls store with a run-time schedule as the program's publish middleware leaves it. The
// middleware runs now and not at the ticks, because the catalog holds the payload.
func intercept(ctx context.Context, f *Feature, entry schedule.Schedule, store func(context.Context, schedule.Schedule) error) error {
	if !f.Publishers.Intercepts() {
		return store(ctx, entry)
	}
	return interceptJob(ctx, f.Publishers, entry, func(ctx context.Context, job *core.Job) error { return store(ctx, WithJob(entry, job)) })
}

// Intercepted returns the job of a schedule as the publish middleware leaves it, without what each tick adds.
func Intercepted(ctx context.Context, middleware Interceptor, entry schedule.Schedule) (job *core.Job, err error) {
	err = interceptJob(ctx, middleware, entry, func(_ context.Context, changed *core.Job) error {
		job = changed
		return nil
	})
	return job, err
}

func interceptJob(ctx context.Context, middleware Interceptor, entry schedule.Schedule, store func(context.Context, *core.Job) error) error {
	job, err := entry.Job(time.Now())
	if err != nil {
		return host.Errorf(host.ErrInvalid, "schedule %q is invalid: %w", entry.Name, err)
	}
	job.ID = "" // Each tick has its own.
	job.Meta.Delete("scheduledAt")
	return middleware.Create(ctx, []host.NewJob{{Job: job, Queue: entry.Process}}, func(ctx context.Context) error {
		job.Meta.Delete("schedule")
		return store(ctx, job)
	})
}

// interceptEdit applies the middleware to an edited schedule, unless that still has the stored payload.
func interceptEdit(ctx context.Context, f *Feature, old *record, edited schedule.Schedule) (schedule.Schedule, error) {
	payload, _ := edited.Payload.(json.RawMessage)
	if bytes.Equal(payload, old.Payload) {
		return edited, nil
	}
	err := intercept(ctx, f, edited, func(_ context.Context, changed schedule.Schedule) error {
		edited = changed
		return nil
	})
	return edited, err
}

// WithJob returns entry with the payload, the meta and the attempt limit of job.
func WithJob(entry schedule.Schedule, job *core.Job) schedule.Schedule {
	entry.Payload = job.Payload
	entry.MaxAttempts = job.MaxAttempts
	entry.Meta = map[string]any{}
	for name, value := range rawjson.Members(job.Meta.JSON()) {
		entry.Meta[name] = json.RawMessage(value)
	}
	return entry
}
