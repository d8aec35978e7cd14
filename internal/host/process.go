package host

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/config"
)

// Process finds a process by name. The error wraps ErrUnknownProcess.
func (s *Settings) Process(name string) (*config.Process, error) {
	cfg := s.Config()
	if process := cfg.Process(name); process != nil {
		return process, nil
	}
	if s.newUndeclared != nil && name != "" && cfg.Topic(name) == nil {
		process, ok := s.undeclared.Load(name)
		if !ok {
			process, _ = s.undeclared.LoadOrStore(name, s.newUndeclared(name))
		}
		return process.(*config.Process), nil
	}
	return nil, unknownProcess(cfg, name)
}

// KnownProcesses returns those of the config, and the undeclared ones that the program has used.
func (s *Settings) KnownProcesses() []*config.Process {
	known := slices.Clone(s.Config().Processes)
	for _, process := range s.undeclared.Range {
		known = append(known, process.(*config.Process))
	}
	return known
}

// Pick returns the named processes, or all enabled ones if names is nil. An unsupported
// setting is a config.Errors in these processes, and a logged warning in the others.
func Pick(cfg *config.Config, names []string, logger *slog.Logger) ([]*config.Process, error) {
	var picked []*config.Process
	for _, name := range names {
		process := cfg.Process(name)
		if process == nil {
			return nil, unknownProcess(cfg, name)
		}
		if !slices.Contains(picked, process) {
			picked = append(picked, process)
		}
	}
	if names == nil {
		for _, process := range cfg.Processes {
			if process.Enabled {
				picked = append(picked, process)
			}
		}
	}
	errs, warnings := cfg.Select(names)
	for _, w := range warnings {
		logger.Warn("config.warning", "fault", w.Error())
	}
	if len(errs) > 0 {
		return nil, errs
	}
	return picked, nil
}

func unknownProcess(cfg *config.Config, name string) error {
	if topic := cfg.Topic(name); topic != nil {
		return Errorf(ErrUnknownProcess, "%s is a topic, which has no queue and no handler: name one of its subscribers; %s", name, KnownProcesses(cfg))
	}
	hint := ""
	if near, ok := nearest.Of(name, names(cfg.Destinations())); ok {
		hint = fmt.Sprintf(" (did you mean %s?)", near)
	}
	return Errorf(ErrUnknownProcess, "no process is named %q%s: %s", name, hint, KnownProcesses(cfg))
}
