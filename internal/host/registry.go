package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/config"
)

// registry combines the program's Go handlers with those that cfg has for a process, which register adds.
// The empty name stands for the processes that have no handlers of their own.
func (r *Runner) registry(cfg *config.Config, process string, register func(*core.Registry, config.Handler) error) (*core.Registry, error) {
	registry, err := r.goHandlers(cfg, cfg.Process(process))
	if err != nil {
		return nil, err
	}
	for _, entry := range cfg.HandlersOf(process) {
		if err := register(registry, entry); err != nil {
			return nil, core.Setupf("%s: handlers: %s", cfg.Path, err)
		}
	}
	return registry, nil
}

// goHandlers returns a new registry with the Go handlers of a process, which may be nil.
func (r *Runner) goHandlers(cfg *config.Config, process *config.Process) (*core.Registry, error) {
	switch {
	case process != nil && r.hooks.RegistryOf != nil:
		return r.hooks.RegistryOf(cfg, process, r.queues.findSubscribers(cfg, process))
	case r.goRegistry != nil:
		return r.goRegistry.Clone(), nil
	}
	return core.NewRegistry(), nil
}

// checkHandlers refuses a process whose jobs could never run. patterns are those of its handlers, and shared has those of the program.
func (r *Runner) checkHandlers(cfg *config.Config, process *config.Process, patterns []string, shared *core.Registry) error {
	topics := cfg.TopicsOf(process.Name)
	for _, topic := range topics {
		if err := r.queues.checkApart(cfg, topic); err != nil {
			return err
		}
	}
	isWanted := func(pattern string) bool {
		return !slices.ContainsFunc(process.IgnoreTypes, func(ignored string) bool { return glob.Match(ignored, pattern) })
	}
	isSubscriber := len(topics) > 0 || len(r.queues.findSubscribers(cfg, process)) > 0
	all, _ := shared.View(nil) // Only a filter can fail.
	switch {
	case slices.ContainsFunc(patterns, isWanted):
		return nil
	case len(patterns) > 0:
		return core.SetupKeyf("ignore_types", "process %s: ignore_types covers all its handlers, so it would discard every job: name only the unwanted types", process.Name)
	case isSubscriber && len(all.Types()) > 0: // It must not keep the other subscribers from running.
		r.Logger().Warn("handler.missing", "process", process.Name, "detail", "this subscriber has no handler of its own, so its events wait for a deploy")
		return nil
	}
	return core.Setupf("process %s has no handlers, so it would dead-letter every job: "+
		"add a handlers section to the config, or register a handler in Go", process.Name)
}

// RetryRules returns the retry policies of a process's job types: those of its config, and then those of its
// Go handlers that the config leaves in force.
func (r *Runner) RetryRules(process *config.Process) ([]core.RetryRule, error) {
	registry, err := r.goHandlers(r.Config(), process)
	if err != nil {
		return nil, err
	}
	view, _ := registry.View(nil) // Only a filter can fail.
	rules := slices.Clone(process.RetryTypes)
	for _, own := range view.RetryRules(process.Retry) {
		isReplaced := slices.ContainsFunc(process.RetryTypes, func(rule core.RetryRule) bool { return glob.Match(rule.Pattern, own.Pattern) })
		isRun := len(process.Types) == 0 || slices.ContainsFunc(process.Types, func(filter string) bool { return glob.Overlap(filter, own.Pattern) })
		if isRun && !isReplaced {
			rules = append(rules, own)
		}
	}
	return rules, nil
}

// needsOwnRegistry reports whether a process has other handlers than the rest, or a place in their order.
func needsOwnRegistry(cfg *config.Config, process string) bool {
	return slices.ContainsFunc(cfg.Handlers, func(h config.Handler) bool {
		return h.Process == process || slices.Contains(h.WorkerOrder, process)
	})
}

// registryOf returns the runnable handlers of a process, and adds their resident workers to pools.
func (h *Host) registryOf(cfg *config.Config, process string, pools workerPools) (*core.Registry, error) {
	return h.runner.registry(cfg, process, func(r *core.Registry, entry config.Handler) error {
		kind, _ := HandlerKind(entry)
		if kind != "log" {
			r.MarkExternal(entry.Pattern)
		}
		return h.addHandler(r, cfg, process, entry, pools)
	})
}

func (h *Host) register(r *core.Registry, cfg *config.Config, process string, entry config.Handler, pools workerPools) error {
	switch {
	case entry.HTTP != nil:
		endpoint, err := httpConfig(entry.HTTP, slots(cfg))
		if err != nil {
			return err
		}
		return registerHTTP(r, entry, endpoint)
	case entry.Exec != nil:
		return r.Handle(entry.Pattern, h.commands.Exec(entry.Exec.Command...))
	case entry.Worker != nil:
		pool, err := h.poolFor(entry, pools)
		if err != nil {
			return err
		}
		workers := workersOf(pool)
		if entry.WorkerBulk != nil {
			return r.HandleBulkPool(entry.Pattern, *entry.WorkerBulk, workers)
		}
		position := slices.Index(entry.WorkerOrder, process)
		if position >= 0 {
			return r.HandlePool(entry.Pattern, workers.WithPrecedence(len(entry.WorkerOrder)-position))
		}
		return r.HandlePool(entry.Pattern, workers)
	}
	return r.Handle(entry.Pattern, builtin.Log(h.runner.Logger().With("process", process)))
}

func registerHTTP(r *core.Registry, entry config.Handler, endpoint builtin.HTTPConfig) error {
	if entry.HTTP.Bulk != nil {
		return core.HandleBulk(r, entry.Pattern, *entry.HTTP.Bulk, builtin.HTTPBulk(endpoint))
	}
	return r.Handle(entry.Pattern, builtin.HTTP(endpoint))
}

func httpConfig(h *config.HTTPHandler, connections int) (builtin.HTTPConfig, error) {
	if h.TLSError != "" {
		return builtin.HTTPConfig{}, errors.New(h.TLSError)
	}
	tlsConfig, err := h.TLS.Config(time.Now())
	if err != nil {
		return builtin.HTTPConfig{}, fmt.Errorf("tls %w", err)
	}
	return builtin.HTTPConfig{
		URL: h.URL, Timeout: h.Timeout, Connections: connections, Result: h.Result, Header: &h.Header, TLS: tlsConfig,
	}, nil
}

// HandlerKind names the kind of a config handler and returns its command, if it has one.
func HandlerKind(entry config.Handler) (kind string, command []string) {
	switch {
	case entry.HTTP != nil:
		return "http", nil
	case entry.Exec != nil:
		return "exec", entry.Exec.Command
	case entry.Worker != nil:
		return "worker", entry.Worker.Command
	}
	return "log", nil
}

// slots is how many jobs can run at once when every process is hosted.
func slots(cfg *config.Config) int {
	return slicex.Sum(cfg.Processes, func(p *config.Process) int { return max(p.Replicas, 1) * p.Concurrency })
}

// FindHandler returns the config's handler for a pattern of a process. ok is false for a Go handler.
func FindHandler(cfg *config.Config, process, pattern string) (entry config.Handler, ok bool) {
	for _, entry := range cfg.HandlersOf(process) {
		if entry.Pattern == pattern {
			return entry, true
		}
	}
	return config.Handler{Pattern: pattern}, false
}

// Patterns returns a registry for looking up the types of a process. Its config handlers cannot run.
func (r *Runner) Patterns(process string) (*core.Registry, error) {
	return r.registry(r.Config(), process, func(registry *core.Registry, entry config.Handler) error {
		return registry.Handle(entry.Pattern, func(context.Context, *core.Job) error { return errors.ErrUnsupported })
	})
}
