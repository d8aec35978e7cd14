package host

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
)

// resources lends a program's drivers and dead-letter stores to a process manager.
type resources struct{ runner *Runner }

func (r resources) Driver(endpoint processes.Endpoint) (core.Driver, error) {
	return r.runner.connections.driverFor(endpoint)
}

func (r resources) DeadSink(spec processes.Spec) (core.DeadSink, error) {
	return r.runner.queues.ExternalDeadStore(r.runner.processOf(spec))
}

// processOf returns the config of a running process. A reload may just have removed it.
func (s *Settings) processOf(spec processes.Spec) *config.Process {
	if process := s.Config().Process(spec.Name); process != nil {
		return process
	}
	return &config.Process{Spec: spec}
}
