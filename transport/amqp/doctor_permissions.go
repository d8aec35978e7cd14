package amqp

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/shellword"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// permission is one permission that a worker needs.
type permission struct{ kind, name, key string }

// permissions lists the write permissions last, because checking them blocks in an alarm.
func (d *doctor) permissions() []permission {
	t := d.topology
	if t.IsTopic && len(d.declared) > 0 {
		return []permission{{kind: "configure", name: t.Queue}, {kind: "write", name: t.Queue}}
	}
	if t.IsTopic {
		return []permission{{kind: "write", name: t.Queue}}
	}
	needs := []permission{{kind: "read", name: t.Queue}, {kind: "read", name: t.Jobs()}, {kind: "write"},
		{"write", t.Entry().Exchange, t.Entry().Key}, {"write", t.DeadRoute.Exchange, t.DeadRoute.Key}}
	if t.Foreign && t.SingleActive {
		needs = append(needs, permission{kind: "configure", name: t.LockQueue()})
	}
	if t.Delay != topology.DelayTTL {
		needs = append(needs, permission{kind: "read", name: t.DelayQueue()})
	}
	if t.Delay == topology.DelayPlugin {
		needs = append(needs, permission{kind: "write", name: t.PluginExchange()})
	}
	for _, o := range d.declared {
		if o.Kind == topology.KindBinding {
			needs = append(needs, permission{kind: "read", name: o.Route.Exchange}, permission{kind: "write", name: o.Name})
			continue
		}
		needs = append(needs, permission{kind: "configure", name: o.Name})
		if dlx, set := o.Arguments["x-dead-letter-exchange"].(string); set {
			needs = append(needs, permission{kind: "read", name: o.Name}, permission{kind: "write", name: dlx})
		}
	}
	order := func(a, b permission) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name)) }
	slices.SortStableFunc(needs, order)
	return slices.CompactFunc(needs, func(a, b permission) bool { return order(a, b) == 0 })
}

func (p permission) granted(c *broker.Conn) (bool, error) {
	switch p.kind {
	case "configure":
		return broker.CanConfigure(c, p.name)
	case "read":
		return broker.CanRead(c, p.name)
	}
	return broker.CanWrite(c, p.name, p.key)
}

// closedTopics names the bindings that a topic permission forbids.
func (d *doctor) closedTopics() (closed []string, _ error) {
	for _, o := range d.declared {
		if o.Kind != topology.KindBinding {
			continue
		}
		granted, err := broker.CanReadTopic(d.conn, o.Route.Exchange, o.Route.Key, o.Name)
		if err != nil {
			return nil, err
		}
		if !granted {
			closed = append(closed, "read on topic "+o.Route.Key+" of "+o.Route.Exchange)
		}
	}
	return closed, nil
}

// checkPermissions also detects alarms, which the broker announces only to publishers.
func (d *doctor) checkPermissions(context.Context) error {
	var lacking []string
	for _, p := range d.permissions() {
		granted, err := p.granted(d.conn)
		if alarm := d.conn.BlockedBy(); alarm != "" {
			d.add("alarms", transport.SeverityError, "the broker blocks publishers: "+alarm, "new jobs, retries and dead letters cannot be stored",
				"free memory or disk space on the node that rabbitmq-diagnostics alarms names")
			return nil
		}
		if err != nil {
			return err
		}
		if !granted {
			lacking = append(lacking, p.kind+" on "+cmp.Or(p.name, "amq.default"))
		}
	}
	d.pass("alarms", "no memory or disk alarm")
	closed, err := d.closedTopics()
	if err != nil {
		return err
	}
	vhost := shellword.Quote(d.driver.dialer.Endpoint.Vhost)
	if len(closed) > 0 {
		d.add("permissions", transport.SeverityError, "the user lacks "+strings.Join(closed, ", "), "the process cannot bind its queue",
			"add these keys to the user's read pattern with rabbitmqctl set_topic_permissions -p "+vhost)
	}
	if len(lacking) > 0 && d.topology.IsTopic { // A service that only subscribes needs none of them.
		d.add("permissions", transport.SeverityWarning, "the user lacks "+strings.Join(lacking, ", "), "it cannot publish events",
			"if it is meant to, add the name to the user's patterns with rabbitmqctl set_permissions -p "+vhost)
	} else if len(lacking) > 0 {
		d.add("permissions", transport.SeverityError, "the user lacks "+strings.Join(lacking, ", "), "the process does not start or cannot settle jobs",
			"add these names to the user's patterns with rabbitmqctl set_permissions -p "+vhost)
	}
	d.pass("permissions", "the user has the permissions that it needs")
	return nil
}
