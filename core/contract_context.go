package core

import (
	"context"
	"errors"
)

// ErrStopping is the context.Cause of a handler whose process is shutting down. The job is requeued without using an attempt.
var ErrStopping = errors.New("process is stopping")

// JobFrom returns the running job, or nil outside a handler and for a whole bulk call.
func JobFrom(ctx context.Context) *Job {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	return &t.handlerJob
}

// DeliveredJob returns the engine's own copy of the job that ctx's handler runs, or nil
// outside a handler. Batch checks and events carry the same pointer, so it identifies one
// delivery. It must not be modified.
func DeliveredJob(ctx context.Context) *Job {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	return t.job
}

// DeliveryFrom returns the driver's message of ctx's job, which must not be modified. It returns nil
// outside a handler or middleware, and for a whole bulk call.
func DeliveryFrom(ctx context.Context) *Delivery {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	return t.delivery
}

// HeadersFrom returns the headers that the producer set on the message of ctx's job. It returns nil
// outside a handler or middleware, and for a whole bulk call. The caller must not modify them.
func HeadersFrom(ctx context.Context) []Header {
	t := taskFrom(ctx)
	if t == nil {
		return nil
	}
	if len(t.delivery.Headers) > 0 || t.job.origin == nil {
		return t.delivery.Headers
	}
	// The origin has the headers if they were in the body, or if the job has left its first broker.
	var headers []Header
	for _, field := range t.job.origin.Headers {
		headers = append(headers, Header{Name: field.Name, Value: field.Value})
	}
	return headers
}

// PublisherFrom returns a publisher for the queue of the handler's process, or nil outside a
// handler.
func PublisherFrom(ctx context.Context) *Publisher {
	if c, ok := runContextFrom(ctx); ok {
		return c.run.worker.runner.settings.Publisher
	}
	return nil
}

// Stopping returns a channel that is closed when the engine that runs ctx's handler begins
// its graceful shutdown. From then on the handler may return an error that wraps
// [ErrStopping] to requeue its job without using an attempt. The channel is nil outside a handler.
func Stopping(ctx context.Context) <-chan struct{} {
	if c, ok := runContextFrom(ctx); ok {
		return c.run.worker.runner.draining
	}
	return nil
}
