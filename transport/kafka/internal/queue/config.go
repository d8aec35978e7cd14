// Package queue holds the validated settings of one process.
package queue

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// DefaultSessionTimeout is Kafka's default for both group protocols.
const DefaultSessionTimeout = 45 * time.Second

// Strictness says which of the ordered records block their key while they wait for a retry.
type Strictness uint8

const (
	// StrictNone is retry_order: relaxed.
	StrictNone Strictness = iota
	// StrictOwn is the default: the jobs and the events of a topic that have a key, but not other programs' records.
	StrictOwn
	// StrictAll applies if the user has set an ordering, or retry_order: strict.
	StrictAll
)

// Config is a binding with its kafka.Options resolved. It is immutable.
type Config struct {
	topics.Set
	Cluster *cluster.Config
	Shared  *Shared
	Binding core.Binding
	// Subscription has the settings that a source cannot change while it is open, for reflect.DeepEqual.
	Subscription any
	// Remembered is set only for a previous address of a process.
	Remembered Remembered

	GroupIsDefault bool // the group has the process's name because the user has chosen none
	Share          bool // mode: share
	NextProtocol   bool // protocol: next (KIP-848)
	StartLatest    bool // start: latest
	// StartTime is nil unless start is a time or an age.
	StartTime        func() time.Time
	Strict           Strictness
	Window           int
	InstanceID       string // group.instance.id of this replica; empty for a dynamic member
	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration
	// RiskInterval is the time between two checks for settings that can lose jobs.
	RiskInterval time.Duration
}

// Event returns the topic of a binding that has IsTopic set.
func (c *Config) Event() topics.Event {
	return topics.Event{Name: c.Topic, Declare: c.Declare, Partitions: c.Partitions, Replication: c.Replication}
}

// ConsumerGroup returns the id of the consumer group. In share mode that group reads only the
// retry topics. Its id then has dots, so it cannot collide with the group of another process.
func (c *Config) ConsumerGroup() string {
	if c.Share {
		return c.Prefix() + ".retry"
	}
	return c.Group
}

// Client returns a new client that is not connected yet. purpose is part of its client id.
func (c *Config) Client(purpose string, opts ...kgo.Opt) (*kgo.Client, error) {
	return c.Cluster.Client(c.Binding, purpose, opts...)
}

// UseAdmin calls f with the shared admin client.
func (c *Config) UseAdmin(f func(*cluster.Admin) error) error {
	adm, release, err := c.Shared.Admin.Use()
	if err != nil {
		return err
	}
	defer release()
	err = f(adm)
	c.Cluster.NoteError(err)
	return err
}

// Owner describes the process for its state topic.
func (c *Config) Owner() saved.Owner {
	s := c.Binding.Subscriber
	owner := saved.Owner{Group: c.Group, Handlers: s.Handlers, Peers: s.Peers, Topics: map[string][]string{}}
	for _, event := range c.Subscribed {
		owner.Topics[event.Name] = s.Topics[event.Name]
	}
	if !c.HasSeveral() {
		owner.Topic = c.Topic
	}
	return owner
}

// ReadState reads the group's state topic.
func (c *Config) ReadState(ctx context.Context) (state *saved.State, err error) {
	err = c.UseAdmin(func(adm *cluster.Admin) (err error) {
		state, err = saved.Read(ctx, adm, c.State())
		return err
	})
	return state, err
}

// WithAdmin is UseAdmin with a context that has a timeout.
func (c *Config) WithAdmin(ctx context.Context, f func(context.Context, *cluster.Admin) error) error {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	return c.UseAdmin(func(adm *cluster.Admin) error { return f(ctx, adm) })
}
