package amqp

import (
	"cmp"
	"sync"

	"github.com/goconsumer/consumer/core"
)

// part is a component of a source that fails independently. The status names the first failing
// part in this order.
type part uint8

const (
	partLink    part = iota // the consuming connection
	partConsume             // one part per queue and channel
	partPublish = iota + 2*maxChannels - 1
	partDelay   // the consumer of the delay queue
	partMove    // moving due jobs to the job queue
	partReply   // calls on the consuming connection
	partCount
)

// health combines the states of a source's parts into its readiness. It is safe for concurrent
// use.
type health struct {
	notices core.Notices
	queue   string

	mu   sync.Mutex
	errs [partCount]error
	last core.Status // the zero value differs from every real status
}

// report records a part's state. It notifies the engine under the lock, so that statuses arrive
// in order.
func (h *health) report(p part, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.errs[p] = err
	status := core.Status{Ready: true}
	if err := cmp.Or(h.errs[:]...); err != nil {
		status = core.Status{Reason: "queue " + h.queue + ": " + err.Error()}
	}
	if status != h.last {
		h.last = status
		h.notices.State(status)
	}
}
