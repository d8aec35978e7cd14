package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Delivery timeouts of a produced record.
const (
	moveTimeout    = 5 * time.Second  // retries and dead letters, which the engine sends again
	publishTimeout = 15 * time.Second // new jobs; longer than a leader election
)

// clusterOf returns the connection settings of a binding.
func (d *Driver) clusterOf(core.Binding) *cluster.Config { return &d.cluster }

func (d *Driver) openClient(b core.Binding, purpose string, more ...kgo.Opt) (*kgo.Client, error) {
	return d.clusterOf(b).Client(b, purpose, more...)
}

// withAdmin calls f with a temporary admin client and a context with a timeout.
func (d *Driver) withAdmin(ctx context.Context, b core.Binding, f func(context.Context, topology, *kadm.Client) error) error {
	t, err := d.topologyOf(b)
	if err != nil {
		return err
	}
	client, err := d.openClient(b, "admin")
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	return f(ctx, t, kadm.NewClient(client))
}
