package host

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/config"
)

// ForegroundHandler returns a process's handler for a job type, for a single call outside an
// engine. It has its middleware, but no time limit and no stages. A command, if there is one,
// replaces that of the config.
func (r *Runner) ForegroundHandler(process *config.Process, jobType string, command []string, terminal builtin.Terminal) (core.Handler, error) {
	registry, err := r.registry(r.Config(), process.Name, func(registry *core.Registry, entry config.Handler) error {
		return r.registerForeground(registry, entry, command, terminal)
	})
	if err != nil {
		return nil, err
	}
	view, err := registry.View(process.Types)
	if err != nil {
		return nil, err
	}
	handler, pattern := view.Lookup(jobType)
	if handler == nil {
		return nil, Errorf(ErrInvalid, "process %s has no handler for job type %q", process.Name, jobType)
	}
	entry, _ := FindHandler(r.Config(), process.Name, pattern)
	if len(command) > 0 && entry.Worker == nil && entry.Exec == nil {
		return nil, Errorf(ErrInvalid, "the handler for %q is not a worker or exec handler, so it has no command to replace", pattern)
	}
	if len(command) == 0 && entry.Worker != nil && len(entry.Worker.Command) == 0 {
		return nil, Errorf(ErrInvalid, "the handler for %q runs inside its application: name a worker's command after --", pattern)
	}
	policy, err := RetryPolicy(process)
	if err == nil {
		err = policy.RetryAsRegistered(view)
	}
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, job *core.Job) error {
		job.MaxAttempts = cmp.Or(job.MaxAttempts, policy.MaxAttempts(job.Type))
		return runRecovered(r.handlerContext(ctx), func(ctx context.Context) error { return handler(ctx, job) })
	}, nil
}

func (r *Runner) registerForeground(registry *core.Registry, entry config.Handler, command []string, terminal builtin.Terminal) error {
	if len(command) == 0 {
		_, command = HandlerKind(entry)
	}
	switch {
	case entry.HTTP != nil:
		endpoint, err := httpConfig(entry.HTTP, 1)
		if err != nil {
			return err
		}
		endpoint.Timeout = 0
		return registerHTTP(registry, entry, endpoint)
	case entry.Exec != nil:
		return registry.Handle(entry.Pattern, terminal.Exec(command...))
	case entry.Worker != nil:
		return registry.Handle(entry.Pattern, terminal.Worker(command...))
	}
	return registry.Handle(entry.Pattern, builtin.Log(r.Logger()))
}
