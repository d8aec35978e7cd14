package redis

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

var (
	_ transport.TopologyManager = (*Driver)(nil)
	_ transport.TemporaryQueuer = (*Driver)(nil)
)

// objects describes the keys of a queue. Kind is the Redis type.
func (k *keys) objects() []transport.Object {
	var objects []transport.Object
	add := func(kind, name, purpose string) {
		objects = append(objects, transport.Object{Kind: kind, Name: name, Purpose: purpose})
	}
	for _, list := range k.lists {
		add("list", list, "ready jobs")
	}
	add("zset", k.delay, "delayed jobs and retries, by due time")
	add("list", k.processing+"<worker>", "jobs that a worker has claimed")
	add("list", k.dead, "dead letters")
	if k.deadRaw != k.dead {
		add("list", k.deadRaw, "dead letters that are not valid jobs")
	}
	add("zset", k.consumers, "worker leases")
	add("set", k.members, "workers that may hold jobs")
	add("zset", k.gone, "recently recovered workers")
	add("hash", k.found, "crash counts of jobs")
	add("string", k.sequence+"<worker>", "a worker's last acknowledgement")
	add("list", k.bell, "wakes a worker for an earlier due time")
	add("string", k.paused, "exists while the queue is paused")
	return objects
}

// Topology implements transport.TopologyManager.
func (d *Driver) Topology(b core.Binding) ([]transport.Object, error) {
	_, k, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return k.objects(), nil
}

// DiffTopology implements transport.TopologyManager. Redis creates keys on first use,
// so a key is never missing; it differs if it has another type.
func (d *Driver) DiffTopology(ctx context.Context, b core.Binding) ([]transport.Object, error) {
	_, k, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	objects := k.objects()
	for i := range objects {
		o := &objects[i]
		switch kind, err := d.of(&k).Type(ctx, o.Name).Result(); {
		case isUnavailableCommand(err):
			o.State, o.Detail = transport.ObjectUnknown, "the server does not allow TYPE"
		case err != nil:
			return nil, d.fault("read the type of "+o.Name, err)
		case kind == o.Kind || kind == "none":
			o.State = transport.ObjectOK
		default:
			o.State, o.Detail = transport.ObjectDifferent, fmt.Sprintf("is a %s, not a %s", kind, o.Kind)
		}
	}
	return objects, nil
}

// ApplyTopology implements transport.TopologyManager. There is nothing to create.
func (d *Driver) ApplyTopology(_ context.Context, b core.Binding) error {
	_, _, err := d.resolve(b)
	return err
}

// TemporaryQueue implements transport.TemporaryQueuer.
func (d *Driver) TemporaryQueue(b core.Binding, name string) (core.Binding, func(context.Context) error, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return b, nil, err
	}
	o.Keys = Keys{}
	b.Queue, b.Options = name, o
	k, err := d.keysOf(b, o)
	if err != nil {
		return b, nil, err
	}
	return b, func(ctx context.Context) error {
		names := k.all()
		ids, err := d.of(&k).SMembers(ctx, k.members).Result()
		for _, id := range ids {
			names = append(names, k.processing+id, k.sequence+id)
		}
		if err == nil {
			err = d.of(&k).Del(ctx, names...).Err()
		}
		return d.fault("remove queue "+name, err)
	}, nil
}
