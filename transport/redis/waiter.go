package redis

import (
	"context"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// waiter is one connection on which the server may keep us waiting. Its wait can
// be ended early without losing what the server may have moved meanwhile: the
// server is asked from another connection to end it, and the reply is read.
type waiter struct {
	driver *Driver
	slot   int           // of the keys that it waits at
	block  time.Duration // the longest wait
	stop   stopMethod
	client *goredis.Client // of one connection
	id     atomic.Int64    // the connection's number at the server; 0 = unknown
	// moved: another server may have taken the place of the one that answered so far,
	// and it may lack what that one had answered last.
	moved atomic.Bool

	mu   sync.Mutex
	conn net.Conn
	addr string // of the server that conn is to
	last string // the last server that had the slot, as far as we were told
}

// stopMethod is how a blocking command is ended early.
type stopMethod uint8

const (
	byUnblock    stopMethod = iota // CLIENT UNBLOCK
	byTimeout                      // wait for the reply, which may carry a job
	byDisconnect                   // close the connection
)

// shortBlock limits a wait for jobs on a server without CLIENT UNBLOCK.
const shortBlock = 500 * time.Millisecond

// canUnblock reports whether the server allows CLIENT ID and CLIENT UNBLOCK.
func canUnblock(ctx context.Context, client *goredis.Client) bool {
	const unusedID = math.MaxInt64
	return !isReply(client.ClientID(ctx).Err()) && !isReply(client.ClientUnblock(ctx, unusedID).Err())
}

// unblockEvery is the pause between two requests to end a wait: one that arrives
// before the wait has begun does nothing. unblockLimit is when the connection is
// given up instead.
const (
	unblockEvery = 10 * time.Millisecond
	unblockLimit = 2 * time.Second
)

// redirectPause keeps a wait from running between two servers that each name the
// other one.
const redirectPause = 20 * time.Millisecond

// newWaiter makes a waiter at the server of a slot, for waits of at most block, whose
// connections serve watch if it is not nil.
func newWaiter(d *Driver, slot int, block time.Duration, watch *watch) *waiter {
	w := &waiter{driver: d, slot: slot, block: block}
	o := d.template
	o.PoolSize = 1
	o.ReadTimeout = block + commandTimeout
	o.Dialer = func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, addr, err := d.servers.dial(ctx, slot)
		if err == nil {
			w.enter(conn, addr)
		}
		return conn, err
	}
	onConnect(&o, func(ctx context.Context, c *goredis.Conn) error {
		if w.stop != byUnblock { // then tracking is of no use either
			if watch != nil {
				watch.blind.Store(true)
			}
			return nil
		}
		id, err := c.ClientID(ctx).Result()
		w.id.Store(id)
		if err != nil && !isReply(err) {
			return err
		}
		// A server that does not tell: its waits end by themselves.
		if watch != nil {
			return watch.track(ctx, c)
		}
		return nil
	})
	w.client = goredis.NewClient(&o)
	addHooks(w.client, w)
	if watch != nil {
		watch.attach(w.client)
	}
	d.waiters.add(w)
	return w
}

// DialHook is part of goredis.Hook.
func (w *waiter) DialHook(next goredis.DialHook) goredis.DialHook { return next }

// ProcessHook is part of goredis.Hook.
func (w *waiter) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook {
	return func(ctx context.Context, cmd goredis.Cmder) error {
		err := next(ctx, cmd)
		cmd.SetErr(err) // else the client does it after the hooks
		w.review(cmd)
		return err
	}
}

// ProcessPipelineHook is part of goredis.Hook.
func (w *waiter) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []goredis.Cmder) error {
		err := next(ctx, cmds)
		w.review(cmds...)
		return err
	}
}

// review gives the connection up when the server has answered that it is not the one
// to wait at. The next wait finds the other.
func (w *waiter) review(answers ...goredis.Cmder) {
	if w.driver.servers.learn(answers) {
		w.drop()
		<-time.After(redirectPause)
	}
}

// enter notes a new connection.
func (w *waiter) enter(conn net.Conn, addr string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last != "" && w.last != addr {
		w.moved.Store(true)
	}
	w.conn, w.addr, w.last = conn, addr, addr
}

// leave drops the connection unless it is to addr, which has the slot now.
func (w *waiter) leave(addr string) {
	w.mu.Lock()
	stay := w.addr == addr
	if w.last != addr { // or nobody knows from whom it was taken
		w.moved.Store(true)
	}
	w.last = addr
	w.mu.Unlock()
	if !stay {
		w.drop()
	}
}

// wait runs call, which blocks at the server, and ends it early when stop
// closes. It returns false when the connection had to be given up: what the
// server did is unknown then. It returns only after call has.
func (w *waiter) wait(stop <-chan struct{}, call func(*goredis.Client)) bool {
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		call(w.client)
	}()
	select {
	case <-returned:
		return true
	case <-stop:
	}
	patience := unblockLimit
	if w.id.Load() == 0 {
		patience += w.block
	}
	limit, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	again := time.NewTicker(unblockEvery)
	defer again.Stop()
	for {
		// A failure does not matter: it is asked again, or the connection is given up.
		if id, server := w.id.Load(), w.server(); id != 0 && server != nil {
			server.ClientUnblock(limit, id)
		} else if id != 0 || w.stop == byDisconnect {
			w.drop() // an id is of no use after a failover
		}
		select {
		case <-returned:
			return true
		case <-again.C:
		case <-limit.Done():
			w.drop()
			<-returned
			return false
		}
	}
}

// drop closes the connection under the client, so that a read on it ends.
func (w *waiter) drop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		_ = w.conn.Close()
	}
}

// server is the client for the server that the connection is to.
func (w *waiter) server() *goredis.Client {
	w.mu.Lock()
	addr := w.addr
	w.mu.Unlock()
	return w.driver.servers.at(addr)
}

func (w *waiter) close() {
	w.driver.waiters.remove(w)
	_ = w.client.Close()
}
