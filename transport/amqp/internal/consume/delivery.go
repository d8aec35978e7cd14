package consume

import (
	"sync/atomic"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
)

// Delivery is a message received by a session. The fields after Session hold the receiver's
// state.
type Delivery struct {
	amqp091.Delivery
	Session  *Session
	Sequence uint64      // arrival order across sessions
	Settling atomic.Bool // a settlement is under way
	Returned atomic.Bool // the job has yielded, and is back in the buffer
	// Timeout counts from Arrived. It is nil unless the delivery is from a job queue.
	Timeout *Timeout
	Arrived time.Time
	// Early is set if the job reached the job queue before its due time, and waits in memory.
	Early bool
	// Settled is nil unless the job runs alone. It is closed once the job is settled.
	Settled       chan struct{}
	HasMarker     bool // the marker queue of this isolated job exists
	MarkerChecked bool // WasRunning is valid
	WasRunning    bool // it may have been running when its worker crashed
	Reported      bool // its redelivery event was emitted
	// Finished is set once the delivery is settled or stale. The receiver's lock guards it.
	Finished bool
}

var (
	_ core.HoldLimiter = (*Delivery)(nil)
	_ core.Republisher = (*Delivery)(nil)
)

// MustYield implements core.HoldLimiter. It leaves half of the timeout for the work until the next checkpoint.
func (h *Delivery) MustYield() bool {
	return h.Timeout != nil && time.Since(h.Arrived) >= h.Timeout.Get()/2
}

// CanRepublish implements core.Republisher.
func (*Delivery) CanRepublish() bool { return true }

// Ack removes the message from its queue. done is called once, from any goroutine.
func (h *Delivery) Ack(done func(error)) {
	h.Session.add(settlement{tag: h.DeliveryTag, done: done})
}

// Requeue returns the message to its queue.
func (h *Delivery) Requeue(done func(error)) {
	h.Session.add(settlement{tag: h.DeliveryTag, requeue: true, done: done})
}
