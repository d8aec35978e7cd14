package redis

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/shared/riskcheck"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/doctor"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/publish"
)

// credentialsHolder keeps the embedded field unexported.
type credentialsHolder = secret.Holder

// Driver is a Redis endpoint. Its sources and publishers share one connection pool per
// node, and one connection on which the node reports changes. Each source also has a connection
// for its blocking wait. It is safe for concurrent use.
type Driver struct {
	credentialsHolder
	connectionGauge
	options Options
	pool    *broker.Pool
	idle    *idleQueues
	finders *sync.Map         // *queueFinder by key prefix
	opening leasetime.Contact // see lease.Manager

	riskInterval time.Duration
	evictionOnce sync.Once
	failoverOnce sync.Once
}

var (
	_ core.Driver         = (*Driver)(nil)
	_ core.Inspector      = (*Driver)(nil)
	_ core.QueuePauser    = (*Driver)(nil)
	_ transport.Diagnoser = (*Driver)(nil)
)

// Open returns a driver for a URL such as redis://host:6379/0. It connects on first use.
// options apply to bindings that have none of their own.
func Open(url string, options Options) (*Driver, error) {
	e, err := broker.ParseURL(url)
	if err != nil {
		return nil, &core.SetupError{Sentence: "the URL of a redis transport " + err.Error()}
	}
	if options.Credentials != nil {
		e.Follow(url, options.Credentials)
	}
	return newDriver(e, options)
}

func newDriver(e *broker.Endpoint, options Options) (*Driver, error) {
	options = options.withDefaults()
	if err := options.check(); err != nil {
		return nil, err
	}
	pool := broker.NewPool(e, options.Pool, options.TLS)
	d := &Driver{
		credentialsHolder: secret.Hold(options.Credentials),
		options:           options, pool: pool,
		idle: &idleQueues{countsByIdentity: map[string]*idleCounts{}}, riskInterval: riskcheck.Interval,
		finders: new(sync.Map),
	}
	d.connectionGauge = connlimit.NewGauge(connectionMeter{d})
	return d, nil
}

// checkURL validates a transport URL. The error, such as "has no host", completes a
// sentence that starts with the URL's name. It never contains the password.
func checkURL(text string) error {
	_, err := broker.ParseURL(text)
	return err
}

// QuietClient disables go-redis's logging for the whole program. The driver reports
// failures through the program's own logger.
func QuietClient() { logging.Disable() }

// Capabilities returns the driver's capabilities, which do not depend on the server.
func (d *Driver) Capabilities() core.Capabilities {
	return core.Capabilities{
		Delay:         core.SupportEmulated,
		Priority:      core.SupportNative,
		OrderKey:      core.SupportEmulated,
		Keyed:         true,
		FullReceives:  true,
		CrashCount:    core.SupportWeaker,
		AtomicSettle:  core.SupportNative,
		DeadLetterCap: core.SupportNative,
		Notes: []string{
			"a worker that alone cannot reach the server for longer than its lease counts as crashed",
			"redis replicates asynchronously: without wait_replicas, a failover can lose the latest publishes and acknowledgements",
		},
	}
}

// OpenPublisher returns a publisher for b's queue. It connects on the first Publish.
func (d *Driver) OpenPublisher(_ context.Context, b core.Binding) (core.PublishPort, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return &publish.Publisher{Queue: q}, nil
}

// Diagnose implements transport.Diagnoser.
func (d *Driver) Diagnose(ctx context.Context, b core.Binding) ([]transport.Finding, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	// This goes first: it tests the login, and on a Cluster it finds the queue's node.
	objects, err := d.DiffTopology(ctx, b)
	if err != nil {
		return nil, err
	}
	return doctor.Diagnose(ctx, q, objects)
}

// Close closes the connections. Close the sources and publishers first.
func (d *Driver) Close(context.Context) error { return d.pool.Close() }

// optionsOf returns the binding's options, or else the driver's.
func (d *Driver) optionsOf(b core.Binding) (Options, error) {
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return o, err
	}
	o = o.withDefaults()
	return o, o.check()
}

// resolve validates a binding and returns its queue and options.
func (d *Driver) resolve(b core.Binding) (*broker.Queue, Options, error) {
	o, err := d.optionsOf(b)
	if err == nil && b.Content == core.ContentForeign && o.KeyStyle == KeyStyleSwoolefy {
		err = core.SetupKeyf("redis.key_style", "redis.key_style is swoolefy, whose workers read only envelopes: leave it out, and name the list in redis.keys.ready")
	}
	naming := namingOf(b, o)
	naming.Cluster = d.pool.Endpoint.Mode == broker.Cluster
	k := keyspace.New(naming)
	if err := cmp.Or(err, b.Validate(), d.checkKeys(b.Queue, o.KeyStyle, k)); err != nil {
		return nil, o, err
	}
	return &broker.Queue{Pool: d.pool, Binding: b, Keys: k, WaitReplicas: o.WaitReplicas, HasRecords: o.Records, Prefix: o.Prefix}, o, nil
}

func (d *Driver) checkKeys(queue string, style KeyStyle, k *keyspace.Keys) error {
	if key := k.Clash(); key != "" {
		return core.SetupKeyf("redis.keys", "the redis key %s has two uses in queue %s: give each of redis.keys, and dead_letter.prefix, a name of its own", key, queue)
	}
	if d.pool.Endpoint.Mode != broker.Cluster {
		return nil
	}
	if style != KeyStyleHashtag {
		return core.SetupKeyf("redis.key_style", "redis.key_style is %s: use hashtag on a Cluster, so that all keys of the queue are in one slot", style)
	}
	for _, key := range k.All() {
		if keyspace.Slot(key) != k.Slot {
			return core.Setupf("the redis key %s is not in the slot of %s: put {%s} into it, so that all keys of the queue are in one slot", key, k.Leases, queue)
		}
	}
	return nil
}
