package consumer

import (
	"maps"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/all"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/webhook"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// driverTransport names the driver of NewClient and NewWorker in logs and dead letters.
const driverTransport = "default"

// openDriver opens a service on one driver, where every queue name is a process.
func (s *settings) openDriver(driver core.Driver, role host.Role) (*host.Service, error) {
	if driver == nil {
		return nil, core.Setupf("the driver is nil")
	}
	if recorder, ok := driver.(testdriver.TxRecorder); ok {
		s.features = append(s.features, func(*host.Service) (host.Attachment, error) { return host.Attachment{Value: recorder}, nil })
		if s.openTestFile != nil {
			return s.openTestFile(driver, role)
		}
	}
	cfg := &config.Config{Transports: []processes.Endpoint{{Name: driverTransport}}}
	drivers := map[string]core.Driver{driverTransport: driver}
	names := slices.AppendSeq(slices.Clone(s.consume), maps.Keys(s.queues))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		process := newProcess(s.queues[name], name, driver, s.logger)
		if err := s.queues[name].validate(process); err != nil {
			return nil, core.Setupf("queue %s: %s", name, err)
		}
		cfg.Processes = append(cfg.Processes, process)
		if redis := s.queues[name].DeadLetter.Redis; redis != nil {
			drivers[deadLetterTransport(name)] = redis
			cfg.Transports = append(cfg.Transports, processes.Endpoint{Name: deadLetterTransport(name)})
		}
	}
	return s.open(cfg, host.Options{
		Role:    role,
		Drivers: drivers,
		Undeclared: func(name string) *config.Process {
			process := newProcess(s.queues[name], name, driver, s.logger)
			if db := s.databases.Given[sqlDeadLettersOption]; db != nil && role == host.RoleClient {
				process.DeadLetter.Driver = config.DeadSQL
				process.DeadDatabase = config.Database{Name: sqlDeadLettersOption, Dialect: db.Dialect}
			}
			return process
		},
	})
}

// openFile opens a service on the processes of a config file.
func (s *settings) openFile(path string, transports []transport.Transport, role host.Role) (*host.Service, error) {
	// A worker that runs every process must not skip one silently.
	partial := role == host.RoleClient || len(s.consume) > 0
	cfg, err := s.loadFile(path, transports, partial)
	if err != nil {
		return nil, err
	}
	return s.open(cfg, host.Options{Role: role, Transports: transports, Formats: s.formats})
}

func (s *settings) loadFile(path string, transports []transport.Transport, partial bool) (*config.Config, error) {
	path = config.FindPath(path, nil)
	switch {
	case len(transports) == 0:
		return nil, core.Setupf("load %s: no transports given; pass all.Transports(), or a list with redis.Transport() or another one", path)
	case len(s.queues) > 0:
		return nil, core.Setupf("WithQueue cannot be combined with a config file: put the settings into %s", path)
	}
	s.notifier = webhook.Feature(nil)
	s.newHost = (*host.Service).NewHost
	return config.Load(path, config.Options{Transports: transports, Formats: s.formats, Partial: partial, Databases: s.databases.Drivers})
}

func (s *settings) open(cfg *config.Config, options host.Options) (*host.Service, error) {
	for _, configure := range s.configure {
		if err := configure(cfg); err != nil {
			return nil, err
		}
	}
	if err := s.configureSQL(cfg, options.Role); err != nil {
		return nil, err
	}
	if err := s.configureState(cfg, &options); err != nil {
		return nil, err
	}
	if err := s.configureTracking(cfg, options); err != nil {
		return nil, err
	}
	options.Logger = s.logger
	options.Registry = s.registry
	options.Features = slices.Concat(s.features, all.Features(s.databases))
	for _, optional := range []host.Feature{s.notifier, s.exporter} {
		if optional != nil {
			options.Features = append(options.Features, optional)
		}
	}
	service, err := host.Open(cfg, options)
	if err != nil {
		return nil, err
	}
	for i, entry := range cfg.Schedules {
		cfg.Schedules[i], err = applyOptions(service, entry)
		if err != nil {
			service.Close()
			return nil, &core.SetupError{Sentence: err.Error(), Err: err}
		}
	}
	return service, nil
}
