package broker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
)

// watchTimeout bounds how long a stalled tracking connection delays an owner's own read.
const watchTimeout = 500 * time.Millisecond

// ErrNoTracking means that the server or the user's ACL does not allow a Watch. The caller polls.
var ErrNoTracking = errors.New("the server does not report changes of keys")

var errNotWatching = errors.New("the keys are not watched")

// Watch tells its owner that keys have not changed, so that it need not read them again. The owner
// calls Arm, then reads the keys on any connection. That result holds for as long as Quiet is true.
//
// All watches of a pool share one connection per node. A watch also stops being quiet if that
// connection breaks or stalls, or if the keys move to another node. Calls of Arm and Add must not
// overlap.
type Watch struct {
	pool    *Pool
	slot    int
	changed chan struct{} // capacity 1

	// The lock of the pool's watchSet guards these.
	conn   *trackingConn // nil unless the watch is quiet
	keys   []string
	closed bool
}

// watchSet holds the watches of a pool and their connections. Its lock is taken after the router's.
type watchSet struct {
	mu   sync.Mutex
	open map[*Watch]struct{}
	// conns has the connection to each node, under its name from Router.node. A failed one stays until it is replaced.
	conns map[string]*trackingConn
}

// NewWatch returns a watch for keys in a hash slot. The caller closes it.
func (p *Pool) NewWatch(slot int) *Watch {
	w := &Watch{pool: p, slot: slot, changed: make(chan struct{}, 1)}
	p.watches.mu.Lock()
	defer p.watches.mu.Unlock()
	p.watches.open[w] = struct{}{}
	return w
}

// Arm starts to watch keys in place of the previous ones, and returns how many of them exist.
func (w *Watch) Arm(ctx context.Context, keys ...string) (existing int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	w.Forget()
	conn, err := w.connect(ctx)
	if err != nil {
		return 0, err
	}
	set := &w.pool.watches
	set.mu.Lock()
	select {
	case <-w.changed:
	default:
	}
	w.conn = conn
	set.mu.Unlock()
	return w.track(ctx, conn, keys)
}

// Add watches further keys, and fails if the watch is not quiet. Once it has returned, Quiet
// reflects every change that the server made before the call.
func (w *Watch) Add(ctx context.Context, keys ...string) error {
	w.pool.watches.mu.Lock()
	conn := w.conn
	w.pool.watches.mu.Unlock()
	if conn == nil {
		return errNotWatching
	}
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	_, err := w.track(ctx, conn, keys)
	return err
}

// track registers the watch for the keys, and then makes the server track them with EXISTS. A push can
// follow the reply at once, and in the other order it would find no watch to invalidate.
func (w *Watch) track(ctx context.Context, conn *trackingConn, keys []string) (existing int64, err error) {
	set := &w.pool.watches
	set.mu.Lock()
	for _, key := range keys {
		if w.conn == conn && !slices.Contains(w.keys, key) {
			w.keys = append(w.keys, key)
			conn.watchers[key] = append(conn.watchers[key], w)
		}
	}
	set.mu.Unlock()
	existing, err = conn.call(ctx, append([]string{"EXISTS"}, keys...))
	if err != nil {
		w.Forget()
	}
	if IsUnavailableCommand(err) {
		err = ErrNoTracking
	}
	return existing, err
}

// connect returns the working connection to the watch's node.
func (w *Watch) connect(ctx context.Context) (*trackingConn, error) {
	node, known := w.pool.node(w.slot)
	set := &w.pool.watches
	set.mu.Lock()
	if !known || w.closed {
		set.mu.Unlock()
		return nil, errNotWatching
	}
	conn := set.conns[node]
	if conn == nil || (conn.failed && time.Now().After(conn.retryAt)) {
		conn = startTracking(w.pool, node, w.slot)
		set.conns[node] = conn
	}
	set.mu.Unlock()
	return conn, conn.awaitOpen(ctx)
}

// Quiet reports whether the keys are unchanged since Arm.
func (w *Watch) Quiet() bool {
	w.pool.watches.mu.Lock()
	defer w.pool.watches.mu.Unlock()
	return w.conn != nil
}

// Changed receives a value when the watch stops being quiet, unless its owner is the cause.
func (w *Watch) Changed() <-chan struct{} { return w.changed }

// Forget ends the quiet. The owner calls it when its read has failed.
func (w *Watch) Forget() {
	w.pool.watches.mu.Lock()
	defer w.pool.watches.mu.Unlock()
	w.forgetLocked()
}

func (w *Watch) forgetLocked() {
	for _, key := range w.keys {
		others := slices.DeleteFunc(w.conn.watchers[key], func(other *Watch) bool { return other == w })
		w.conn.watchers[key] = others
		if len(others) == 0 {
			delete(w.conn.watchers, key)
		}
	}
	w.conn = nil
	w.keys = nil
}

// Close ends the watch. The last watch of a pool closes the connections.
func (w *Watch) Close() {
	var unused map[string]*trackingConn
	set := &w.pool.watches
	set.mu.Lock()
	w.forgetLocked()
	w.closed = true
	delete(set.open, w)
	if len(set.open) == 0 {
		unused = set.conns
		set.conns = map[string]*trackingConn{}
	}
	set.mu.Unlock()
	for _, conn := range unused {
		conn.close()
	}
}

func (s *watchSet) closeAll() {
	s.mu.Lock()
	open := slices.Collect(maps.Keys(s.open))
	s.mu.Unlock()
	for _, w := range open {
		w.Close()
	}
}

// invalidateKeys ends the quiet of the watches of keys.
func (s *watchSet) invalidateKeys(conn *trackingConn, keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range keys {
		for _, w := range slices.Clone(conn.watchers[key]) {
			w.invalidateLocked()
		}
	}
}

// invalidate ends the quiet of the watches that match.
func (s *watchSet) invalidate(match func(*Watch) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.open {
		if w.conn != nil && match(w) {
			w.invalidateLocked()
		}
	}
}

func (w *Watch) invalidateLocked() {
	w.forgetLocked()
	notify.Wake(w.changed)
}
