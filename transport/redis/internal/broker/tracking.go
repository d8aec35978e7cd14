package broker

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/wait"
)

const (
	// probeInterval is the time between two probes of a tracking connection, and the time in which
	// the server must answer one for the watches to stay quiet.
	probeInterval = time.Second
	// The time until the next attempt to open a tracking connection.
	retryAfterFailure = 200 * time.Millisecond
	retryAfterRefusal = 10 * time.Minute
)

// trackingConn is a connection with CLIENT TRACKING on. The server remembers the keys that it reads,
// and pushes the first change of each.
//
// go-redis reads pushes only while it waits for a reply. So it only logs in, and the trackingConn
// then takes over the socket.
type trackingConn struct {
	set  *watchSet
	node string

	alive  context.Context // its cause is why the connection has ended
	end    context.CancelCauseFunc
	opened chan struct{} // closed once socket is set
	done   chan struct{} // closed when the goroutines have ended
	socket net.Conn

	// writing is held while a request is added to waiting and sent, so both happen in the same order.
	writing sync.Mutex
	mu      sync.Mutex
	waiting []chan message // one for each request without a reply

	// The lock of set guards these.
	watchers map[string][]*Watch
	failed   bool
	retryAt  time.Time
}

// startTracking connects to the master of a slot in the background.
func startTracking(p *Pool, node string, slot int) *trackingConn {
	c := &trackingConn{
		set: &p.watches, node: node, watchers: map[string][]*Watch{},
		opened: make(chan struct{}), done: make(chan struct{}),
	}
	c.alive, c.end = context.WithCancelCause(context.Background())
	go func() {
		defer close(c.done)
		c.end(c.run(p, slot))
		c.markFailed()
		c.invalidateAll()
	}()
	return c
}

// run returns the error that has ended the connection.
func (c *trackingConn) run(p *Pool, slot int) error {
	dedicated := p.newBlockingConn(slot, 0, ByDisconnect, nil) // a failover disconnects it
	defer dedicated.Close()
	session := dedicated.Client.Conn() // keeps go-redis from using the socket
	defer func() { _ = session.Close() }()
	defer context.AfterFunc(c.alive, dedicated.disconnect)()

	if err := enableTracking(c.alive, session); err != nil {
		return err
	}
	socket, addr := dedicated.socket()
	if c.node != "" && addr != c.node { // the slot has moved meanwhile
		return errNotWatching
	}
	if err := socket.SetDeadline(time.Time{}); err != nil {
		return err
	}
	c.socket = socket
	close(c.opened)

	var prober sync.WaitGroup
	defer prober.Wait()
	prober.Go(c.probe)
	err := c.read()
	c.end(err)
	return err
}

func enableTracking(ctx context.Context, session *goredis.Conn) error {
	hello, err := session.Do(ctx, "HELLO").Result()
	if err != nil && !IsUnavailableCommand(err) {
		return err
	}
	if _, resp3 := hello.(map[any]any); !resp3 { // RESP2 accepts CLIENT TRACKING, but has no pushes
		return ErrNoTracking
	}
	err = session.Do(ctx, "CLIENT", "TRACKING", "ON").Err()
	if err != nil && !isDown(err) {
		return ErrNoTracking
	}
	return err
}

func (c *trackingConn) markFailed() {
	pause := retryAfterFailure
	if errors.Is(context.Cause(c.alive), ErrNoTracking) {
		pause = retryAfterRefusal
	}
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	c.failed = true
	c.retryAt = time.Now().Add(pause)
}

func (c *trackingConn) invalidateAll() {
	c.set.invalidate(func(w *Watch) bool { return w.conn == c })
}

// read passes on pushes and replies until the connection fails.
func (c *trackingConn) read() error {
	in := bufio.NewReader(c.socket)
	for {
		m, err := readMessage(in)
		if err != nil {
			return err
		}
		if !m.isPush {
			c.answer(m)
			continue
		}
		if len(m.texts) == 0 || m.texts[0] != "invalidate" {
			continue
		}
		keys := m.texts[1:]
		if len(keys) == 0 {
			// An invalidation without keys follows FLUSHALL.
			c.invalidateAll()
			continue
		}
		c.set.invalidateKeys(c, keys)
	}
}

func (c *trackingConn) answer(reply message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting) == 0 {
		c.end(errProtocol)
		return
	}
	c.waiting[0] <- reply
	c.waiting = c.waiting[1:]
}

// probe makes sure that silence means that nothing has changed. It sends TIME, because the ACLs in
// the manual do not include PING.
func (c *trackingConn) probe() {
	for wait.Sleep(c.alive, probeInterval) {
		late := time.AfterFunc(probeInterval, c.invalidateAll)
		_, err := c.call(c.alive, []string{"TIME"})
		late.Stop()
		if isDown(err) {
			c.invalidateAll()
		}
	}
}

func (c *trackingConn) awaitOpen(ctx context.Context) error {
	select {
	case <-c.opened:
	case <-c.alive.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	return context.Cause(c.alive)
}

// call sends a command and returns its reply if that is a number.
func (c *trackingConn) call(ctx context.Context, words []string) (int64, error) {
	timeout := time.AfterFunc(CommandTimeout, func() { c.end(context.DeadlineExceeded) })
	defer timeout.Stop()
	replies := make(chan message, 1)
	c.writing.Lock()
	c.mu.Lock()
	c.waiting = append(c.waiting, replies)
	c.mu.Unlock()
	_, err := c.socket.Write(encodeCommand(words))
	c.writing.Unlock()
	if err != nil {
		c.end(err)
	}
	select {
	case reply := <-replies:
		return reply.number, reply.err
	case <-c.alive.Done():
		return 0, context.Cause(c.alive)
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// close waits for the goroutines of an open connection. A dial ends by itself.
func (c *trackingConn) close() {
	c.end(net.ErrClosed)
	select {
	case <-c.opened:
		<-c.done
	default:
	}
}
