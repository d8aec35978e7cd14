package amqp

import (
	"sync"

	"github.com/goconsumer/consumer/core"
)

// The parts of a source that can fail apart from each other. The engine hears of the
// first that does.
type part uint8

const (
	partLink    part = iota // the connection that consumes
	partConsume             // one part per channel
	partPublish = iota + maxChannels - 1
	partDelay   // the due store is consumed
	partMove    // due jobs reach the work queue
	partCount
)

// health turns the states of a source's parts into notices. It is safe for
// concurrent use.
type health struct {
	notices core.Notices
	queue   string

	mu     sync.Mutex
	faults [partCount]error
	told   bool
	last   core.Status
}

// report notes that a part works (nil) or does not. States reach the engine in
// order.
func (h *health) report(p part, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.faults[p] = err
	status := core.Status{Ready: true}
	for _, fault := range h.faults {
		if fault != nil {
			status = core.Status{Reason: "queue " + h.queue + ": " + fault.Error()}
			break
		}
	}
	if !h.told || status != h.last {
		h.told, h.last = true, status
		h.notices.State(status)
	}
}
