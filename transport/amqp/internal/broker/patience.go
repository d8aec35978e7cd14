package broker

import (
	"cmp"
	"sync"
	"time"
)

// Patience lets the calls on a link's connections wait beyond CallTimeout, up to Conn.SilenceLimit. Closing a
// consuming connection cancels its running jobs, which a broker that only stalls would have left to it.
type Patience struct {
	// IsNeeded reports whether a late call should go on waiting.
	IsNeeded func() bool
	// OnState receives ErrNoReply while a call is late, and nil once none is.
	OnState func(error)

	mu   sync.Mutex
	late int
}

const (
	// patienceInterval is how often a late call asks IsNeeded.
	patienceInterval = 100 * time.Millisecond
	// serverHeartbeat is RabbitMQ's default. It stands in on a connection without heartbeats.
	serverHeartbeat = time.Minute
)

// SilenceLimit is how long the client library waits for a frame before it closes the connection.
func (c *Conn) SilenceLimit() time.Duration {
	return cmp.Or(c.AMQP.Config.Heartbeat, serverHeartbeat) * 3 / 2
}

// await reports whether a late call has returned within limit. A nil Patience does not wait.
func (p *Patience) await(returned <-chan struct{}, limit time.Duration) bool {
	if p == nil {
		return false
	}
	p.addLate(1)
	defer p.addLate(-1)
	deadline := time.Now().Add(limit)
	for p.IsNeeded() && time.Now().Before(deadline) {
		select {
		case <-returned:
			return true
		case <-time.After(patienceInterval):
		}
	}
	return false
}

func (p *Patience) addLate(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.late += n
	if p.late > 0 {
		p.OnState(ErrNoReply)
	} else {
		p.OnState(nil)
	}
}
