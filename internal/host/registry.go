package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes/builtin"
)

// registry combines the program's Go handlers with those of cfg, which register adds.
func (s *Service) registry(cfg *config.Config, register func(*core.Registry, *config.Config, config.Handler) error) (*core.Registry, error) {
	registry := core.NewRegistry()
	if s.opts.Registry != nil {
		registry = s.opts.Registry.Clone()
	}
	for _, entry := range cfg.Handlers {
		if err := register(registry, cfg, entry); err != nil {
			return nil, core.Setupf("%s: handlers: %s", cfg.Path, err)
		}
	}
	return registry, nil
}

// register adds one of the config's handlers to r, and its resident workers to pools.
func (h *Host) register(r *core.Registry, cfg *config.Config, entry config.Handler, pools workerPools) error {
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
		pool, err := h.poolFor(entry)
		if err != nil {
			return err
		}
		pools[entry.Pattern] = pool
		if entry.WorkerBulk != nil {
			return r.HandleBulkPool(entry.Pattern, *entry.WorkerBulk, pool)
		}
		return r.HandlePool(entry.Pattern, pool)
	}
	return r.Handle(entry.Pattern, builtin.Log(h.service.Logger()))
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
	n := 0
	for _, process := range cfg.Processes {
		n += max(process.Replicas, 1) * process.Concurrency
	}
	return n
}

// FindHandler returns the config's handler for a pattern. ok is false for a Go handler.
func FindHandler(cfg *config.Config, pattern string) (entry config.Handler, ok bool) {
	if i := slices.IndexFunc(cfg.Handlers, func(h config.Handler) bool { return h.Pattern == pattern }); i >= 0 {
		return cfg.Handlers[i], true
	}
	return config.Handler{Pattern: pattern}, false
}

// Patterns returns a registry for looking up types. Its config handlers cannot run.
func (s *Service) Patterns() (*core.Registry, error) {
	return s.registry(s.Config(), func(r *core.Registry, _ *config.Config, entry config.Handler) error {
		return r.Handle(entry.Pattern, func(context.Context, *core.Job) error { return errors.ErrUnsupported })
	})
}
