// Package cluster connects to a Kafka cluster and classifies its errors.
package cluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
)

// MetadataMinAge is the shortest interval between metadata refreshes. Brokers learn of a
// new topic some milliseconds after its creation.
const MetadataMinAge = 250 * time.Millisecond

const dialTimeout = 5 * time.Second

// AdminTimeout limits one administrative operation.
const AdminTimeout = 15 * time.Second

// WithTimeout limits ctx to AdminTimeout.
func WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, AdminTimeout)
}

// Config holds the settings for connecting to one cluster.
type Config struct {
	Address
	TLS  *tls.Config    // nil selects the system's CAs
	SASL sasl.Mechanism // replaces the login of Address
	// Custom are the user's own connection options. They replace Address and TLS.
	Custom []kgo.Opt
	// Overrides take precedence over the options passed to Client.
	Overrides []kgo.Opt

	// These are nil with Custom. Only the user and password of latest are used.
	credentials *secret.Credentials
	latest      *secret.Source[Address]
	urlSessions *sessions
}

// Client returns a new client that is not connected yet. purpose is part of its id.
func (c *Config) Client(b core.Binding, purpose string, more ...kgo.Opt) (*kgo.Client, error) {
	client, err := c.newClient(fmt.Sprintf("%s-%d-%s", b.Process, b.Replica, purpose), slices.Concat(more, c.Overrides))
	if err != nil {
		return nil, core.Setupf("create the Kafka client of process %s: %v", b.Process, err)
	}
	return client, nil
}

// SharedClient is Client for all processes that have this login.
func (c *Config) SharedClient(purpose string, more ...kgo.Opt) (*kgo.Client, error) {
	client, err := c.newClient("consumer-"+purpose, more)
	if err != nil {
		return nil, core.Setupf("create the shared Kafka client: %v", err)
	}
	return client, nil
}

func (c *Config) newClient(name string, more []kgo.Opt) (*kgo.Client, error) {
	opts := []kgo.Opt{
		kgo.ClientID(fmt.Sprintf("%s-%d", name, os.Getpid())),
		kgo.DisableClientMetrics(),
	}
	if c.Custom == nil {
		opts = append(opts, kgo.SeedBrokers(c.hosts...), kgo.Dialer(c.dial))
	}
	if m := c.saslMechanism(); m != nil {
		opts = append(opts, kgo.SASL(m))
	}
	return kgo.NewClient(slices.Concat(opts, c.Custom, []kgo.Opt{kgo.MetadataMinAge(MetadataMinAge)}, more)...)
}

// SameAs reports whether c and other are known to reach the same cluster.
func (c *Config) SameAs(other *Config) bool {
	fromURLs := c.Custom == nil && other.Custom == nil
	return c == other || (fromURLs && reflect.DeepEqual(c.Address, other.Address))
}
