package app

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Pick returns the named processes, or all enabled ones if names is nil. An unsupported
// setting is an error in these processes and a logged warning in the others.
func (p *Program) Pick(cfg *config.Config, names []string) ([]*config.Process, error) {
	if names != nil && len(names) == 0 {
		return nil, emptyProcessError(cfg)
	}
	if p.changesQueues {
		// The command is refused before it begins, because a purge goes on without the features that fail.
		for _, name := range names {
			if err := p.View.CheckChange(name); err != nil {
				return nil, err
			}
		}
	}
	picked, err := host.Pick(cfg, names, p.Logger)
	if IsConfigError(err) {
		err = &ExitError{ExitConfig, err}
	}
	return picked, err
}

// PickOne is Pick for a command that acts on one process, which the user must name.
func (p *Program) PickOne(cfg *config.Config, name string) (*config.Process, error) {
	if name == "" {
		return nil, UnnamedProcessError(cfg)
	}
	picked, err := p.Pick(cfg, []string{name})
	if err != nil {
		return nil, err
	}
	return picked[0], nil
}

// PickToRead returns the process of --process, or all enabled ones. There is at least one.
func (p *Program) PickToRead(cmd *cobra.Command, cfg *config.Config) ([]*config.Process, error) {
	var names []string
	if flag := cmd.Flag("process"); flag.Changed {
		if flag.Value.String() == "" {
			return nil, emptyProcessError(cfg)
		}
		names = []string{flag.Value.String()}
	}
	picked, err := p.Pick(cfg, names)
	if err == nil && len(picked) == 0 {
		return nil, UsageErrorf("--process is missing, and no process is enabled: %s", host.KnownProcesses(cfg))
	}
	return picked, err
}

// CheckProcessNames checks the value of --process for a command that also describes processes that cannot run.
func CheckProcessNames(settings *host.Settings, names []string) error {
	if names != nil && len(names) == 0 {
		return emptyProcessError(settings.Config())
	}
	for _, name := range names {
		if _, err := settings.Process(name); err != nil {
			return err
		}
	}
	return nil
}

// emptyProcessError refuses --process=$UNSET.
func emptyProcessError(cfg *config.Config) error {
	return UsageErrorf("--process is empty: %s", host.KnownProcesses(cfg))
}

// UnnamedProcessError is the usage error of a command that lacks --process.
func UnnamedProcessError(cfg *config.Config) error {
	return UsageErrorf("--process is missing, and a command that changes something never chooses one: %s", host.KnownProcesses(cfg))
}

// OpenProcesses is OpenService followed by Pick.
func (p *Program) OpenProcesses(names []string) (*wiring.Service, []*config.Process, error) {
	return OpenAndPick(p, host.RoleClient, func(cfg *config.Config) ([]*config.Process, error) { return p.Pick(cfg, names) })
}

// OpenProcessesAndTopics is OpenProcesses for a command that also acts on the topics at a broker. It returns the named
// ones, or all if names is nil. A named topic of copies stands for its processes.
func OpenProcessesAndTopics(p *Program, names []string) (_ *wiring.Service, picked, topics []*config.Process, _ error) {
	service, picked, err := OpenAndPick(p, host.RoleClient, func(cfg *config.Config) ([]*config.Process, error) {
		topics = slicex.Filter(cfg.BrokerTopics(), func(topic *config.Process) bool { return names == nil || slices.Contains(names, topic.Name) })
		if len(names) == 0 {
			return p.Pick(cfg, names)
		}
		var processes []string
		for _, name := range names {
			if topic := cfg.Topic(name); topic == nil {
				processes = append(processes, name)
			} else if !topic.Topic.IsAtBroker {
				processes = append(processes, topic.Topic.Processes...)
			}
		}
		if processes == nil {
			return nil, nil
		}
		return p.Pick(cfg, processes)
	})
	return service, picked, topics, err
}

// OpenProcessesInUse is OpenProcesses whose default also has the disabled processes that a host runs.
func (p *Program) OpenProcessesInUse(ctx context.Context, names []string) (*wiring.Service, []*config.Process, error) {
	service, picked, err := p.OpenProcesses(names)
	if err == nil && names == nil {
		picked = ops.ProcessesInUse(ctx, service.Config(), service.Fleet)
	}
	return service, picked, err
}

// OpenProcess is OpenService followed by PickOne.
func (p *Program) OpenProcess(name string) (*wiring.Service, *config.Process, error) {
	return OpenAndPick(p, host.RoleClient, func(cfg *config.Config) (*config.Process, error) { return p.PickOne(cfg, name) })
}

// OpenProcessToRead is OpenProcess for a command that changes nothing. Without --process it takes the
// only enabled process.
func (p *Program) OpenProcessToRead(cmd *cobra.Command, role host.Role) (*wiring.Service, *config.Process, error) {
	return OpenAndPick(p, role, func(cfg *config.Config) (*config.Process, error) {
		picked, err := p.PickToRead(cmd, cfg)
		if err != nil {
			return nil, err
		}
		if len(picked) > 1 {
			return nil, UsageErrorf("--process is missing, and several are enabled: %s", host.KnownProcesses(cfg))
		}
		return picked[0], nil
	})
}

// OpenAndPick opens the service, and calls pick with its config.
func OpenAndPick[T any](p *Program, role host.Role, pick func(*config.Config) (T, error)) (*wiring.Service, T, error) {
	var none T
	service, err := p.OpenServiceAs(role)
	if err != nil {
		return nil, none, err
	}
	picked, err := pick(service.Config())
	return service, picked, err
}
