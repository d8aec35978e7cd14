package amqp

import (
	"context"

	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// checkExchange is checkTopology for a topic.
func (d *doctor) checkExchange(context.Context) error {
	exchange := d.topology.Objects()[0]
	exists, err := d.topology.Exists(d.conn, exchange)
	switch {
	case err != nil:
		return err
	case exists:
		d.pass("topology", "exchange "+exchange.Name+" exists")
	case d.topology.Creates(exchange):
		d.declared = []topology.Object{exchange}
		d.pass("topology", "exchange "+exchange.Name+" will be created at the first start")
	default:
		d.add("topology", transport.SeverityError, "exchange "+exchange.Name+" does not exist", "events cannot be published",
			"run consumer topology apply, or set amqp.declare: auto")
	}
	return nil
}
