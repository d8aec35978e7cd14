package redis

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/doctor"
)

var (
	_ transport.TopologyManager = (*Driver)(nil)
	_ brokerops.TemporaryQueuer = (*Driver)(nil)
)

// Topology implements transport.TopologyManager.
func (d *Driver) Topology(b core.Binding) ([]transport.Object, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return q.Keys.Objects(), nil
}

// DiffTopology implements transport.TopologyManager. Redis creates keys on first use,
// so a key is never missing; it differs if it has another type.
func (d *Driver) DiffTopology(ctx context.Context, b core.Binding) ([]transport.Object, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	objects := q.Keys.Objects()
	for i := range objects {
		o := &objects[i]
		const notAllowed = "the server does not allow TYPE"
		// If GET is denied too, the ACL may deny this key and not the command, so TYPE is tried.
		if doctor.Permits(ctx, q, "GET", o.Name) && !doctor.Permits(ctx, q, "TYPE", o.Name) {
			o.State = transport.ObjectUnknown
			o.Detail = notAllowed
			continue
		}
		kind, err := q.Client().Type(ctx, o.Name).Result()
		switch {
		case broker.IsUnavailableCommand(err):
			o.State = transport.ObjectUnknown
			o.Detail = notAllowed
		case err != nil:
			return nil, q.WrapSetup("read the type of "+o.Name, err)
		case kind == o.Kind || kind == "none":
			o.State = transport.ObjectOK
		default:
			o.State = transport.ObjectDifferent
			o.Detail = fmt.Sprintf("is a %s, not a %s", kind, o.Kind)
		}
	}
	return objects, nil
}

// ApplyTopology implements transport.TopologyManager. There is nothing to create.
func (d *Driver) ApplyTopology(_ context.Context, b core.Binding) error {
	_, _, err := d.resolve(b)
	return err
}

// TemporaryQueue implements brokerops.TemporaryQueuer.
func (d *Driver) TemporaryQueue(b core.Binding, name string) (core.Binding, func(context.Context) error, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return b, nil, err
	}
	o.Keys = Keys{}
	b.Queue = name
	b.Options = o
	q, _, err := d.resolve(b)
	if err != nil {
		return b, nil, err
	}
	return b, func(ctx context.Context) error {
		names := q.Keys.All()
		ids, err := q.Client().SMembers(ctx, q.Keys.Members).Result()
		for _, id := range ids {
			names = append(names, q.Keys.Processing+id, q.Keys.Sequence+id)
		}
		if err == nil {
			err = q.Client().Del(ctx, names...).Err()
		}
		return q.WrapSetup("remove queue "+name, err)
	}, nil
}
