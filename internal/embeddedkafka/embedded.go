// Package embeddedkafka runs the Kafka transport on an in-process broker, for demos and
// examples. Its data is lost when the program exits.
package embeddedkafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
)

// partitions is the broker's default partition count.
const partitions = 4

// Driver is a kafka.Driver with its own in-process broker.
type Driver struct {
	*kafka.Driver
	server *kfake.Cluster
}

var _ core.Driver = (*Driver)(nil)

// New starts a broker and returns its driver. o applies to bindings that have no options.
func New(o kafka.Options) (*Driver, error) {
	server, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.DefaultNumPartitions(partitions))
	if err != nil {
		return nil, fmt.Errorf("start the embedded kafka: %w", err)
	}
	driver, err := kafka.Open(url(server), o)
	if err != nil {
		server.Close()
		return nil, err
	}
	return &Driver{Driver: driver, server: server}, nil
}

// URL returns the broker's address for other drivers and programs.
func (d *Driver) URL() string { return url(d.server) }

func url(server *kfake.Cluster) string { return "kafka://" + server.ListenAddrs()[0] }

// Close closes the driver and stops the broker.
func (d *Driver) Close(ctx context.Context) error {
	err := d.Driver.Close(ctx)
	d.server.Close()
	return err
}
