package describe

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// DiffTopology compares the broker objects of a process or topic with its config.
func DiffTopology(ctx context.Context, connections *host.Connections, name string) ([]transport.Object, error) {
	process, manager, err := host.DriverAs[transport.TopologyManager](connections.OrTopic(), name, "topology")
	if err != nil {
		return nil, err
	}
	return manager.DiffTopology(ctx, connections.Binding(process))
}

// ApplyTopology creates the missing broker objects of a process or topic and returns the state of
// all objects afterwards. It never deletes one.
func ApplyTopology(ctx context.Context, connections *host.Connections, name string) ([]transport.Object, error) {
	process, manager, err := host.DriverAs[transport.TopologyManager](connections.OrTopic(), name, "topology")
	if err != nil {
		return nil, err
	}
	b := connections.Binding(process)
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

// Topology lists the broker objects of a process or topic without connecting.
func Topology(connections *host.Connections, name string) ([]transport.Object, error) {
	process, manager, err := host.DriverAs[transport.TopologyManager](connections.OrTopic(), name, "topology")
	if err != nil {
		return nil, err
	}
	return manager.Topology(connections.Binding(process))
}
