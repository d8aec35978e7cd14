// Package broker manages connections to RabbitMQ: URLs, dialling, reconnecting, sharing and alarms.
package broker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/writeerr"
)

// Time limits for the broker. An unanswered call closes its connection, as a missed
// heartbeat would later; but see Patience.
const (
	// dialTimeout covers TCP, TLS and the AMQP handshake with one host.
	dialTimeout = 10 * time.Second
	CallTimeout = 5 * time.Second
)

// IdleTime is how long an unused connection stays open. It outlasts the usual intervals of metrics scrapes.
const IdleTime = 90 * time.Second

// Conn is one AMQP connection. It is safe for concurrent use.
type Conn struct {
	AMQP    *amqp091.Connection
	Socket  *Socket
	Host    string
	ended   chan struct{}         // closed with the connection
	err     error                 // the cause; valid once ended is closed
	blocked atomic.Pointer[alarm] // nil unless publishing is blocked
	killed  atomic.Bool
	// onDenial may close the connection; see NoteError.
	onDenial func()
	// patience is nil unless the connection belongs to a Link.
	patience *Patience
	// spare has open channels that OnChannel reuses. It is nil unless the connection is shared.
	spare chan *amqp091.Channel

	// MaxMessageSize is the broker's limit in bytes. It is 0 until the broker has rejected a message and a
	// publishing channel has read the limit from that reply.
	MaxMessageSize atomic.Int64
}

// alarm is a memory or disk alarm. During an alarm the broker stops reading from
// connections that publish.
type alarm struct {
	reason  string
	cleared chan struct{}
}

// BlockedBy returns the resource alarm that blocks publishing, or "".
func (c *Conn) BlockedBy() string {
	if b := c.blocked.Load(); b != nil {
		return b.reason
	}
	return ""
}

// Blocked returns an error during an alarm that blocks publishing.
func (c *Conn) Blocked() error {
	if b := c.blocked.Load(); b != nil {
		return writeerr.Mark(writeerr.Full, fmt.Errorf("the broker blocks publishers: %s", b.reason))
	}
	return nil
}

// WaitUnblocked waits until the alarm clears or the connection closes.
func (c *Conn) WaitUnblocked() {
	if b := c.blocked.Load(); b != nil {
		select {
		case <-b.cleared:
		case <-c.ended:
		}
	}
}

// watch handles close and connection.blocked notifications until the connection ends.
func (c *Conn) watch(closes <-chan *amqp091.Error, blocks <-chan amqp091.Blocking, onChange func()) {
	defer onChange()
	for closes != nil || blocks != nil {
		select {
		case err, ok := <-closes:
			if !ok {
				closes = nil
				close(c.ended)
				continue
			}
			c.err = err
		case b, ok := <-blocks:
			if !ok {
				blocks = nil
				continue
			}
			var now *alarm
			if b.Active {
				now = &alarm{reason: b.Reason, cleared: make(chan struct{})}
			}
			if before := c.blocked.Swap(now); before != nil {
				close(before.cleared)
			}
			onChange()
		}
	}
}

// Closed reports whether the connection has ended. It is true before any call fails for that reason.
func (c *Conn) Closed() bool { return c.killed.Load() || c.AMQP.IsClosed() }

// Kill closes the socket without the closing handshake.
func (c *Conn) Kill() {
	c.killed.Store(true)
	_ = c.Socket.Close()
}

// Call runs call. If that takes too long, it closes the connection and returns ErrNoReply.
func (c *Conn) Call(call func() error) error {
	var killedByIt atomic.Bool
	returned := make(chan struct{})
	defer close(returned)
	timer := time.AfterFunc(CallTimeout, func() {
		if !c.patience.await(returned, c.SilenceLimit()-CallTimeout) {
			killedByIt.Store(!c.Closed())
			c.Kill()
		}
	})
	defer timer.Stop()
	err := call()
	if err != nil && killedByIt.Load() {
		return ErrNoReply
	}
	c.NoteError(err)
	return err
}

// Close performs the closing handshake, or closes the socket if ctx ends first.
func (c *Conn) Close(ctx context.Context) {
	stop := context.AfterFunc(ctx, c.Kill)
	defer stop()
	_ = c.Call(c.AMQP.Close) // fails only if already closed
	c.Kill()
	<-c.ended
}

// Version returns the server's version, or zeros if it is unknown.
func (c *Conn) Version() (major, minor int) {
	text, _ := c.AMQP.Properties["version"].(string)
	_, _ = fmt.Sscanf(text, "%d.%d", &major, &minor)
	return major, minor
}

// ErrNoReply means that a call has run out of time.
var ErrNoReply = errors.New("the broker has not answered in time")

// OnChannel runs call on a channel that nobody else uses meanwhile.
func OnChannel(c *Conn, call func(ch *amqp091.Channel) error) error {
	return c.Call(func() error { return c.onChannel(call) })
}

func (c *Conn) onChannel(call func(ch *amqp091.Channel) error) (err error) {
	var ch *amqp091.Channel
	select {
	case ch = <-c.spare:
	default:
		ch, err = c.AMQP.Channel()
	}
	if err != nil {
		return err
	}
	if err := call(ch); err != nil {
		_ = ch.Close() // the broker has closed it, unless the library refused the call
		return err
	}
	select {
	case c.spare <- ch:
		return nil
	default:
		return ch.Close()
	}
}
