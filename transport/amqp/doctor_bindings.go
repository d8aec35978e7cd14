package amqp

import (
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/management"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// checkBindings reports the bindings that can never match, and those to the ready queues that the config lacks. The
// driver never removes a binding, so one that was removed from the config keeps delivering.
func (d *doctor) checkBindings(ctx context.Context) error {
	t := d.topology
	if err := t.CheckMatches(d.conn); err != nil {
		d.add("bindings", transport.SeverityError, err.Error(), "the process does not start", "correct the binding or the exchange")
	}
	if d.management == nil {
		return nil
	}
	objects := t.Objects()
	for _, queue := range t.ReadyQueues() {
		existing, err := d.management.Bindings(ctx, queue)
		if err != nil {
			return err
		}
		severity := transport.SeverityWarning
		if len(t.Bindings) == 0 && queue == t.Queue { // its bindings are managed elsewhere
			severity = transport.SeverityInfo
		}
		for _, b := range existing {
			if !slices.ContainsFunc(objects, func(o topology.Object) bool { return isBinding(o, b) }) {
				d.add("bindings", severity, describeBinding(b)+" is not in the config", "the process also receives those messages",
					"add it to amqp.bindings, or remove it at the broker")
			}
		}
	}
	d.pass("bindings", "the broker has no binding that the config lacks")
	return nil
}

// isBinding reports whether o describes b.
func isBinding(o topology.Object, b management.Binding) bool {
	return o.Kind == topology.KindBinding && o.Name == b.Queue && o.Route == topology.Route{Exchange: b.Exchange, Key: b.Key} &&
		b.Arguments.Equal(o.Arguments)
}

func describeBinding(b management.Binding) string {
	text := fmt.Sprintf("binding %s -> %s with key %q", b.Exchange, b.Queue, b.Key)
	if len(b.Arguments) > 0 {
		text += " and arguments " + b.Arguments.String()
	}
	return text
}
