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
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/management"
	"github.com/goconsumer/consumer/transport/amqp/internal/redelivery"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// Driver is one RabbitMQ endpoint. Each source and each publisher has connections of
// its own, so that the broker can slow down publishes without holding up consuming.
// It is safe for concurrent use.
type Driver struct {
	options Options
	dialer  *broker.Dialer
	pardons *redelivery.Tracker
	open    openSources
	turn    chan struct{} // cap 1: a charged copy runs, or what came behind one is given back; not both, since what is under way when a copy kills us comes twice

	management   *management.Client // nil without a management URL
	noManagement sync.Once          // logs that policies are not checked
	riskInterval time.Duration
}

var (
	_ core.Driver    = (*Driver)(nil)
	_ core.Inspector = (*Driver)(nil)
)

// New reads an amqp:// or amqps:// URL; nothing is connected yet. options are the
// defaults for bindings that bring none of their own.
func New(url string, options Options) (*Driver, error) {
	config := *cmp.Or(options.Config, &amqp091.Config{})
	config.TLSClientConfig = cmp.Or(options.TLS, config.TLSClientConfig)
	dialer, err := broker.NewDialer(url, config)
	if err != nil {
		return nil, core.Setupf("the URL of the rabbit transport %v", err)
	}
	options = options.withDefaults()
	if err := options.check(); err != nil {
		return nil, err
	}
	api, err := management.New(options.Management, dialer.Endpoint, dialer.TLS)
	if err != nil {
		return nil, err
	}
	return &Driver{
		options: options, dialer: dialer, pardons: redelivery.NewTracker(),
		turn: make(chan struct{}, 1), management: api, riskInterval: core.RiskCheckInterval,
	}, nil
}

// Close implements core.Driver. What has connections was closed before.
func (d *Driver) Close(context.Context) error { return nil }

// optionsOf are the binding's own options, or the driver's.
func (d *Driver) optionsOf(b core.Binding) (Options, error) {
	if err := b.Validate(); err != nil {
		return Options{}, err
	}
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return o, err
	}
	o = o.withDefaults()
	return o, o.check()
}

// connected runs call on a temporary connection.
func (d *Driver) connected(ctx context.Context, b core.Binding, purpose string, call func(*broker.Conn, topology.Topology) error) error {
	o, err := d.optionsOf(b)
	if err != nil {
		return err
	}
	link, err := d.dialer.OpenLink(ctx, nameOf(b, purpose), func(*broker.Link) {})
	if err != nil {
		return err
	}
	defer link.Close(ctx)
	c, err := link.Wait(ctx)
	if err != nil {
		return err
	}
	return call(c, newTopology(b, o))
}

// nameOf is what the broker shows of a connection or consumer of a process.
func nameOf(b core.Binding, purpose string) string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown host"
	}
	return fmt.Sprintf("%s/%d %s on %s, pid %d", b.Process, b.Replica, purpose, host, os.Getpid())
}

// CheckURL says what is wrong with a transport's URL, as the rest of a sentence
// that begins with its name ("has no host"). It shows nothing that may be a password.
func CheckURL(text string) error {
	_, err := broker.ParseURL(text)
	return err
}
