package consumer

import (
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// UseTestFile is called by consumertest.Config, which cannot name this type.
func (s *settings) UseTestFile(path string, transports []transport.Transport) {
	s.extensions = append(s.extensions, func(o *opener) {
		o.openTestFile = func(driver core.Driver, role host.Role) (*wiring.Service, error) {
			return o.openFileOn(driver, path, transports, role)
		}
	})
	// The kit's default store would allow what a file without a state section refuses.
	s.state = nil
}

// openFileOn is openFile with the kit's driver in place of every broker. Nothing else of the file may reach outside the test.
func (o *opener) openFileOn(driver core.Driver, path string, transports []transport.Transport, role host.Role) (*wiring.Service, error) {
	cfg, err := o.loadFile(path, transports, true)
	if err != nil {
		return nil, err
	}
	drivers := map[string]core.Driver{}
	for _, endpoint := range cfg.Transports {
		drivers[endpoint.Name] = driver
	}
	for _, topic := range cfg.Topics {
		topic.Transport = cfg.Transports[0].Name // A topic of copies may have none.
	}
	defaults := processes.DefaultSpec()
	for _, process := range cfg.Processes {
		process.Replicas = 1
		process.Isolation = defaults.Isolation
		process.MemoryLimit = 0
		process.Recycle = defaults.Recycle
		process.DeadLetter = defaults.DeadLetter
		process.DeadDatabase = config.Database{}
	}
	for i, entry := range cfg.Handlers {
		cfg.Handlers[i] = config.Handler{Pattern: entry.Pattern, Process: entry.Process, Log: true}
	}
	if cfg.State != nil {
		cfg.State = &config.State{}
	}
	if cfg.Tracking != nil {
		cfg.Tracking.Transport = ""
		cfg.Tracking.Store = tracking.NewMemoryStore()
	}
	cfg.Schedules = nil
	cfg.NotifyURL = ""
	cfg.Databases = nil
	cfg.Outbox = config.Outbox{}
	if slices.Contains(o.consume, testdriver.Queue) {
		cfg.Processes = append(cfg.Processes, newProcess(QueueConfig{}, testdriver.Queue, driver, o.logger))
		cfg.Transports = append(cfg.Transports, processes.Endpoint{Name: driverTransport})
		drivers[driverTransport] = driver
	}
	return o.open(cfg, host.Options{Role: role, Drivers: drivers})
}
