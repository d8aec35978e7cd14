package ops

import (
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes/builtin"
)

// registry combines the program's Go handlers with those of cfg, which build creates.
func (s *Service) registry(cfg *config.Config, build func(*config.Config, config.Handler) (core.Handler, error)) (*core.Registry, error) {
	registry := core.NewRegistry()
	if s.opts.Registry != nil {
		registry = s.opts.Registry.Clone()
	}
	for _, entry := range cfg.Handlers {
		handler, err := build(cfg, entry)
		if err == nil {
			err = registry.Handle(entry.Pattern, handler)
		}
		if err != nil {
			return nil, core.Setupf("%s: handlers: %s", cfg.Path, err)
		}
	}
	return registry, nil
}

// handler creates one of the config's handlers.
func (h *Host) handler(cfg *config.Config, entry config.Handler) (core.Handler, error) {
	switch {
	case entry.HTTP != nil:
		return builtin.HTTP(builtin.HTTPConfig{URL: entry.HTTP.URL, Timeout: entry.HTTP.Timeout, Connections: slots(cfg)}), nil
	case entry.Exec != nil:
		return h.commands.Exec(entry.Exec.Command...), nil
	}
	return builtin.Log(h.service.Logger()), nil
}

// handlerKind names the kind of a config handler and returns its command, if it has one.
func handlerKind(entry config.Handler) (kind string, command []string) {
	switch {
	case entry.HTTP != nil:
		return "http", nil
	case entry.Exec != nil:
		return "exec", entry.Exec.Command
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

// findHandler returns the config's handler for a pattern. ok is false for a Go handler.
func findHandler(cfg *config.Config, pattern string) (entry config.Handler, ok bool) {
	if i := slices.IndexFunc(cfg.Handlers, func(h config.Handler) bool { return h.Pattern == pattern }); i >= 0 {
		return cfg.Handlers[i], true
	}
	return config.Handler{Pattern: pattern}, false
}
