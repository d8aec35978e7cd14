package cli

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

// lookupEnv reads the environment that the program was given.
func (p *program) lookupEnv(key string) (string, bool) {
	for _, kv := range slices.Backward(p.process.Env) {
		if k, v, ok := strings.Cut(kv, "="); ok && k == key {
			return v, true
		}
	}
	return "", false
}

// loadConfig reads the config file. Its errors have ExitConfig.
func (p *program) loadConfig() (*config.Config, error) {
	application, err := p.readAppConfig("")
	if err != nil {
		return nil, err
	}
	return p.loadConfigWith(config.Options{Application: application})
}

// loadHosted is loadConfig plus a check that this program has handlers for the configured
// types. Other commands skip the check, because another program may run the processes.
func (p *program) loadHosted(embedded bool) (*config.Config, error) {
	application, err := p.readAppConfig("")
	if err != nil {
		return nil, err
	}
	return p.loadHostedWith(application, embedded)
}

// loadHostedWith is loadHosted for the result of readAppConfig.
func (p *program) loadHostedWith(application []byte, embedded bool) (*config.Config, error) {
	registry := p.opts.Registry
	if registry == nil {
		registry = core.NewRegistry()
	}
	return p.loadConfigWith(config.Options{Embedded: embedded, Registry: registry, Application: application})
}

func (p *program) loadConfigWith(options config.Options) (*config.Config, error) {
	options.LookupEnv, options.Transports, options.Databases = p.lookupEnv, p.transports(), p.opts.Databases
	options.Formats = p.formats()
	cfg, err := p.loadFile(options)
	if err != nil {
		return nil, &exitError{ExitConfig, err}
	}
	return cfg, nil
}

// loadFile loads the config file. Beside an application's config, a file that nobody has named may be missing.
func (p *program) loadFile(options config.Options) (*config.Config, error) {
	path := config.FindPath(p.configPath, p.lookupEnv)
	variable, _ := p.lookupEnv("CONSUMER_CONFIG")
	isOptional := options.Application != nil && p.configPath == "" && variable == ""
	if isOptional && isMissing(path) {
		return config.Parse(path, nil, options)
	}
	return config.Load(path, options)
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// pick returns the named processes, or all enabled ones if names is nil. An unsupported
// setting is an error in these processes and a logged warning in the others.
func (p *program) pick(cfg *config.Config, names []string) ([]*config.Process, error) {
	if names != nil && len(names) == 0 { // --process=$UNSET
		return nil, usageErrorf("--process is empty: %s", host.KnownProcesses(cfg))
	}
	picked, err := host.Pick(cfg, names, p.logger)
	if isConfigError(err) {
		err = &exitError{ExitConfig, err}
	}
	return picked, err
}

// pickOne is pick for commands that take a single --process.
func (p *program) pickOne(cfg *config.Config, name string) (*config.Process, error) {
	if name == "" && p.infersProcess {
		name = onlyEnabled(cfg)
	}
	if name == "" {
		return nil, usageErrorf("--process is missing: %s", host.KnownProcesses(cfg))
	}
	picked, err := p.pick(cfg, []string{name})
	if err != nil {
		return nil, err
	}
	return picked[0], nil
}

// onlyEnabled returns the name of the enabled process, or "" unless there is exactly one.
func onlyEnabled(cfg *config.Config) string {
	enabled := slices.DeleteFunc(slices.Clone(cfg.Processes), func(p *config.Process) bool { return !p.Enabled })
	if len(enabled) != 1 {
		return ""
	}
	return enabled[0].Name
}

func isConfigError(err error) bool {
	_, ok := errors.AsType[config.Errors](err)
	return ok
}

// serviceOptions describes this program to the operations layer.
func (p *program) serviceOptions(role host.Role) host.Options {
	return host.Options{
		Role: role, Transports: p.transports(), Formats: p.formats(), Features: p.features(),
		Registry: p.opts.Registry, Logger: p.logger,
	}
}

// openService loads the config for a command that runs no processes. The caller closes
// the service.
func (p *program) openService() (*host.Service, error) { return p.openServiceAs(host.RoleClient) }

func (p *program) openServiceAs(role host.Role) (*host.Service, error) {
	cfg, err := p.loadConfig()
	if err != nil {
		return nil, err
	}
	p.auditIn(cfg)
	return host.Open(cfg, p.serviceOptions(role))
}

// openProcesses is openService followed by pick.
func (p *program) openProcesses(names []string) (*host.Service, []*config.Process, error) {
	service, err := p.openService()
	if err != nil {
		return nil, nil, err
	}
	picked, err := p.pick(service.Config(), names)
	if err != nil {
		service.Close()
		return nil, nil, err
	}
	return service, picked, nil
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
	service, err := p.openServiceAs(role)
	if err != nil {
		return nil, nil, err
	}
	process, err := p.pickOne(service.Config(), name)
	if err != nil {
		service.Close()
		return nil, nil, err
	}
	return service, process, nil
}
