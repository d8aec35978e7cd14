package amqp

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

var _ address.WorkerFinder = (*Driver)(nil)

// HasWorkers reports whether any program reads the queue of b. It is not for applications.
func (d *Driver) HasWorkers(ctx context.Context, b core.Binding) (bool, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return false, err
	}
	consumers := 0
	err = d.calls.Do(ctx, nameOf(b, "inspector"), func(c *broker.Conn) error {
		q, err := broker.QueueState(c, newTopology(b, o).Jobs())
		consumers = q.Consumers
		return err
	})
	return err == nil && consumers > 0, err
}
