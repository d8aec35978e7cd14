package nats

import (
	"context"
	"errors"
	"fmt"
	"sync"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

// Driver is one NATS endpoint. Its sources and publishers share a connection.
type Driver struct {
	url     string
	options []natsgo.Option

	mu sync.Mutex
	js jetstream.JetStream // nil until first used
}

var (
	_ core.Driver       = (*Driver)(nil)
	_ core.Inspector    = (*Driver)(nil)
	_ deadletter.Opener = (*Driver)(nil)
)

// New returns a driver that connects when it is first used.
func New(url string, options ...natsgo.Option) *Driver {
	// Without a reconnect buffer, a call that failed during an outage is not sent later.
	defaults := []natsgo.Option{natsgo.MaxReconnects(-1), natsgo.ReconnectBufSize(-1)}
	return &Driver{url: url, options: append(defaults, options...)}
}

func (d *Driver) connect() (jetstream.JetStream, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.js != nil {
		return d.js, nil
	}
	conn, err := natsgo.Connect(d.url, d.options...)
	if errors.Is(err, natsgo.ErrAuthorization) {
		return nil, core.Setupf("NATS refused the login: check the user and password in the URL")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", core.ErrUnavailable, err)
	}
	d.js, err = jetstream.New(conn)
	return d.js, err
}

// Close implements core.Driver.
func (d *Driver) Close(context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.js != nil {
		d.js.Conn().Close()
	}
	return nil
}

// OpenPublisher implements core.Driver.
func (d *Driver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	return d.openQueue(ctx, b)
}

// Inspect implements core.Inspector, which stats and the queue metrics use.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	q, err := d.openQueue(ctx, b)
	if err != nil {
		return core.QueueStats{}, err
	}
	var inFlight int64
	if consumer, err := q.stream.Consumer(ctx, ready); err == nil {
		inFlight = int64(consumer.CachedInfo().NumAckPending)
	} else if !errors.Is(err, jetstream.ErrConsumerNotFound) {
		return core.QueueStats{}, err
	}
	counts, _, err := q.state(ctx)
	return core.QueueStats{
		Ready: new(max(0, counts[ready]-inFlight)), InFlight: &inFlight, Delayed: new(counts[delayed]), Dead: new(counts[dead]),
	}, err
}
