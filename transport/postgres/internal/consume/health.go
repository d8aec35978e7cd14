package consume

import (
	"cmp"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
)

// health passes a source's status and events to its engine, until the source is closed. It is safe for
// concurrent use.
type health struct {
	notices core.Notices
	queue   string

	mu        sync.Mutex // held during a notice, so that statuses arrive in order
	leaseErr  error
	intakeErr error
	paused    bool
	closed    bool
	last      core.Status // the zero value differs from every real status
}

// setLeaseError records the result of a renewal.
func (h *health) setLeaseError(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leaseErr = err
	h.reportLocked()
}

func (h *health) setIntakeError(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.intakeErr = err
	h.reportLocked()
}

func (h *health) setPaused(paused bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.paused = paused
	h.reportLocked()
}

func (h *health) reportLocked() {
	err := cmp.Or(h.leaseErr, h.intakeErr)
	status := core.Status{Ready: err == nil, Paused: h.paused}
	if err != nil {
		status.Reason = "queue " + h.queue + ": " + err.Error()
	}
	if status != h.last && !h.closed {
		h.last = status
		h.notices.State(status)
	}
}

// whileOpen calls report unless the source is closed. Its notices and its logger are valid until then.
func (h *health) whileOpen(report func(core.Notices)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		report(h.notices)
	}
}

func (h *health) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
}

// warn logs for a background task, which may outlast the source.
func (s *Source) warn(message string, args ...any) {
	s.health.whileOpen(func(core.Notices) {
		s.Binding.Logger.Warn(message, append([]any{"queue", s.Binding.Queue}, args...)...)
	})
}

// logRecovery logs the failures of the look for orphaned jobs, unless the source's status tells of an outage.
func (s *Source) logRecovery(outage *warn.Outage, err error) {
	s.health.whileOpen(func(core.Notices) {
		if err == nil {
			outage.Ended(s.Binding.Logger).Info("the look for orphaned jobs works again", "queue", s.Binding.Queue)
		} else if s.health.leaseErr == nil {
			outage.Failed(s.Binding.Logger).Warn("look for orphaned jobs", "queue", s.Binding.Queue, "error", err)
		}
	})
}
