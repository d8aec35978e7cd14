package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/management"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
)

var (
	_ transport.TopologyManager = (*Driver)(nil)
	_ brokerops.TemporaryQueuer = (*Driver)(nil)
)

// newTopology requires validated options.
func newTopology(b core.Binding, o Options) topology.Topology {
	if b.IsTopic {
		return topology.Topology{IsTopic: true, Process: b.Process, Mode: string(cmp.Or(o.Declare, DeclareAuto)), Queue: b.Queue}
	}
	prefix := ownprefix.Name(o.OwnPrefix, b.Queue)
	dead := cmp.Or(o.DeadQueue, prefix+".dead")
	t := topology.Topology{
		Process: b.Process, Mode: string(cmp.Or(o.Declare, DeclareAuto)), QueueType: string(cmp.Or(o.QueueType, QueueQuorum)),
		Prefix: prefix, NamesChosen: o.OwnPrefix != "",
		Queue: b.Queue, Route: topology.Route{Exchange: o.Exchange, Key: cmp.Or(o.RoutingKey, b.Queue)},
		Arguments: tableOf(o.Arguments), Bindings: append(topologyBindings(o.Bindings), o.topics...),
		Priorities: b.Priority == core.PriorityLevels, SingleActive: b.Ordering == core.OrderingQueue,
		Dead: dead, DeadRoute: topology.Route{Exchange: o.DeadExchange, Key: cmp.Or(o.DeadRoutingKey, dead)},
		Delay: string(o.Delay), TTLQueue: o.DelayQueue,
	}
	t.Foreign = b.Content == core.ContentForeign
	t.AsIs = t.Foreign && o.Declare != DeclareAuto
	if t.AsIs && o.QueueType == QueueQuorum {
		t.Arguments["x-queue-type"] = topology.Quorum
	}
	t.Ladder, _ = o.ladder()
	return t
}

// Topology implements transport.TopologyManager.
func (d *Driver) Topology(b core.Binding) ([]transport.Object, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return nil, err
	}
	objects := slicex.Map(newTopology(b, o).Objects(), describe)
	return jobQueueFirst(objects, b.Queue), nil
}

// jobQueueFirst moves the job queue to the front for display.
func jobQueueFirst(objects []transport.Object, queue string) []transport.Object {
	i := slices.IndexFunc(objects, func(o transport.Object) bool { return o.Kind == topology.KindQueue && o.Name == queue })
	if i < 0 {
		return objects
	}
	return slices.Concat(objects[i:i+1], objects[:i], objects[i+1:])
}

func describe(o topology.Object) transport.Object {
	out := transport.Object{Kind: o.Kind, Name: o.Name, Purpose: o.Purpose, Settings: map[string]string{}}
	for name, value := range o.Arguments {
		out.Settings[name] = fmt.Sprint(value)
	}
	if o.Type != "" && !o.External {
		out.Settings["type"] = o.Type
	}
	if o.Kind == topology.KindBinding {
		out.Name = o.Route.Exchange + " -> " + o.Name
	}
	if o.Route.Key != "" {
		out.Settings["routing_key"] = o.Route.Key
	}
	return out
}

// DiffTopology implements transport.TopologyManager. Bindings and exchange types are
// compared only with a management URL.
func (d *Driver) DiffTopology(ctx context.Context, b core.Binding) (objects []transport.Object, err error) {
	err = d.connected(ctx, b, "topology", func(c *broker.Conn, t topology.Topology) error {
		objects, err = differ{c, d.management, t}.diff(ctx)
		return err
	})
	return jobQueueFirst(objects, b.Queue), err
}

// ApplyTopology implements transport.TopologyManager.
func (d *Driver) ApplyTopology(ctx context.Context, b core.Binding) error {
	return d.connected(ctx, b, "topology", func(c *broker.Conn, t topology.Topology) error { return t.Apply(c) })
}

// TemporaryQueue implements brokerops.TemporaryQueuer.
func (d *Driver) TemporaryQueue(b core.Binding, name string) (core.Binding, func(context.Context) error, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return b, nil, err
	}
	b.Queue = name
	b.Topics = nil
	b.Options = Options{QueueType: o.QueueType, Prefetch: o.Prefetch, ConfirmTimeout: o.ConfirmTimeout, DelayTiers: o.DelayTiers}
	return b, func(ctx context.Context) error {
		return d.connected(ctx, b, "topology", func(c *broker.Conn, t topology.Topology) error { return t.Delete(c) })
	}, nil
}

// differ compares a topology with the broker.
type differ struct {
	conn       *broker.Conn
	management *management.Client // may be nil
	topology   topology.Topology
}

func (d differ) diff(ctx context.Context) ([]transport.Object, error) {
	var objects []transport.Object
	for _, o := range d.topology.Objects() {
		object := describe(o)
		var err error
		object.State, object.Detail, err = d.state(ctx, o)
		if errors.Is(err, topology.ErrArgumentsUnknown) || broker.Code(err) == amqp091.AccessRefused {
			object.State = transport.ObjectUnknown
			object.Detail = err.Error()
		} else if err != nil {
			return nil, err
		}
		objects = append(objects, object)
	}
	return objects, nil
}

func (d differ) state(ctx context.Context, o topology.Object) (state transport.ObjectState, detail string, err error) {
	if o.Kind == topology.KindBinding {
		return d.bindingState(ctx, o)
	}
	if found, err := d.topology.Exists(d.conn, o); !found {
		return transport.ObjectMissing, "", err
	}
	differences, err := d.differences(ctx, o)
	if err != nil || len(differences) == 0 {
		return transport.ObjectOK, "", err
	}
	detail = strings.Join(differences, "; ")
	if d.topology.Mode != topology.Auto || o.AsIs {
		return transport.ObjectOK, "used as it is: " + detail, nil
	}
	return transport.ObjectDifferent, detail, nil
}

func (d differ) differences(ctx context.Context, o topology.Object) ([]string, error) {
	if o.External {
		return nil, nil
	}
	switch {
	case o.Kind == topology.KindQueue:
		// The probe comes first, because it makes the same comparison as a declare.
		args, err := topology.Probe(d.conn, o)
		if errors.Is(err, topology.ErrArgumentsUnknown) && d.management != nil {
			var q management.Queue
			q, err = d.management.Queue(ctx, o.Name)
			args = retention.ArgumentsOf(q)
		}
		return args.Diff(topology.Arguments(o.Arguments)), err
	case d.management != nil:
		e, err := d.management.Exchange(ctx, o.Name)
		return topology.Arguments{"type": e.Type}.Diff(topology.Arguments{"type": o.Type}), err
	}
	return nil, nil
}

func (d differ) bindingState(ctx context.Context, o topology.Object) (state transport.ObjectState, detail string, err error) {
	for _, end := range []topology.Object{{Kind: topology.KindExchange, Name: o.Route.Exchange}, {Kind: topology.KindQueue, Name: o.Name}} {
		if found, err := d.topology.Exists(d.conn, end); !found {
			return transport.ObjectMissing, "", err
		}
	}
	if d.management == nil {
		return transport.ObjectUnknown, "set the transport's management URL to check bindings", nil
	}
	existing, err := d.management.Bindings(ctx, o.Name)
	if !slices.ContainsFunc(existing, func(b management.Binding) bool { return isBinding(o, b) }) {
		return transport.ObjectMissing, "", err
	}
	return transport.ObjectOK, "", nil
}
