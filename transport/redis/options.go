package redis

import (
	"cmp"
	"crypto/tls"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// KeyStyle is a naming scheme for the keys of a queue.
type KeyStyle string

const (
	// KeyStyleHashtag puts the queue's name in braces, so that all keys of a queue
	// are in one Cluster slot.
	KeyStyleHashtag KeyStyle = "hashtag"
	// KeyStylePlain omits the braces.
	KeyStylePlain KeyStyle = "plain"
	// KeyStyleSwoolefy shares the ready, priority, delay and dead-letter keys with
	// Swoolefy's producers and consumers. Due times are in seconds. The bookkeeping keys
	// are those of KeyStyleHashtag.
	KeyStyleSwoolefy KeyStyle = "swoolefy"
)

// Keys overrides key names of the KeyStyle. On a Cluster, all keys of a queue must be in
// one slot.
type Keys struct {
	Ready    string // list for normal priority
	Priority string // one list that replaces those for critical, high and medium
	Delay    string // sorted set of delayed jobs
	Dead     string // dead-letter list; the plain and swoolefy styles append :raw for malformed input
}

// Options configures a process on Redis. Zero fields take the stated defaults.
type Options struct {
	// Prefix starts every key except the dead-letter list. The default is "dq".
	Prefix string
	// KeyStyle is the naming scheme of the keys. The default is hashtag.
	KeyStyle KeyStyle
	// Keys replaces single key names of the KeyStyle.
	Keys Keys
	// DeadPrefix starts the key of the dead-letter list. The default is "job:dead:".
	DeadPrefix string
	// Lease is how long a worker may be silent before it counts as crashed. The default is 15s, and the minimum 1s.
	Lease time.Duration
	// DelayPoll is the polling interval for delayed jobs that other programs add. The default is 1s.
	DelayPoll time.Duration
	// Block is the timeout of one BLMOVE. The default is 5s.
	Block time.Duration
	// Sweep is the interval at which a worker looks for expired leases and reclaims their jobs. The default is
	// half of Lease.
	Sweep time.Duration
	// Pool is the number of connections per node. The default is 10. It is ignored in a binding.
	Pool int
	// TLS applies to a TLS URL. The default trusts the system's CAs. It is ignored in a binding.
	TLS *tls.Config
	// Credentials supply the password of each new connection; see [transport.PasswordFunc]. Only Open reads them.
	Credentials *transport.Credentials `json:"-"`
	// WaitReplicas is how many replicas must acknowledge each publish and settlement; default 0.
	WaitReplicas int
	// Records makes publishes, drains and dead letters update the records that the NestJS module keeps of the jobs.
	Records bool `json:",omitempty"`

	// declinesWait is set if a config file says wait_replicas: 0.
	declinesWait bool
}

func (o Options) withDefaults() Options {
	o.Prefix = cmp.Or(o.Prefix, "dq")
	o.KeyStyle = cmp.Or(o.KeyStyle, KeyStyleHashtag)
	o.DeadPrefix = cmp.Or(o.DeadPrefix, "job:dead:")
	o.Lease = cmp.Or(max(o.Lease, 0), 15*time.Second)
	o.DelayPoll = cmp.Or(max(o.DelayPoll, 0), time.Second)
	o.Block = cmp.Or(max(o.Block, 0), 5*time.Second)
	o.Sweep = cmp.Or(max(o.Sweep, 0), o.Lease/2)
	o.Pool = cmp.Or(max(o.Pool, 0), 10)
	return o
}

func (o Options) check() error {
	switch {
	case o.KeyStyle != KeyStyleHashtag && o.KeyStyle != KeyStylePlain && o.KeyStyle != KeyStyleSwoolefy:
		return core.SetupKeyf("redis.key_style", "redis.key_style %q is unknown: use hashtag, plain or swoolefy", o.KeyStyle)
	case o.Records && (o.KeyStyle != KeyStyleHashtag || o.Keys != Keys{}):
		return core.SetupKeyf("redis.key_style", "library is nestjs, which uses the default key names: remove redis.key_style and redis.keys")
	case o.WaitReplicas < 0:
		return core.SetupKeyf("redis.wait_replicas", "redis.wait_replicas is %d: set 0 or how many replicas must confirm", o.WaitReplicas)
	case o.Lease < time.Second:
		return core.SetupKeyf("redis.lease", "redis.lease is %s: set at least 1s", o.Lease)
	}
	return nil
}

func newKeys(b core.Binding, o Options) *keyspace.Keys { return keyspace.New(namingOf(b, o)) }

func namingOf(b core.Binding, o Options) keyspace.Naming {
	return keyspace.Naming{
		Queue: b.Queue, Prefix: o.Prefix, DeadPrefix: o.DeadPrefix, Levels: b.Priority == core.PriorityLevels,
		Plain: o.KeyStyle == KeyStylePlain, Swoolefy: o.KeyStyle == KeyStyleSwoolefy,
		Ready: o.Keys.Ready, Priority: o.Keys.Priority, Delay: o.Keys.Delay, Dead: o.Keys.Dead,
		Content: b.Content, Lower: b.LowerQueues, Keyed: b.IsKeyed(),
	}
}

// clashOf returns a key that has two uses in b's queue, or "". For example, a list that held
// both jobs and dead letters would never empty.
func clashOf(b core.Binding, o Options) string { return newKeys(b, o.withDefaults()).Clash() }

// sameSlot reports whether two keys have the same Cluster hash slot.
func sameSlot(a, b string) bool { return keyspace.Slot(a) == keyspace.Slot(b) }
