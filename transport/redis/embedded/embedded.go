// Package embedded, for applications, runs the Redis transport on an in-process server, for demos and
// examples. Jobs are lost when the program exits.
package embedded

import (
	"context"
	"fmt"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/redis"
)

// blockTimeout is the timeout of BLMOVE. The server has no CLIENT UNBLOCK, so a shutdown may
// take this much longer. Other programs that use the server must set it too.
const blockTimeout = 100 * time.Millisecond

// Driver is a redis.Driver with its own in-process server.
type Driver struct {
	*redis.Driver
	server     *miniredis.Miniredis
	stopExpiry *func() // a pointer keeps Driver comparable
}

var _ core.Driver = (*Driver)(nil)

// New starts the server and returns its driver; Close stops both. A binding's options
// replace o.
func New(o redis.Options) (*Driver, error) {
	server, err := miniredis.Run()
	if err != nil {
		return nil, fmt.Errorf("start the embedded redis: %w", err)
	}
	driver, err := redis.Open(url(server), o)
	if err != nil {
		server.Close()
		return nil, err
	}
	return &Driver{Driver: driver, server: server, stopExpiry: new(expireKeys(server))}, nil
}

// expireKeys makes time pass for the TTLs of keys, which miniredis does not do by itself.
func expireKeys(server *miniredis.Miniredis) (stop func()) {
	last := time.Now()
	return wait.Every(context.Background(), 250*time.Millisecond, func() {
		now := time.Now()
		server.FastForward(now.Sub(last))
		last = now
	})
}

// URL returns the server's URL, for other drivers and programs.
func (d *Driver) URL() string { return url(d.server) }

func url(server *miniredis.Miniredis) string { return "redis://" + server.Addr() + "/0" }

// OpenSource opens a source with blockTimeout as its timeout.
func (d *Driver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	return d.Driver.OpenSource(ctx, adapted(b), n)
}

// OpenPublisher opens a publisher that waits for no replicas.
func (d *Driver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	return d.Driver.OpenPublisher(ctx, adapted(b))
}

// adapted overrides the options that the server cannot support.
func adapted(b core.Binding) core.Binding {
	var o redis.Options
	switch own := b.Options.(type) {
	case redis.Options:
		o = own
	case *redis.Options:
		o = *own
	}
	o.Block = blockTimeout
	o.WaitReplicas = 0
	b.Options = o
	return b
}

// Close closes the driver and stops its server.
func (d *Driver) Close(ctx context.Context) error {
	err := d.Driver.Close(ctx)
	(*d.stopExpiry)()
	d.server.Close()
	return err
}
