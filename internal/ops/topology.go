package ops

import (
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport"
)

// DiffTopology compares the broker objects of a process with its config.
func (s *Service) DiffTopology(ctx context.Context, name string) ([]transport.Object, error) {
	process, manager, err := optional[transport.TopologyManager](s, name, "topology")
	if err != nil {
		return nil, err
	}
	return manager.DiffTopology(ctx, s.Binding(process))
}

// ApplyTopology creates the missing broker objects of a process and returns the state of
// all objects afterwards. It never deletes one.
func (s *Service) ApplyTopology(ctx context.Context, name string) ([]transport.Object, error) {
	process, manager, err := optional[transport.TopologyManager](s, name, "topology")
	if err != nil {
		return nil, err
	}
	b := s.Binding(process)
	before, err := manager.DiffTopology(ctx, b)
	if err != nil {
		return nil, err
	}
	if err := manager.ApplyTopology(ctx, b); err != nil {
		return nil, err
	}
	after, err := manager.DiffTopology(ctx, b)
	for i, object := range after {
		wasMissing := func(o transport.Object) bool {
			return o.Kind == object.Kind && o.Name == object.Name && o.State == transport.ObjectMissing
		}
		if object.State == transport.ObjectOK && slices.ContainsFunc(before, wasMissing) {
			after[i].Detail = "created"
		}
	}
	return after, err
}

// topology lists the broker objects of a process without connecting.
func (s *Service) topology(name string) ([]transport.Object, error) {
	process, manager, err := optional[transport.TopologyManager](s, name, "topology")
	if err != nil {
		return nil, err
	}
	return manager.Topology(s.Binding(process))
}

// optional returns a process and its driver as the optional interface T that a command
// needs. The error wraps errors.ErrUnsupported if the driver does not implement T.
func optional[T any](s *Service, name, command string) (*config.Process, T, error) {
	process, driver, err := s.resolve(name)
	feature, ok := driver.(T)
	if err == nil && !ok {
		err = errorf(errors.ErrUnsupported, "transport %s does not support %s", process.Transport, command)
	}
	return process, feature, err
}
