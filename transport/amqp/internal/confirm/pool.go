package confirm

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Pool holds the publishing connections of a driver.
//
// A queue that is slow to confirm makes the broker stop reading from the whole connection, and
// some errors close it. So no two leases ever have unconfirmed messages on one connection: a lease
// borrows a connection, and returns it with its channels when everything is confirmed. The pool
// grows to the number of leases that publish at the same moment. It is safe for concurrent use.
type Pool struct {
	dialer   *broker.Dialer
	name     string
	idleTime time.Duration

	mu        sync.Mutex
	leases    int
	idle      []*connection // the most recently used is last
	idleTimer *time.Timer   // runs while more than one connection is idle
}

// connection is a pooled connection. The pool's mutex guards its fields.
type connection struct {
	*broker.Conn
	owner *Lease // nil while it is idle
	uses  int
	// spare has channels that are in confirm mode and have no pending request.
	spare    []*channel
	returned time.Time
}

// NewPool returns an empty pool. It closes all connections but one after idleTime without use, and
// the rest with its last lease.
func NewPool(d *broker.Dialer, name string, idleTime time.Duration) *Pool {
	return &Pool{dialer: d, name: name, idleTime: idleTime}
}

// takeLocked returns the most recently used connection, or nil. It is blocked only if all are.
func (p *Pool) takeLocked() *connection {
	p.idle = slices.DeleteFunc(p.idle, (*connection).Closed)
	if len(p.idle) == 0 {
		return nil
	}
	i := len(p.idle) - 1
	for i > 0 && p.idle[i].BlockedBy() != "" {
		i--
	}
	c := p.idle[i]
	p.idle = slices.Delete(p.idle, i, i+1)
	return c
}

func (p *Pool) putLocked(c *connection) {
	c.returned = time.Now()
	p.idle = append(p.idle, c)
	p.scheduleCloseIdleLocked()
}

func (p *Pool) scheduleCloseIdleLocked() {
	if p.idleTimer == nil && len(p.idle) > 1 {
		p.idleTimer = time.AfterFunc(p.idleTime-time.Since(p.idle[0].returned), p.closeIdle)
	}
}

// closeIdle closes the connections that have been idle for too long.
func (p *Pool) closeIdle() {
	p.mu.Lock()
	var expired []*connection
	for len(p.idle) > 1 && time.Since(p.idle[0].returned) >= p.idleTime {
		expired = append(expired, p.idle[0])
		p.idle = slices.Delete(p.idle, 0, 1)
	}
	p.idleTimer = nil
	p.scheduleCloseIdleLocked()
	p.mu.Unlock()
	closeAll(context.Background(), expired)
}

// leaveLocked counts a closed lease. After the last one it returns the connections to close.
func (p *Pool) leaveLocked() (unused []*connection) {
	p.leases--
	if p.leases > 0 {
		return nil
	}
	if p.idleTimer != nil {
		p.idleTimer.Stop()
	}
	unused = p.idle
	p.idle = nil
	p.idleTimer = nil
	return unused
}

// InUse reports whether a lease is open.
func (p *Pool) InUse() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leases > 0
}

// changed handles the start or end of an alarm on c, and the end of c.
func (p *Pool) changed(c *connection) {
	p.mu.Lock()
	owner := c.owner
	if owner != nil {
		owner.returnIfUnusedLocked(c)
	}
	p.mu.Unlock()
	if owner != nil {
		owner.report()
	}
}

func closeAll(ctx context.Context, conns []*connection) {
	var closing sync.WaitGroup
	for _, c := range conns {
		closing.Go(func() { c.Close(ctx) })
	}
	closing.Wait()
}
