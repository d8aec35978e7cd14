package amqp

import (
	"context"
	"fmt"
	"os"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/redelivery"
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

	management *management // nil = its URL is not known
}

var (
	_ core.Driver    = (*Driver)(nil)
	_ core.Inspector = (*Driver)(nil)
)

// New reads an amqp:// or amqps:// URL; nothing is connected yet. options are the
// defaults for bindings that bring none of their own.
func New(url string, options Options) (*Driver, error) {
	address, err := broker.ParseURL(url)
	if err != nil {
		return nil, core.Setupf("the URL of the rabbit transport %v", err)
	}
	options = options.withDefaults()
	if err := options.check(); err != nil {
		return nil, err
	}
	management, err := newManagement(options.Management, address, options.TLS)
	if err != nil {
		return nil, err
	}
	return &Driver{options: options, dialer: &broker.Dialer{Endpoint: address, TLS: options.TLS}, pardons: redelivery.NewTracker(), turn: make(chan struct{}, 1), management: management}, nil
}

// Close implements core.Driver. What has connections was closed before.
func (d *Driver) Close(context.Context) error { return nil }

// optionsOf are the binding's own options, or the driver's.
func (d *Driver) optionsOf(b core.Binding) (Options, error) {
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return o, err
	}
	o = o.withDefaults()
	return o, o.check()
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
