package amqp

import (
	"context"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// delays stores jobs until they are due. It is safe for concurrent use.
type delays struct {
	places places
	by     *confirm.Publisher
}

// places is one way to keep delayed jobs at the broker.
type places interface {
	// declare makes or checks what it needs. The error is a *core.SetupError where no
	// retry can help.
	declare(*broker.Conn) error
	// soon says whether a job that is due in left is best held by the driver.
	soon(left time.Duration) bool
	// address fills in where a job that is due in left waits, and what makes the
	// broker hold it there.
	address(p *confirm.Request, left time.Duration)
	// support is how well delays are kept, and the limits, as sentences for people.
	support() (core.Support, []string)
}

func newDelays(p places, l *broker.Link, timeout time.Duration) *delays {
	return &delays{places: p, by: confirm.NewPublisher(l, timeout, p.declare)}
}

// newPlaces is what amqp.delay asks for.
func newPlaces(t topology) places {
	switch t.options.Delay {
	case DelayPlugin:
		return &plugin{t}
	case DelayTTL:
		return &ttl{t}
	default:
		return newTiers(t)
	}
}

// store takes a job over that is due after delay. done is called once, from any
// goroutine: nil = it is durable. It is not stored when unless is closed before that
// (done gets core.ErrStale); nil = never.
func (d *delays) store(msg amqp091.Publishing, delay time.Duration, unless <-chan struct{}, done func(error)) {
	d.send(&confirm.Request{Msg: msg, Cancel: unless, Done: done}, time.Now().Add(delay), delay)
}

// send sends a job that is due at due, in left, to where it has to wait.
func (d *delays) send(p *confirm.Request, due time.Time, left time.Duration) {
	p.Msg.Headers[message.HeaderDue] = message.DueHeader(due)
	d.places.address(p, left)
	d.by.Send(p)
}

func (d *delays) close(ctx context.Context) { d.by.Close(ctx) }
