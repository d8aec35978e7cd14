package app

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

// LookupEnv reads the environment that the program was given.
func (p Process) LookupEnv(key string) (string, bool) {
	for _, kv := range slices.Backward(p.Env) {
		if k, v, ok := strings.Cut(kv, "="); ok && k == key {
			return v, true
		}
	}
	return "", false
}

// LoadConfig reads the config file, or returns the config of --url. Its errors have ExitConfig.
func (p *Program) LoadConfig() (*config.Config, error) {
	if p.View != nil {
		return p.View.Config, nil
	}
	application, err := p.ReadAppConfig("")
	if err != nil {
		return nil, err
	}
	return p.loadConfigWith(config.Options{Application: application})
}

// LoadHosted is LoadConfig plus a check that this program has handlers for the configured
// types. Other commands skip the check, because another program may run the processes.
func (p *Program) LoadHosted(embedded bool) (*config.Config, error) {
	application, err := p.ReadAppConfig("")
	if err != nil {
		return nil, err
	}
	return p.LoadHostedWith(application, embedded)
}

// LoadHostedWith is LoadHosted for the result of ReadAppConfig.
func (p *Program) LoadHostedWith(application []byte, embedded bool) (*config.Config, error) {
	registry := p.Opts.Registry
	if registry == nil {
		registry = core.NewRegistry()
	}
	return p.loadConfigWith(config.Options{Embedded: embedded, Registry: registry, Application: application})
}

func (p *Program) loadConfigWith(options config.Options) (*config.Config, error) {
	options.LookupEnv = p.Process.LookupEnv
	options.Transports = p.Transports()
	options.Databases = p.Opts.Databases
	options.Formats = p.Formats()
	cfg, err := p.loadFile(options)
	if err != nil {
		return nil, &ExitError{ExitConfig, err}
	}
	return cfg, nil
}

// loadFile loads the config file. Beside an application's config, a file that nobody has named may be missing,
// or may belong to another host.
func (p *Program) loadFile(options config.Options) (*config.Config, error) {
	path := config.FindPath(p.ConfigPath, p.Process.LookupEnv)
	variable, _ := p.Process.LookupEnv("CONSUMER_CONFIG")
	isOptional := options.Application != nil && p.ConfigPath == "" && variable == ""
	if isOptional && IsMissing(path) {
		return config.Parse(path, nil, options)
	}
	if isOptional && config.IsForAnotherHost(path, options) {
		// Shell completion has no logger.
		if p.Logger != nil {
			p.Logger.Warn("config.file_ignored", "file", path, "reason", "it is the whole config of another host",
				"fix", "to add to this application's config, name another file in CONSUMER_CONFIG")
		}
		return config.Parse(path, nil, options)
	}
	if p.ConfigPath == "" && variable == "" && IsMissing(path) {
		return nil, config.Errors{{File: path, Text: "can't be read (no such file or directory); name the file with --config or $CONSUMER_CONFIG, " +
			"create one with " + p.Opts.Name + " init, or give --url for a Go service that has none"}}
	}
	return config.Load(path, options)
}

// IsMissing reports whether a file does not exist.
func IsMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// IsConfigError reports whether an error comes from the config loader.
func IsConfigError(err error) bool {
	_, ok := errors.AsType[config.Errors](err)
	return ok
}

// ServiceOptions describes this program to the operations layer.
func (p *Program) ServiceOptions(role host.Role) wiring.Options {
	options := wiring.Options{
		Role: role, Transports: p.Transports(), Formats: p.Formats(), Registry: p.Opts.Registry, Logger: p.Logger,
		Databases: databases.Options{Drivers: p.Opts.Databases},
		Outer:     []wiring.Extra{p.Opts.tracing},
		Inner:     []wiring.Extra{p.logBuffer.reportDroppedLines, wiring.Notifications(nil), wiring.OnRoles(metrics.Feature)},
	}
	if p.handlers != nil {
		options.Hooks = &p.handlers.Hooks
		options.Inner = append(options.Inner, p.handlers.Feature)
	}
	if p.View != nil {
		refusals := p.View.Restrict(&options.Options)
		options.Outer = slices.Insert(options.Outer, 0, func(*wiring.Service) (host.Attachment, error) { return refusals, nil })
	}
	return options
}

// OpenService loads the config for a command that runs no processes. Release closes the service.
func (p *Program) OpenService() (*wiring.Service, error) { return p.OpenServiceAs(host.RoleClient) }

// OpenServiceAs is OpenService with another role.
func (p *Program) OpenServiceAs(role host.Role) (*wiring.Service, error) {
	cfg, err := p.LoadConfig()
	if err != nil {
		return nil, err
	}
	p.auditIn(cfg)
	return p.Open(cfg, p.ServiceOptions(role))
}

// Open opens a service that lasts until Release.
func (p *Program) Open(cfg *config.Config, options wiring.Options) (*wiring.Service, error) {
	service, err := wiring.Open(cfg, options)
	if err == nil {
		p.cleanups = append(p.cleanups, service.Close)
	}
	return service, err
}
