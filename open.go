package consumer

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// driverTransport names the driver of NewClient and NewWorker in logs and dead letters.
const driverTransport = "default"

// opener opens the service that settings describe.
type opener struct {
	*settings
	// features are attached outside those that every program has.
	features  []wiring.Extra
	databases databases.Options

	// Extensions set these. Each may be nil.
	notifier      wiring.Extra
	exporter      wiring.Extra
	openTestFile  func(core.Driver, host.Role) (*wiring.Service, error)
	declareTopics func(*config.Config, core.Driver) error
	// newQueue is replaced by WithTopic.
	newQueue func(cfg *config.Config, q QueueConfig, name string, driver core.Driver) (*config.Process, error)
	// newHost is replaced by a config file, which may have handlers.
	newHost func(*host.Runner, []*config.Process, host.RunOptions) (*host.Host, error)
}

func newOpener(options []Option) *opener {
	s := &settings{logger: slog.Default(), registry: core.NewRegistry(), queues: map[string]QueueConfig{}, topics: map[string]TopicConfig{}}
	for _, apply := range options {
		apply(s)
	}
	o := &opener{settings: s, newHost: (*host.Runner).NewHostOfGoHandlers}
	o.newQueue = o.newPlainQueue
	o.databases.Given = map[string]*database.DB{}
	for _, extend := range s.extensions {
		extend.(func(*opener))(o)
	}
	return o
}

// openDriver opens a service on one driver, where every queue name is a process.
func (o *opener) openDriver(driver core.Driver, role host.Role) (*wiring.Service, error) {
	if driver == nil {
		return nil, core.Setupf("the driver is nil")
	}
	if recorder, ok := driver.(testdriver.TxRecorder); ok {
		o.features = append(o.features, func(service *wiring.Service) (host.Attachment, error) {
			service.TxRecorder = recorder
			return host.Attachment{}, nil
		})
		if o.openTestFile != nil {
			return o.openTestFile(driver, role)
		}
	}
	cfg := &config.Config{Transports: []processes.Endpoint{{Name: driverTransport}}}
	drivers := map[string]core.Driver{driverTransport: driver}
	if o.declareTopics != nil {
		if err := o.declareTopics(cfg, driver); err != nil {
			return nil, err
		}
	}
	names := slices.AppendSeq(slices.Clone(o.consume), maps.Keys(o.queues))
	names = consumedQueues(cfg, slices.AppendSeq(names, maps.Keys(o.topics)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		process, err := o.newQueue(cfg, o.queues[name], name, driver)
		if err != nil {
			return nil, core.Setupf("queue %s: %s", name, err)
		}
		cfg.Processes = append(cfg.Processes, process)
		if redis := o.queues[name].DeadLetter.Redis; redis != nil {
			drivers[deadLetterTransport(name)] = redis
			cfg.Transports = append(cfg.Transports, processes.Endpoint{Name: deadLetterTransport(name)})
		}
	}
	return o.open(cfg, host.Options{
		Role:    role,
		Drivers: drivers,
		Undeclared: func(name string) *config.Process {
			process := newProcess(o.queues[name], name, driver, o.logger)
			if role == host.RoleClient {
				o.useSQLDeadLetters(process)
			}
			return process
		},
	})
}

// newPlainQueue returns the checked process of a queue.
func (o *opener) newPlainQueue(_ *config.Config, q QueueConfig, name string, driver core.Driver) (*config.Process, error) {
	process := newProcess(q, name, driver, o.logger)
	return process, validateQueue(q, process)
}

// openFile opens a service on the processes of a config file.
func (o *opener) openFile(path string, transports []transport.Transport, role host.Role) (*wiring.Service, error) {
	// A worker that runs every process must not skip one silently.
	partial := role == host.RoleClient || len(o.consume) > 0
	cfg, err := o.loadFile(path, transports, partial)
	if err != nil {
		return nil, err
	}
	return o.open(cfg, host.Options{Role: role, Transports: transports, Formats: o.formats})
}

func (o *opener) loadFile(path string, transports []transport.Transport, partial bool) (*config.Config, error) {
	path = config.FindPath(path, nil)
	switch {
	case len(transports) == 0:
		return nil, core.Setupf("load %s: no transports given; pass all.Transports(), or a list with redis.Transport() or another one", path)
	case len(o.topics) > 0:
		return nil, core.Setupf("WithTopic cannot be combined with a config file: put the topic into %s", path)
	case len(o.queues) > 0:
		return nil, core.Setupf("WithQueue cannot be combined with a config file: put the settings into %s", path)
	}
	o.notifier = wiring.Notifications(nil)
	o.newHost = (*host.Runner).NewHost
	return config.Load(path, config.Options{Transports: transports, Formats: o.formats, Partial: partial, Databases: o.databases.Drivers})
}

func (o *opener) open(cfg *config.Config, options host.Options) (*wiring.Service, error) {
	if err := cmp.Or(o.configureSchedules(cfg), o.configureNotify(cfg), o.configureSQL(cfg, options.Role)); err != nil {
		return nil, err
	}
	if err := o.configureState(cfg, &options); err != nil {
		return nil, err
	}
	if err := o.configureTracking(cfg, options); err != nil {
		return nil, err
	}
	options.Logger = o.logger
	options.Registry = o.registry
	parts := wiring.Options{Options: options, Databases: o.databases, Outer: o.features}
	for _, optional := range []wiring.Extra{o.notifier, o.exporter} {
		if optional != nil {
			parts.Inner = append(parts.Inner, optional)
		}
	}
	service, err := wiring.Open(cfg, parts)
	if err != nil {
		return nil, err
	}
	for i, entry := range cfg.Schedules {
		cfg.Schedules[i], err = applyOptions(service.Publishers, entry)
		if err != nil {
			service.Close()
			return nil, &core.SetupError{Sentence: err.Error(), Err: err}
		}
	}
	return service, nil
}
