package amqp

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/shared/riskcheck"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/management"
	"github.com/goconsumer/consumer/transport/amqp/internal/redelivery"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
)

// credentialsHolder keeps the embedded field unexported.
type credentialsHolder = secret.Holder

// Driver is a RabbitMQ endpoint. Each source consumes on a connection of its own, so flow control on
// publishes does not block it. All other connections are shared. It is safe for concurrent use.
type Driver struct {
	credentialsHolder
	options    Options
	dialer     *broker.Dialer
	publishing *confirm.Pool
	// calls is the connection for statistics and for the declarations of publishers.
	calls      *broker.Shared
	keepAlives *broker.Shared
	// declaring is a semaphore. A starting source or publisher has an entry in it while it declares.
	declaring    chan struct{}
	redeliveries *redelivery.Tracker
	sources      sync.Map // set of open *source
	// readerLocks is the set of dead-letter locks that are held on the connection calls.
	readerLocks sync.Map
	// isolationLock (cap 1) is held while an isolated job runs, and while the deliveries behind
	// one are requeued. A crash during that requeue would duplicate them.
	isolationLock chan struct{}

	management *management.Client // nil without a management URL
	// noManagement makes the driver log only once that it cannot check policies.
	noManagement sync.Once
	// hiddenUnknown does the same for messages that a delayed retry may hide.
	hiddenUnknown sync.Once
	riskInterval  time.Duration
}

var (
	_ core.Driver    = (*Driver)(nil)
	_ core.Inspector = (*Driver)(nil)
)

// Open returns a driver for an amqp:// or amqps:// URL without connecting. options apply to
// bindings that have none of their own.
func Open(url string, options Options) (*Driver, error) {
	config := *cmp.Or(options.Config, &amqp091.Config{})
	config.TLSClientConfig = cmp.Or(options.TLS, config.TLSClientConfig)
	options.Credentials = cmp.Or(options.Credentials, new(secret.Credentials))
	dialer, err := broker.NewDialer(url, config, options.Credentials)
	if err != nil {
		return nil, &core.SetupError{Sentence: "the URL of the rabbit transport " + err.Error(), Err: err}
	}
	options = options.withDefaults()
	if err := options.check(); err != nil {
		return nil, err
	}
	api, err := management.New(options.Management, dialer)
	if err != nil {
		return nil, err
	}
	return &Driver{
		credentialsHolder: secret.Hold(options.Credentials),
		options:           options, dialer: dialer, redeliveries: redelivery.NewTracker(),
		publishing:    confirm.NewPool(dialer, onThisHost("publishers"), broker.IdleTime),
		calls:         broker.NewShared(dialer, onThisHost("statistics and declarations"), broker.IdleTime),
		keepAlives:    broker.NewShared(dialer, onThisHost("keep-alive of delay tiers"), 0),
		declaring:     make(chan struct{}, maxDeclaring),
		isolationLock: make(chan struct{}, 1), management: api, riskInterval: riskcheck.Interval,
	}, nil
}

// Close implements core.Driver. It closes the connections that statistics have left open. Sources and
// publishers close theirs.
func (d *Driver) Close(ctx context.Context) error {
	d.calls.Close(ctx)
	if d.management != nil {
		d.management.Close()
	}
	return nil
}

// closeIfUnused is called when a source or publisher has ended, so that the last one leaves no
// connection behind.
func (d *Driver) closeIfUnused(ctx context.Context) {
	if !d.publishing.InUse() {
		_ = d.Close(ctx) // never fails
	}
}

// optionsOf returns the binding's options, or else the driver's.
func (d *Driver) optionsOf(b core.Binding) (Options, error) {
	if err := b.Validate(); err != nil {
		return Options{}, err
	}
	if b.IsTopic {
		return d.topicOptionsOf(b)
	}
	o, err := core.OptionsOf(b, d.options)
	if err == nil && !o.isStored {
		o.topics, err = d.topicBindings(b)
	}
	if err != nil {
		return o, err
	}
	o = o.withDefaults()
	if b.Content == core.ContentForeign && o.Delay == DelayTTL {
		return o, core.SetupKeyf("amqp.delay", "process %s: amqp.delay: ttl would return retries to queue %q, which holds other programs' messages: use amqp.delay: tiers", b.Process, b.Queue)
	}
	if o.OwnPrefix != "" && len(ownprefix.Name(o.OwnPrefix, b.Queue)) > maxQueueName {
		return o, core.Setupf("process %s: own_prefix and the queue's name have more than %d bytes together: shorten them", b.Process, maxQueueName-len(".from."))
	}
	return o, o.check()
}

// maxDeclaring is how many starting processes declare their queues at once. Quorum queues are slow to
// create, so with hundreds at once every call would run out of time, and each repeat would add load.
const maxDeclaring = 8

// limitDeclaring runs declare when fewer than maxDeclaring others run.
func (d *Driver) limitDeclaring(ctx context.Context, declare func() error) error {
	select {
	case d.declaring <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("wait for other processes to declare their queues: %w", context.Cause(ctx))
	}
	defer func() { <-d.declaring }()
	return declare()
}

// connected runs call on a temporary connection.
func (d *Driver) connected(ctx context.Context, b core.Binding, purpose string, call func(*broker.Conn, topology.Topology) error) error {
	o, err := d.optionsOf(b)
	if err != nil {
		return err
	}
	return d.dialer.Do(ctx, nameOf(b, purpose), func(c *broker.Conn) error { return call(c, newTopology(b, o)) })
}

// nameOf returns a connection name or consumer tag that identifies the process at the broker.
func nameOf(b core.Binding, purpose string) string {
	return onThisHost(fmt.Sprintf("%s/%d %s", b.Process, b.Replica, purpose))
}

func onThisHost(what string) string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown host"
	}
	return fmt.Sprintf("%s on %s, pid %d", what, host, os.Getpid())
}

// checkURL validates a transport URL. The error completes a sentence that starts with the URL's
// name. It never contains the password.
func checkURL(text string) error {
	_, err := broker.ParseURL(text)
	return err
}
