package confirm

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Lease is the right of one source or publish port to borrow a connection from a Pool. Its
// publishers use the same connection. It is safe for concurrent use.
type Lease struct {
	pool    *Pool
	onState func(error)
	alive   context.Context // ends when the lease may borrow no more
	end     context.CancelFunc

	// The pool's mutex guards these.
	held    *connection   // nil unless one is borrowed
	dialing chan struct{} // nil unless a dial runs; closed at its end
	// dialErr is the error of the last dial. allowDial clears it when the next dial may start.
	dialErr error
	backoff broker.Backoff
	closed  bool

	reporting sync.Mutex // keeps the calls of onState in order
	unhealthy bool       // onState last received an error
}

// Lease opens a lease. The first one connects, so that no publish waits for that. onState receives
// the reason whenever the lease cannot publish, and nil when that has ended.
func (p *Pool) Lease(ctx context.Context, onState func(error)) (*Lease, error) {
	l := &Lease{pool: p, onState: onState}
	l.alive, l.end = context.WithCancel(context.Background())
	p.mu.Lock()
	p.leases++
	first := p.leases == 1
	p.mu.Unlock()
	if !first {
		return l, nil
	}
	c, err := p.dial(ctx)
	if err != nil {
		l.Close(ctx)
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.putLocked(c)
	return l, nil
}

func (p *Pool) dial(ctx context.Context) (*connection, error) {
	c := &connection{}
	conn, err := p.dialer.Dial(ctx, p.name, func() { p.changed(c) })
	c.Conn = conn
	return c, err
}

// acquire starts a use of the lease's connection, which it borrows or dials if necessary. For a
// short time after a failed dial it returns that error at once.
func (l *Lease) acquire(ctx context.Context) (*connection, error) {
	for {
		c, dialed, err := l.tryAcquire()
		if dialed == nil {
			return c, err
		}
		if !notify.Wait(ctx, dialed) {
			return nil, l.pool.dialer.Unanswered(ctx)
		}
	}
}

// tryAcquire returns a connection, a dial to wait for, or an error.
func (l *Lease) tryAcquire() (c *connection, dialed <-chan struct{}, err error) {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	if l.alive.Err() != nil {
		return nil, nil, core.ErrClosed
	}
	if l.held == nil || l.held.Closed() {
		l.held = l.pool.takeLocked()
	}
	switch {
	case l.held != nil:
		l.held.owner = l
		l.held.uses++
		return l.held, nil, nil
	case l.dialErr != nil:
		return nil, nil, l.dialErr
	case l.dialing == nil:
		l.dialing = make(chan struct{})
		// The dial has its own goroutine. If callers with short deadlines could cancel it, it might never complete.
		go l.dial()
	}
	return nil, l.dialing, nil
}

// dial adds a connection to the pool.
func (l *Lease) dial() {
	c, err := l.pool.dial(l.alive)
	l.pool.mu.Lock()
	unwanted := err == nil && l.closed
	switch {
	case err != nil:
		l.dialErr = err
		time.AfterFunc(l.backoff.Next(), l.allowDial)
	case !unwanted:
		l.backoff = broker.Backoff{}
		l.pool.putLocked(c)
	}
	close(l.dialing)
	l.dialing = nil
	l.pool.mu.Unlock()
	l.report()
	if unwanted {
		c.Close(l.alive)
	}
}

// allowDial ends the pause after a failed dial. The lease goes on dialling while the pool has no
// connection for it, so that its state follows the broker's even if nothing is published.
func (l *Lease) allowDial() {
	l.pool.mu.Lock()
	l.dialErr = nil
	l.pool.mu.Unlock()
	c, err := l.acquire(l.alive)
	if err == nil {
		l.release(c)
	}
}

// release ends a use of c.
func (l *Lease) release(c *connection) {
	l.pool.mu.Lock()
	c.uses--
	l.returnIfUnusedLocked(c)
	l.pool.mu.Unlock()
	l.report()
}

// returnIfUnusedLocked keeps a connection that an alarm blocks. It may hold messages that the broker
// has not read yet, and it announces the end of the alarm.
func (l *Lease) returnIfUnusedLocked(c *connection) {
	if c != l.held || c.uses > 0 || (c.BlockedBy() != "" && !c.Closed()) {
		return
	}
	l.held = nil
	c.owner = nil
	if !c.Closed() {
		l.pool.putLocked(c)
	}
}

// report calls onState unless the lease was and is able to publish.
func (l *Lease) report() {
	l.reporting.Lock()
	defer l.reporting.Unlock()
	l.pool.mu.Lock()
	err, closed := l.problemLocked(), l.closed
	l.pool.mu.Unlock()
	if !closed && (err != nil || l.unhealthy) {
		l.unhealthy = err != nil
		l.onState(err)
	}
}

func (l *Lease) problemLocked() error {
	open := func(c *connection) bool { return c != nil && !c.Closed() }
	switch {
	case open(l.held):
		return l.held.Blocked()
	case slices.ContainsFunc(l.pool.idle, open):
		return nil
	}
	return l.dialErr
}

// takeSpare returns one of c's unused channels, or nil.
func (l *Lease) takeSpare(c *connection) *channel {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	if len(c.spare) == 0 {
		return nil
	}
	last := len(c.spare) - 1
	o := c.spare[last]
	c.spare = slices.Delete(c.spare, last, last+1)
	return o
}

// putSpare ends the use that an idle channel had of its connection.
func (l *Lease) putSpare(o *channel) {
	l.pool.mu.Lock()
	o.conn.spare = append(o.conn.spare, o)
	l.pool.mu.Unlock()
	l.release(o.conn)
}

// Connect returns a connection that stays with the lease until release is called.
func (l *Lease) Connect(ctx context.Context) (conn *broker.Conn, release func(), err error) {
	c, err := l.acquire(ctx)
	if err != nil {
		return nil, nil, err
	}
	return c.Conn, func() { l.release(c) }, nil
}

// awaitInterval is how often Await looks for a connection during an outage.
const awaitInterval = 20 * time.Millisecond

// Await is Connect that outlasts an outage.
func (l *Lease) Await(ctx context.Context) (release func(), err error) {
	var cause error
	for {
		_, release, err = l.Connect(ctx)
		if err == nil || l.alive.Err() != nil || (ctx.Err() != nil && cause == nil) {
			return release, err
		}
		if ctx.Err() == nil {
			cause = err
		}
		if !wait.Sleep(ctx, awaitInterval) {
			return nil, fmt.Errorf("%w: %w", cause, context.Cause(ctx))
		}
	}
}

// abort breaks the borrowed connection, and makes the lease borrow no other.
func (l *Lease) abort() {
	l.pool.mu.Lock()
	l.end()
	held := l.held
	l.held = nil
	l.pool.mu.Unlock()
	if held != nil {
		held.Kill()
	}
}

// Close ends the lease after its publishers are closed. A connection that it still holds is blocked
// or has unconfirmed messages, so it is closed too.
func (l *Lease) Close(ctx context.Context) {
	l.pool.mu.Lock()
	var unused []*connection
	if !l.closed {
		unused = l.pool.leaveLocked()
	}
	if l.held != nil {
		unused = append(unused, l.held)
	}
	l.held = nil
	l.closed = true
	l.end()
	l.pool.mu.Unlock()
	closeAll(ctx, unused)
}
