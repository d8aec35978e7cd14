package redis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/doctor"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

// One call reads up to scanPages pages of scanPageSize keys, and examines up to maxExamined new queues.
// After a whole pass, the search rests for restPerPage for each page that it took.
const (
	scanPageSize = 1000
	scanPages    = 50
	maxExamined  = 50
	restPerPage  = time.Second
	maxRest      = 5 * time.Minute
)

var errNoScan = fmt.Errorf("%w: the server does not allow SCAN", errors.ErrUnsupported)

var _ brokerops.QueueFinder = (*Driver)(nil)

// UnservedQueues implements brokerops.QueueFinder. It looks only at keys that have the prefix of a known
// binding and that the ACL admits. On a server with many keys, the search takes several calls.
func (d *Driver) UnservedQueues(ctx context.Context, known []core.Binding) (found []brokerops.UnservedQueue, searching bool, err error) {
	scope := searchScope{ownKeys: map[string]bool{}, plain: map[string]bool{}}
	for _, b := range known {
		o, _ := d.optionsOf(b) // invalid options still name keys
		o = o.withDefaults()
		k := newKeys(b, o)
		for _, key := range slices.Concat(k.Lists, k.Unread(), k.DelaySets()) {
			scope.ownKeys[key] = true
		}
		scope.plain[o.Prefix] = scope.plain[o.Prefix] || o.KeyStyle == KeyStylePlain
	}
	for _, prefix := range slices.Sorted(maps.Keys(scope.plain)) {
		stored, _ := d.finders.LoadOrStore(prefix, &queueFinder{pool: d.pool, prefix: prefix, lock: make(chan struct{}, 1)})
		queues, unfinished, err := stored.(*queueFinder).step(ctx, scope)
		if err != nil {
			return nil, false, err
		}
		found = append(found, queues...)
		searching = searching || unfinished
	}
	return found, searching, nil
}

// searchScope is what the known bindings say about the keys.
type searchScope struct {
	ownKeys map[string]bool
	// plain has each prefix, and whether a binding uses it with key_style: plain. Otherwise keys without
	// braces are another application's.
	plain map[string]bool
}

// queueFinder searches the keys with one prefix, a part with each call.
type queueFinder struct {
	pool   *broker.Pool
	prefix string
	lock   chan struct{} // holds a value during a call, and so guards the other fields

	// cursors has the SCAN position of each node that this pass has yet to finish.
	cursors     map[*goredis.Client]uint64
	pagesInPass int
	restUntil   time.Time
	refused     bool // the latest pass could not use SCAN
	// pending has the queues that this pass has seen and not examined yet.
	pending  []keyspace.Naming
	unserved []keyspace.Naming
	passed   bool // a whole pass has been examined
}

func (f *queueFinder) step(ctx context.Context, scope searchScope) (found []brokerops.UnservedQueue, searching bool, err error) {
	select {
	case f.lock <- struct{}{}:
		defer func() { <-f.lock }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	const op = "look for queues without a worker"
	q := f.queue(keyspace.Naming{Queue: "doctor", Prefix: f.prefix})
	err = f.scan(ctx, q, scope)
	if err != nil {
		return nil, false, q.WrapSetup(op, err)
	}
	if f.refused {
		return nil, false, errNoScan
	}
	examined := min(len(f.pending), maxExamined)
	var unserved []keyspace.Naming
	for _, naming := range slices.Concat(f.unserved, f.pending[:examined]) {
		if len(found) == brokerops.MaxUnservedQueues || containsQueue(unserved, naming) {
			continue
		}
		queue, err := examine(ctx, f.queue(naming), scope)
		if err != nil {
			return nil, false, q.WrapSetup(op, err)
		}
		if queue.Jobs > 0 {
			unserved = append(unserved, naming)
			found = append(found, queue)
		}
	}
	f.unserved = unserved
	f.pending = f.pending[examined:]
	isPassComplete := len(f.cursors) == 0 && len(f.pending) == 0
	f.passed = f.passed || isPassComplete
	return found, !f.passed, nil
}

func (f *queueFinder) queue(naming keyspace.Naming) *broker.Queue {
	return &broker.Queue{Pool: f.pool, Binding: core.Binding{Queue: naming.Queue}, Keys: keyspace.New(naming)}
}

func containsQueue(all []keyspace.Naming, n keyspace.Naming) bool {
	return slices.ContainsFunc(all, func(other keyspace.Naming) bool { return other.Queue == n.Queue && other.Plain == n.Plain })
}

// scan continues the pass, or starts one after the rest, and adds the queues that it sees to f.pending.
func (f *queueFinder) scan(ctx context.Context, q *broker.Queue, scope searchScope) error {
	if len(f.cursors) == 0 {
		if time.Now().Before(f.restUntil) {
			return nil
		}
		err := f.startPass(ctx, q)
		if err != nil {
			return err
		}
	}
	budget := scanPages
	for node := range f.cursors {
		for more := true; more && budget > 0 && len(f.pending) < maxExamined; budget-- {
			keys, next, err := node.Scan(ctx, f.cursors[node], keyspace.QueuePattern(f.prefix), scanPageSize).Result()
			if broker.IsUnavailableCommand(err) {
				f.refuse()
				return nil
			}
			if err != nil {
				if ctx.Err() == nil {
					// The node may be gone, so the next call starts with the masters of that time.
					f.cursors = nil
				}
				return err
			}
			f.addQueues(keys, scope)
			f.pagesInPass++
			f.cursors[node] = next
			more = next != 0
			if !more {
				delete(f.cursors, node)
				f.restUntil = time.Now().Add(min(time.Duration(f.pagesInPass)*restPerPage, maxRest))
			}
		}
	}
	return nil
}

func (f *queueFinder) startPass(ctx context.Context, q *broker.Queue) error {
	// This command also loads the slots of a Cluster.
	err := q.Client().Time(ctx).Err()
	if err != nil {
		return err
	}
	if !doctor.Permits(ctx, q, "SCAN", "0") {
		f.refuse()
		return nil
	}
	f.refused = false
	f.pagesInPass = 0
	f.cursors = map[*goredis.Client]uint64{}
	for _, node := range f.pool.Masters() {
		f.cursors[node] = 0
	}
	return nil
}

func (f *queueFinder) refuse() {
	f.refused = true
	f.cursors = nil
	f.restUntil = time.Now().Add(maxRest)
}

func (f *queueFinder) addQueues(keys []string, scope searchScope) {
	for _, key := range keys {
		naming, ok := keyspace.QueueOf(f.prefix, key)
		if ok && !scope.ownKeys[key] && (!naming.Plain || scope.plain[f.prefix]) && !containsQueue(f.pending, naming) {
			f.pending = append(f.pending, naming)
		}
	}
}

// examine counts the due jobs of a queue. It finds none in a queue that is known or has a worker, and none in
// keys that the ACL denies or that are not a queue's.
func examine(ctx context.Context, q *broker.Queue, scope searchScope) (found brokerops.UnservedQueue, err error) {
	k := q.Keys
	if scope.ownKeys[k.Ready] || !doctor.Permits(ctx, q, "ZCOUNT", k.Leases, "0", "0") {
		return found, nil
	}
	isServed, err := hasWorkers(ctx, q)
	if isServed || isForeignKey(err) {
		return found, nil
	}
	if err != nil {
		return found, err
	}
	c, err := countJobs(ctx, q, nil)
	if isForeignKey(err) {
		return found, nil
	}
	// Without a worker, the jobs in flight are those of one that has crashed.
	return brokerops.UnservedQueue{Queue: q.Binding.Queue, Jobs: c.ready + c.inFlight, OldestSeconds: c.oldest}, err
}

// isForeignKey reports whether a command failed because the ACL denies a key, or the key has another type.
func isForeignKey(err error) bool {
	return setuperr.Is(err) || goredis.HasErrorPrefix(err, "NOPERM") || goredis.HasErrorPrefix(err, "WRONGTYPE")
}
