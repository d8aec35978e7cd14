package host

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
)

// resources lends a Service's drivers and dead-letter stores to a process manager.
type resources struct{ service *Service }

// Resources returns the Service's drivers and dead-letter stores for a process manager.
func (s *Service) Resources() processes.Resources { return resources{s} }

func (r resources) Driver(endpoint processes.Endpoint) (core.Driver, error) {
	return r.service.driverFor(endpoint)
}

func (r resources) DeadSink(spec processes.Spec) (core.DeadSink, error) {
	return r.service.ExternalDeadStore(r.service.processOf(spec))
}

// Release does nothing, because the Service outlives the manager.
func (resources) Release() {}

// processOf returns the config of a running process. A reload may just have removed it.
func (s *Service) processOf(spec processes.Spec) *config.Process {
	if process := s.Config().Process(spec.Name); process != nil {
		return process
	}
	return &config.Process{Spec: spec}
}
