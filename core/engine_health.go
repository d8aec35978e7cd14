package core

import (
	"cmp"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// operation is a step of a job's path that can fail for a while. The order is that of their
// precedence in the status.
type operation int

const (
	operationSettle operation = iota
	operationReceive
	operationAdmit
	operationCommit
	operations // the number of operations
)

// health collects what the engine's parts, its source, its pools and its user report, and derives
// the status and whether fetching must halt.
type health struct {
	queue  string
	events *emitter
	// interrupt is the link to the fetcher. It is called when the result of isHalted changes.
	interrupt func()

	failed chan struct{} // closed by fail

	mu          sync.Mutex
	opened      bool
	source      Status // last reported by the source
	errs        [operations]error
	pools       []error // why each pool cannot run jobs
	paused      bool    // Engine.Pause was called
	stopping    bool    // fetching has stopped for good
	windingDown bool    // another engine is replacing this one
	failure     error   // the error that ends Run
	last        Status  // last emitted in an eventkind.Status
	starting    bool    // the engine has not been ready yet, and has tried for less than warn.Reminder
	reminded    bool    // the reminder has fired since the engine was last ready
	// reminder announces the status again while the engine is not ready. It is nil until the source is open.
	reminder *time.Timer
}

func (h *health) status() Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.statusLocked()
}

func (h *health) statusLocked() Status {
	reason, ready := h.readinessLocked()
	return Status{Ready: ready, Reason: reason, Paused: h.pausedLocked()}
}

func (h *health) readinessLocked() (reason string, ready bool) {
	switch {
	case h.failure != nil:
		return h.failure.Error(), false
	case !h.opened:
		return "not subscribed yet to " + h.queue, false
	case h.stopping && !h.windingDown:
		return "stopping", false
	case h.errs[operationSettle] != nil:
		return "cannot settle jobs on " + h.queue + ": " + h.errs[operationSettle].Error(), false
	case h.errs[operationReceive] != nil:
		return "cannot fetch from " + h.queue + ": " + h.errs[operationReceive].Error(), false
	case h.errs[operationAdmit] != nil:
		return "jobs cannot start: " + h.errs[operationAdmit].Error(), false
	case h.errs[operationCommit] != nil:
		return "jobs cannot finish: " + h.errs[operationCommit].Error(), false
	case cmp.Or(h.pools...) != nil:
		return cmp.Or(h.pools...).Error(), false
	case !h.source.Ready:
		return h.source.Reason, false
	}
	return "", true
}

// pausedLocked reports whether the engine is paused, locally or at the broker.
func (h *health) pausedLocked() bool { return h.paused || h.source.Paused }

func (h *health) isPaused() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.pausedLocked()
}

// isHalted reports whether the engine is paused, or one of its pools cannot run jobs.
func (h *health) isHalted() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.haltedLocked()
}

func (h *health) haltedLocked() bool { return h.pausedLocked() || cmp.Or(h.pools...) != nil }

// update makes a change under the lock, and then announces its effects.
func (h *health) update(change func()) {
	h.mu.Lock()
	wasHalted := h.haltedLocked()
	change()
	haltChanged := h.haltedLocked() != wasHalted
	status := h.statusLocked()
	h.starting = h.starting && !status.Ready
	announce := h.opened && status != h.last && !h.isWarmingUpLocked()
	if announce {
		h.last = status
	}
	h.mu.Unlock()
	if haltChanged {
		h.interrupt()
	}
	if announce {
		h.events.emit(&Event{Kind: eventkind.Status, Status: status})
		h.scheduleReminder()
	}
}

// isWarmingUpLocked reports whether a start waits only for workers, or for the source's first report. That is no news.
func (h *health) isWarmingUpLocked() bool {
	hasSourceFailed := !h.source.Ready && h.source.Reason != ""
	return h.starting && !hasSourceFailed && cmp.Or(h.failure, cmp.Or(h.errs[:]...)) == nil
}

func (h *health) scheduleReminder() {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.last.Ready || h.stopping:
		h.reminded = false
		h.reminder.Stop()
	case h.reminded:
		h.reminder.Reset(warn.Reminder)
	default:
		h.reminder.Reset(warn.Patience)
	}
}

// remind announces that the engine is still not ready, which a source may report only once.
func (h *health) remind() {
	h.update(func() {
		if h.last.Ready || h.stopping {
			return
		}
		h.reminded = !h.starting
		h.starting = false
		h.last = Status{} // It differs from every status that has a reason.
	})
}

// report records the latest result of an operation. A failure that only changes its text is not
// announced again.
func (h *health) report(op operation, err error) {
	h.mu.Lock()
	changed := (err == nil) != (h.errs[op] == nil)
	h.errs[op] = err
	h.mu.Unlock()
	if changed {
		h.update(func() {})
	}
}

// addPool returns the function with which a pool reports its state.
func (h *health) addPool() func(error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	i := len(h.pools)
	h.pools = append(h.pools, nil)
	return func(err error) { h.update(func() { h.pools[i] = err }) }
}

func (h *health) setSource(s Status) {
	h.update(func() {
		h.source = s
		// On an empty queue, Receive may not return for long, so a ready source clears its error.
		if s.Ready {
			h.errs[operationReceive] = nil
		}
	})
}

func (h *health) setOpened() {
	h.update(func() {
		h.opened = true
		h.starting = true
		h.reminder = time.AfterFunc(warn.Reminder, h.remind)
	})
}

func (h *health) setPaused(paused bool) { h.update(func() { h.paused = paused }) }

// setStopping changes the status without an event, because the caller of Run knows of the shutdown.
func (h *health) setStopping(windingDown bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopping = true
	h.windingDown = windingDown
	h.last = h.statusLocked() // or the next update would announce it
	if h.reminder != nil {
		h.reminder.Stop()
	}
}

// fail starts a graceful shutdown after which Run returns err. The first error wins.
func (h *health) fail(err error) {
	h.update(func() {
		if h.failure == nil {
			h.failure = err
			close(h.failed)
		}
	})
}

func (h *health) failureCause() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}

func (h *health) isSourceReady() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.source.Ready
}
