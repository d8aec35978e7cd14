package consumer

import (
	"context"
	"reflect"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
)

// Definition ties a queue and a job type to the payload type P. Declare it once and use it
// in both the publisher and the worker.
type Definition[P any] struct {
	queue, jobType string
	defaults       []PublishOption
}

// Define returns the definition of a job type. The options apply to each of its jobs, and may include [Retry].
// With a config file, queue is the name of a process. To publish an event, it is the name of a topic; see [WithTopic].
func Define[P any](queue, jobType string, defaults ...PublishOption) Definition[P] {
	return Definition[P]{queue, jobType, definedWith(defaults)}
}

// Queue returns the name of the queue.
func (d Definition[P]) Queue() string { return d.queue }

// Type returns the job type.
func (d Definition[P]) Type() string { return d.jobType }

// With returns a copy of the definition with further options.
//
//go:noinline
func (d Definition[P]) With(options ...PublishOption) Definition[P] {
	return Definition[P]{d.queue, d.jobType, joinOptions(d.defaults, options)}
}

// Publish stores a job, waits for the broker to confirm it and returns its id. After an error the job may be
// stored all the same; see [Client.Publish].
func (d Definition[P]) Publish(ctx context.Context, c *Client, payload P, options ...PublishOption) (id string, err error) {
	return c.Publish(ctx, d.queue, d.jobType, payload, joinOptions(d.defaults, options)...)
}

// Request returns a job for [Client.PublishBatch].
//
//go:noinline
func (d Definition[P]) Request(payload P, options ...PublishOption) Request {
	return Request{d.jobType, payload, joinOptions(d.defaults, options)}
}

// Handle registers the handler with a worker. Call it before [Worker.Run], which logs a warning if the worker does
// not consume the definition's queue. A payload that does not fit P waits for a deploy.
//
// The handler returns nil on success. Any other error, or a panic, retries the job, unless
// the error comes from [Fail], [Discard] or [DeferAfter].
//
// The subscribers of an event each define its type for their own queue. None of them runs a handler that is
// defined for another. Any other handler also runs the jobs of its type that wait in the worker's other queues.
func (d Definition[P]) Handle(w *Worker, handler func(context.Context, P) error, middleware ...Middleware) {
	defineHandler(w, d.queue, d.jobType, (*P)(nil), func(r *core.Registry) error { return d.Register(r, handler, middleware...) })
}

// HandleBulk registers a handler that takes up to options.Size jobs at once, or those that have arrived within
// options.Wait. It returns one result for all jobs, [BulkErrors] or [Split].
func (d Definition[P]) HandleBulk(w *Worker, options BulkOptions, handler func(context.Context, []BulkJob[P]) error, middleware ...Middleware) {
	defineHandler(w, d.queue, d.jobType, (*P)(nil), func(r *core.Registry) error {
		return registerRetry(r, d.jobType, d.defaults, core.HandleBulk(r, d.jobType, options, handler, middleware...))
	})
}

// Register adds the handler to a registry, for programs that already have one.
// Others use [Definition.Handle].
func (d Definition[P]) Register(r *core.Registry, handler func(context.Context, P) error, middleware ...Middleware) error {
	return registerRetry(r, d.jobType, d.defaults, core.Handle(r, d.jobType, handler, middleware...))
}

// The compiler copies generic code into each package that defines a job, so these parts of it are kept apart.
// nilPayload is a nil pointer to the payload type.

func defineHandler(w *Worker, queue, jobType string, nilPayload any, add func(*core.Registry) error) {
	handlers.Of(w).NotePayload(reflect.TypeOf(nilPayload).Elem())
	handlers.Of(w).Define(queue, jobType, add)
}

func registerHandler(w *Worker, nilPayload any, add func(*core.Registry) error) {
	handlers.Of(w).NotePayload(reflect.TypeOf(nilPayload).Elem())
	handlers.Of(w).Register(add)
}

func joinOptions(defaults, options []PublishOption) []PublishOption {
	return slices.Concat(defaults, options)
}
