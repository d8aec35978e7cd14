package core

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Extension attaches an optional feature, such as tracking or tracing, to one
// process. Every field may be nil. Of several extensions, the first is outermost.
type Extension struct {
	Stage      *Stage     // takes part in admission and completion
	Middleware Middleware // wraps every handler, outside the registry's middleware
	Listener   Listener   // receives the engine's events
	// Publish wraps every publish to the process's queue. The jobs it receives are valid and have
	// their ids. It may change their meta, and may pass only some of them to next.
	Publish func(next PublishFunc) PublishFunc
	// Check decides which jobs of a fetched batch run. It returns nil to run them all, or one error per job: nil runs
	// the job, jobrun.ErrCancelled discards it, and any other error is treated as if the handler had returned it.
	// Fetching waits for it, so it must limit its own run time. It must not modify the jobs. If it panics, the jobs run.
	Check func(ctx context.Context, jobs []*Job) []error
	// Context adds values for all handlers, including bulk handlers. It is called once.
	Context func(context.Context) context.Context
	// Stopping is called once, when the engine stops fetching for good. It must not block.
	Stopping func()
	// Report is told of each final failure before the stages are. It must not block, and must call done once, within a
	// limited time. Until then the job stays unsettled, and a shutdown waits. The first extension that has one counts.
	Report func(failure FinalFailure, done func())
	// Checkpoints keeps checkpoints through a crash. The first extension that has a store counts.
	Checkpoints CheckpointStore
	// Witness keeps lost connections from counting as crashes. The first extension that has one counts.
	Witness jobrun.CrashWitness
	// Subscriber supplies Binding.Subscriber for each new subscription.
	Subscriber func() Subscriber
	// HandledElsewhere reports whether another host of the process handles a type that this one does not. Such a job is
	// deferred. While it cannot tell, it returns the error of jobresult.Postpone.
	// isFinal means that the job ends if the answer is no, which is then worth a wait.
	// It is called concurrently, and must limit its own run time.
	HandledElsewhere func(jobType string, isFinal bool) (bool, error)
}

// PublishFunc publishes jobs. It returns nil when all are confirmed, and otherwise
// one error (or nil) per job.
type PublishFunc func(ctx context.Context, jobs []Outgoing) []error

func (cfg *EngineConfig) announceStopping() {
	for _, x := range cfg.Extensions {
		if x.Stopping != nil {
			x.Stopping()
		}
	}
}

// applyExtensions adds the extensions' middleware and listeners to cfg.
func (cfg *EngineConfig) applyExtensions() {
	var middleware []Middleware
	for _, x := range cfg.Extensions {
		if x.Middleware != nil {
			middleware = append(middleware, x.Middleware)
		}
		if x.Listener != nil {
			cfg.Listeners = append(slices.Clip(cfg.Listeners), x.Listener)
		}
	}
	middleware = append(middleware, keepYield)
	view := *cfg.Handlers
	view.handlers = view.handlers.Map(func(h any) any { return chain(h.(Handler), middleware) })
	cfg.Handlers = &view
}
