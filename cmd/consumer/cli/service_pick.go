package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

// pick returns the named processes, or all enabled ones if names is nil. An unsupported
// setting is an error in these processes and a logged warning in the others.
func (p *program) pick(cfg *config.Config, names []string) ([]*config.Process, error) {
	if names != nil && len(names) == 0 {
		return nil, emptyProcessError(cfg)
	}
	picked, err := host.Pick(cfg, names, p.logger)
	if isConfigError(err) {
		err = &exitError{ExitConfig, err}
	}
	return picked, err
}

// pickOne is pick for a command that acts on one process, which the user must name.
func (p *program) pickOne(cfg *config.Config, name string) (*config.Process, error) {
	if name == "" {
		return nil, unnamedProcessError(cfg)
	}
	picked, err := p.pick(cfg, []string{name})
	if err != nil {
		return nil, err
	}
	return picked[0], nil
}

// pickToRead returns the process of --process, or all enabled ones. There is at least one.
func (p *program) pickToRead(cmd *cobra.Command, cfg *config.Config) ([]*config.Process, error) {
	var names []string
	if flag := cmd.Flag("process"); flag.Changed {
		if flag.Value.String() == "" {
			return nil, emptyProcessError(cfg)
		}
		names = []string{flag.Value.String()}
	}
	picked, err := p.pick(cfg, names)
	if err == nil && len(picked) == 0 {
		return nil, usageErrorf("--process is missing, and no process is enabled: %s", host.KnownProcesses(cfg))
	}
	return picked, err
}

// checkProcessNames checks the value of --process for a command that also describes processes that cannot run.
func checkProcessNames(service *host.Service, names []string) error {
	if names != nil && len(names) == 0 {
		return emptyProcessError(service.Config())
	}
	for _, name := range names {
		if _, err := service.Process(name); err != nil {
			return err
		}
	}
	return nil
}

// emptyProcessError refuses --process=$UNSET.
func emptyProcessError(cfg *config.Config) error {
	return usageErrorf("--process is empty: %s", host.KnownProcesses(cfg))
}

func unnamedProcessError(cfg *config.Config) error {
	return usageErrorf("--process is missing, and a command that changes something never chooses one: %s", host.KnownProcesses(cfg))
}

// openProcesses is openService followed by pick.
func (p *program) openProcesses(names []string) (*host.Service, []*config.Process, error) {
	return openAndPick(p, host.RoleClient, func(cfg *config.Config) ([]*config.Process, error) { return p.pick(cfg, names) })
}

// openProcessesInUse is openProcesses whose default also has the disabled processes that a host runs.
func (p *program) openProcessesInUse(ctx context.Context, names []string) (*host.Service, []*config.Process, error) {
	service, picked, err := p.openProcesses(names)
	if err == nil && names == nil {
		picked = ops.ProcessesInUse(ctx, service)
	}
	return service, picked, err
}

// openProcess is openService followed by pickOne.
func (p *program) openProcess(name string) (*host.Service, *config.Process, error) {
	return p.openProcessAs(host.RoleClient, name)
}

func (p *program) openProcessAs(role host.Role, name string) (*host.Service, *config.Process, error) {
	return openAndPick(p, role, func(cfg *config.Config) (*config.Process, error) { return p.pickOne(cfg, name) })
}

// openProcessToRead is openProcessAs for a command that changes nothing. Without --process it takes the
// only enabled process.
func (p *program) openProcessToRead(cmd *cobra.Command, role host.Role) (*host.Service, *config.Process, error) {
	return openAndPick(p, role, func(cfg *config.Config) (*config.Process, error) {
		picked, err := p.pickToRead(cmd, cfg)
		if err != nil {
			return nil, err
		}
		if len(picked) > 1 {
			return nil, usageErrorf("--process is missing, and several are enabled: %s", host.KnownProcesses(cfg))
		}
		return picked[0], nil
	})
}

// openAndPick opens the service, and closes it again if pick fails.
func openAndPick[T any](p *program, role host.Role, pick func(*config.Config) (T, error)) (*host.Service, T, error) {
	var none T
	service, err := p.openServiceAs(role)
	if err != nil {
		return nil, none, err
	}
	picked, err := pick(service.Config())
	if err != nil {
		service.Close()
		return nil, none, err
	}
	return service, picked, nil
}
