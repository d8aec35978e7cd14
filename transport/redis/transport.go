package redis

import (
	"regexp"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

// Transport makes Redis selectable in a config file.
func Transport() transport.Transport {
	var schemes []string
	tlsSchemes := map[string]string{}
	for _, name := range []string{"redis", "valkey"} {
		for _, suffix := range []string{"", "+sentinel", "+cluster"} {
			plain, secure := name+suffix, name+"s"+suffix
			schemes, tlsSchemes[plain] = append(schemes, plain, secure), secure
		}
	}
	for _, socket := range []string{"unix", "redis+unix", "valkey+unix"} {
		schemes, tlsSchemes[socket] = append(schemes, socket), "rediss"
	}
	return transport.Transport{
		Name:          "redis",
		Title:         "Redis",
		Schemes:       schemes,
		TLSSchemes:    tlsSchemes,
		QueueName:     schema.Pattern(`^\P{Cc}{1,1000}$`, "must be 1 to 1000 characters without control characters"),
		Credentials:   true,
		CheckURL:      checkURL,
		Keys:          []schema.Key{{Name: "redis", Keys: configKeys(), Doc: "Options of a process on Redis."}},
		Configure:     configure,
		PoolKey:       "redis.pool",
		DeadLetterCap: true,
		Traits:        transport.Traits{HostsStores: true, Keyed: true},
		Open: func(e transport.Endpoint) (core.Driver, error) {
			return Open(e.URL, Options{TLS: e.TLS, Credentials: e.Credentials, Pool: e.Pool})
		},
	}
}

func configKeys() []schema.Key {
	d := Options{}.withDefaults()
	return []schema.Key{
		{Name: "prefix", Type: schema.Pattern(`^[^{}\s]*$`, "must not contain braces or spaces"), Default: d.Prefix,
			Doc: "Prefix of every key except the dead-letter list."},
		{Name: "key_style", Type: schema.Enum("hashtag", "plain", "swoolefy"), Default: string(d.KeyStyle),
			Doc: "Naming scheme of the keys. A Cluster needs hashtag."},
		{Name: "keys", Doc: "Key names that replace those of key_style.", Keys: []schema.Key{
			{Name: "ready", Type: schema.NonEmpty(), Doc: "List of ready jobs."},
			{Name: "priority", Type: schema.NonEmpty(), Doc: "One list for all priorities above normal."},
			{Name: "delay", Type: schema.NonEmpty(), Doc: "Sorted set of delayed jobs."},
			{Name: "dead", Type: schema.NonEmpty(), Doc: "List of dead letters."},
		}},
		{Name: "lease", Type: schema.Duration(time.Second), Default: d.Lease,
			Doc: "A worker that is silent for this long counts as crashed, and its jobs are requeued."},
		{Name: "delay_poll", Type: schema.Duration(time.Millisecond), Default: d.DelayPoll,
			Doc: "Polling interval for delayed jobs that other programs add."},
		{Name: "sweep", Type: schema.Duration(time.Millisecond), Doc: "Interval between checks for crashed workers. The default is half of lease."},
		{Name: "block", Type: schema.Duration(time.Millisecond), Default: d.Block, Doc: "Timeout of one blocking wait for a job."},
		{Name: "pool", Type: schema.Int(1, 100_000), Default: d.Pool, Doc: "Connections for commands. Processes on one transport share the largest pool."},
		{Name: "wait_replicas", Type: schema.Int(0, 1000), Default: 0, Doc: "Replicas that must confirm each publish and acknowledgement. On Sentinel, hosts warn if the key is absent. An explicit 0 accepts the loss of jobs at a failover, and ends the warning."},
	}
}

var reservedSuffix = regexp.MustCompile(`:(critical|high|medium|low|raw|replay)$`)

func configure(p transport.Process) any {
	p.SetDefault("redis.sweep", transport.Get[time.Duration](p, "redis.lease")/2)
	o := Options{
		Prefix:   transport.Get[string](p, "redis.prefix"),
		KeyStyle: KeyStyle(transport.Get[string](p, "redis.key_style")),
		Keys: Keys{
			Ready:    transport.Get[string](p, "redis.keys.ready"),
			Priority: transport.Get[string](p, "redis.keys.priority"),
			Delay:    transport.Get[string](p, "redis.keys.delay"),
			Dead:     transport.Get[string](p, "redis.keys.dead"),
		},
		DeadPrefix:   transport.Get[string](p, "dead_letter.prefix"),
		Lease:        transport.Get[time.Duration](p, "redis.lease"),
		DelayPoll:    transport.Get[time.Duration](p, "redis.delay_poll"),
		Sweep:        transport.Get[time.Duration](p, "redis.sweep"),
		Block:        transport.Get[time.Duration](p, "redis.block"),
		Pool:         transport.Get[int](p, "redis.pool"),
		WaitReplicas: transport.Get[int](p, "redis.wait_replicas"),
		Records:      transport.Get[string](p, "library") == "nestjs",
	}
	o.declinesWait = declinesWait(p)
	if o.KeyStyle == KeyStylePlain && reservedSuffix.MatchString(transport.Get[string](p, "queue")) {
		p.Errorf("queue", "has a suffix that key_style: plain uses for the keys of another queue: rename it, or use key_style: hashtag")
	}
	validateKeyNames(p, o)
	return o
}

// declinesWait tells a written wait_replicas: 0 from the default, by reading the key with another default.
func declinesWait(p transport.Process) bool {
	const key = "redis.wait_replicas"
	p.SetDefault(key, 1)
	defer p.SetDefault(key, 0)
	return transport.Get[int](p, key) == 0
}

// validateKeyNames reports keys that have two uses or lie in another Cluster slot.
func validateKeyNames(p transport.Process, o Options) {
	queue := transport.Get[string](p, "queue")
	scheme, _, _ := strings.Cut(p.URL(), "://")
	onCluster := strings.HasSuffix(scheme, "+cluster")
	clash := clashOf(core.Binding{Queue: queue, Priority: core.PriorityMode(transport.Get[string](p, "priority"))}, o)
	roles := map[string]string{}
	for _, role := range []string{"ready", "priority", "delay", "dead"} {
		key := transport.Get[string](p, "redis.keys."+role)
		if key == "" {
			continue
		}
		if other, taken := roles[key]; taken {
			p.Errorf("redis.keys."+role, "is the same key as %s; give each a name of its own", other)
			clash = ""
		}
		roles[key] = role
		if onCluster && !sameSlot(key, "{"+queue+"}") {
			p.Errorf("redis.keys."+role, "must have {%s} in it on a Cluster, so that all keys of the queue are in one slot", queue)
		}
	}
	if role := roles[clash]; role != "" {
		p.Errorf("redis.keys."+role, "is a key that the queue has already; give it a name of its own")
	}
	if onCluster && o.KeyStyle != KeyStyleHashtag {
		p.Errorf("redis.key_style", "must be hashtag on a Cluster, so that all keys of the queue are in one slot")
	}
}

var _ brokerops.DeadLetterHost = (*Driver)(nil)

// HostDeadLetters implements brokerops.DeadLetterHost.
func (d *Driver) HostDeadLetters(b core.Binding, prefix string, dropped func(n int, ids []string)) (core.DeadSink, error) {
	b.Options = Options{DeadPrefix: prefix}
	return d.deadLettersOf(b, dropped)
}
