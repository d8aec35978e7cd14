package transport

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// TopologyManager is implemented by drivers that support explain and topology.
type TopologyManager interface {
	// Topology lists the broker objects that b uses, without connecting.
	Topology(b core.Binding) ([]Object, error)
	// DiffTopology is Topology with each object's State at the broker. It changes nothing.
	DiffTopology(ctx context.Context, b core.Binding) ([]Object, error)
	// ApplyTopology creates the missing objects, regardless of b's declare option.
	// It never deletes one.
	ApplyTopology(ctx context.Context, b core.Binding) error
}

// Object is a queue, exchange, binding, topic or key.
type Object struct {
	Kind     string            `json:"kind"`
	Name     string            `json:"name"`
	Purpose  string            `json:"purpose"`
	Settings map[string]string `json:"settings,omitempty"`
	State    ObjectState       `json:"state,omitempty"`
	Detail   string            `json:"detail,omitempty"` // explains State
}

// ObjectState describes how an object at the broker compares with the config.
type ObjectState string

// The states of an object.
const (
	ObjectOK        ObjectState = "ok"
	ObjectMissing   ObjectState = "missing"
	ObjectDifferent ObjectState = "different"
	ObjectUnknown   ObjectState = "unknown" // the broker does not report it
)
