package redis

import (
	"context"
	"fmt"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/goconsumer/consumer/core"
)

// How long one command may take. A driver that waits longer for an answer cannot
// tell a slow server from a dead one before its lease is in danger.
const (
	dialTimeout    = 2 * time.Second
	commandTimeout = 3 * time.Second
)

// Driver is one Redis endpoint. Its sources and publishers share one client for
// commands, on a Cluster one for each node; each wait at a server has a connection of
// its own. It is safe for concurrent use.
type Driver struct {
	options  Options
	endpoint *endpoint
	servers  servers
	template goredis.Options // for the connections that wait
	waiters  *waiters
	scripts  scripts

	riskInterval time.Duration
	evictionOnce sync.Once
}

var (
	_ core.Driver      = (*Driver)(nil)
	_ core.Inspector   = (*Driver)(nil)
	_ core.QueuePauser = (*Driver)(nil)
)

// New reads a URL (see the package's comment) and connects when it is first used.
// options are the defaults for bindings that bring none of their own.
func New(url string, options Options) (*Driver, error) {
	e, err := parseURL(url)
	if err != nil {
		return nil, &core.SetupError{Sentence: "the URL of a redis transport " + err.Error()}
	}
	return newDriver(e, options)
}

func newDriver(e *endpoint, options Options) (*Driver, error) {
	if err := options.withDefaults().check(); err != nil {
		return nil, err
	}
	options = options.withDefaults()
	o := &e.options
	o.MaxRetries = -1 // a call whose reply was lost is never repeated behind our back
	o.DialerRetries = 1
	o.DialTimeout = dialTimeout
	o.ReadTimeout = commandTimeout
	o.WriteTimeout = commandTimeout
	o.PoolTimeout = commandTimeout
	o.ContextTimeoutEnabled = true
	o.PipelinePoolSize = -1
	o.PoolSize = options.Pool
	if options.TLS != nil && o.TLSConfig != nil {
		config := options.TLS.Clone() // without a ServerName the host of each address is expected
		config.InsecureSkipVerify = config.InsecureSkipVerify || o.TLSConfig.InsecureSkipVerify
		o.TLSConfig = config
	}
	if o.Dialer == nil {
		o.Dialer = dialer(o)
	}
	o.DisableIdentity = true
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	d := &Driver{options: options, endpoint: e, template: *o, waiters: &waiters{}, scripts: newScripts(), riskInterval: core.RiskCheckInterval}
	d.servers = newServers(e, d.waiters)
	return d, nil
}

// QuietClient turns off the client library's own log lines, for the whole
// program: the driver reports what fails itself, and in the program's own form.
func QuietClient() { logging.Disable() }

// Close ends the connections. Sources and publishers are closed before.
func (d *Driver) Close(context.Context) error { return d.servers.close() }

// optionsOf are the binding's own options, or the driver's.
func (d *Driver) optionsOf(b core.Binding) (Options, error) {
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return o, err
	}
	o = o.withDefaults()
	return o, o.check()
}

// resolve returns the options and keys of a binding.
func (d *Driver) resolve(b core.Binding) (Options, keys, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return o, keys{}, err
	}
	k, err := d.keysOf(b, o)
	return o, k, err
}

// of is the client for commands on a queue's keys.
func (d *Driver) of(k *keys) *goredis.Client { return d.servers.of(k.slot) }

// keysOf names the keys of b's queue and fails where they cannot work together.
func (d *Driver) keysOf(b core.Binding, o Options) (keys, error) {
	k := newKeys(b, o)
	if err := b.Validate(); err != nil {
		return k, err
	}
	if key := k.clash(); key != "" {
		return k, &core.SetupError{Sentence: fmt.Sprintf("the redis key %s has two uses in queue %s: give each of redis.keys, and dead_letter.prefix, a name of its own", key, b.Queue)}
	}
	if d.endpoint.topology != clustered {
		return k, nil
	}
	if o.KeyStyle != KeyStyleHashtag {
		return k, &core.SetupError{Sentence: fmt.Sprintf("redis.key_style is %s: use hashtag on a Cluster, so that all keys of the queue are in one slot", o.KeyStyle)}
	}
	for _, key := range k.all() {
		if slotOf(key) != k.slot {
			return k, &core.SetupError{Sentence: fmt.Sprintf("the redis key %s is not in the slot of %s: put {%s} into it, so that all keys of the queue are in one slot", key, k.consumers, b.Queue)}
		}
	}
	return k, nil
}
