// Package queue holds the validated settings of one process.
package queue

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// DefaultSessionTimeout is Kafka's default for both group protocols.
const DefaultSessionTimeout = 45 * time.Second

// Config is a binding with its kafka.Options resolved. It is immutable.
type Config struct {
	topics.Set
	Cluster *cluster.Config
	Binding core.Binding

	Share            bool // mode: share
	NextProtocol     bool // protocol: next (KIP-848)
	StartLatest      bool // start: latest
	StrictOrder      bool // retry_order: strict
	Window           int
	InstanceID       string // group.instance.id of this replica; empty for a dynamic member
	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration
	RiskInterval     time.Duration // between checks for settings that can lose jobs
}

// ConsumerGroup returns the id of the consumer group. In share mode that group reads only the
// retry topics. Its id then has dots, so it cannot collide with the group of another process.
func (c *Config) ConsumerGroup() string {
	if c.Share {
		return c.Topic + "." + c.Group + ".retry"
	}
	return c.Group
}

// Client returns a new client that is not connected yet. purpose is part of its client id.
func (c *Config) Client(purpose string, opts ...kgo.Opt) (*kgo.Client, error) {
	return c.Cluster.Client(c.Binding, purpose, opts...)
}

// WithAdmin calls f with a temporary admin client and a context with a timeout.
func (c *Config) WithAdmin(ctx context.Context, f func(context.Context, *kadm.Client) error) error {
	client, err := c.Client("admin")
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	return f(ctx, kadm.NewClient(client))
}
