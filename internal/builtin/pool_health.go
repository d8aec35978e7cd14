package builtin

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/notify"
)

// A resident application can break for good, for example by losing its database connection. It
// then fails every job, which looks the same as a run of bad jobs. So the pool replaces such a
// worker but keeps it working meanwhile: bad jobs must not stall the others. Only a job's last
// attempt waits for the replacement, because its failure cannot be undone.

const (
	// freeReplacements is the number of replacements in a row that start without a delay.
	freeReplacements = 3
	// maxReplacementDelay is the longest time that a failing worker must live before it is replaced.
	maxReplacementDelay = time.Minute
	// maxIsolated bounds the memory for jobs that never return to this host.
	maxIsolated = 10_000
)

// health is the evidence on one worker.
type health struct {
	readyAt  time.Time
	provenAt time.Time // time of the worker's start or latest success
	failed   []string  // ids of the jobs that have failed since then; at most MaxFailures
	futile   int       // replacements of its predecessors that have not helped
}

// history is the evidence on the whole pool.
type history struct {
	failedAt time.Time
	isolated map[string]struct{} // ids of jobs whose last attempt was in a crash with other calls
}

func (h *history) isolate(t task) {
	if h.isolated == nil || len(h.isolated) >= maxIsolated {
		h.isolated = map[string]struct{}{}
	}
	for _, job := range t.jobs {
		h.isolated[job.ID] = struct{}{}
	}
}

// caution is what a last attempt asks of its worker. The zero value accepts any.
type caution struct {
	last        bool
	provenSince time.Time // the worker has started or succeeded since then; zero for a job that has never failed
	alone       bool      // the worker runs nothing else, so that a crash has one cause
}

func (p *WorkerPool) cautionLocked(t task) caution {
	if !t.hasLastAttempt() {
		return caution{}
	}
	c := caution{last: true}
	for _, job := range t.jobs {
		if _, ok := p.history.isolated[job.ID]; ok {
			c.alone = true
			delete(p.history.isolated, job.ID)
		}
	}
	if p.cfg.MaxFailures > 0 && t.hasRetry() {
		c.provenSince = p.history.failedAt
	}
	return c
}

func (m *member) satisfies(c caution) bool {
	switch {
	case c.alone && m.calls > 0, m.isFailing():
		return false
	case c.provenSince.IsZero():
		return true
	}
	return len(m.health.failed) == 0 && !m.health.provenAt.Before(c.provenSince)
}

func (m *member) isFailing() bool {
	return m.pool.cfg.MaxFailures > 0 && len(m.health.failed) >= m.pool.cfg.MaxFailures
}

// chooseLocked returns the worker for a call. Without a worker or an error, the call has to wait.
func (p *WorkerPool) chooseLocked(c caution) (*member, error) {
	fallback := p.bestLocked(func(*member) bool { return true })
	if fallback == nil || !c.last {
		return fallback, nil
	}
	if m := p.bestLocked(func(m *member) bool { return m.satisfies(c) }); m != nil {
		return m, nil
	}
	for _, m := range p.membersLocked() {
		if notify.IsClosed(m.outgoing) {
			return nil, m.successorErr
		}
	}
	if fallback.replaceSuspectLocked(slog.LevelInfo, "a job has one attempt left", time.Now()) {
		return nil, nil
	}
	if !c.alone {
		return fallback, nil // new workers have failed too, so the cause is not in the worker
	}
	idle := p.bestLocked(func(m *member) bool { return m.calls == 0 })
	if idle == nil {
		fallback.replaceLocked()
	}
	return idle, nil
}

// recordLocked takes note of a worker's reply.
func (p *WorkerPool) recordLocked(m *member, t task, result error, now time.Time) {
	if p.cfg.MaxFailures == 0 {
		return
	}
	results, ok := errors.AsType[core.BulkErrors](result)
	if !ok {
		results = core.BulkErrors{result}
	}
	h := &m.health
	switch {
	case slices.Contains(results, nil):
		h.provenAt = now
		h.failed = h.failed[:0]
		if t.hasRetry() {
			h.futile = 0
		}
	case slices.ContainsFunc(results, isUnexpected):
		p.history.failedAt = now
		if id := t.jobs[0].ID; !m.isFailing() && !slices.Contains(h.failed, id) {
			h.failed = append(h.failed, id)
		}
		if m.isFailing() {
			m.replaceSuspectLocked(slog.LevelWarn, "max_failures different jobs have failed in a row", now)
		}
	}
}

// isUnexpected reports whether a result is what an unhandled exception gives.
func isUnexpected(result error) bool {
	r := core.ResultOf(result)
	return r.Status == core.StatusRetry && !r.HasDelay
}

// replaceSuspectLocked starts the replacement of a worker that may be broken, unless one is
// starting or the backoff forbids it.
func (m *member) replaceSuspectLocked(level slog.Level, reason string, now time.Time) bool {
	h := &m.health
	age := now.Sub(h.readyAt)
	if notify.IsClosed(m.outgoing) || age < replacementDelay(h.futile) {
		return false
	}
	if age > 2*maxReplacementDelay {
		h.futile = 0
	}
	h.futile++
	m.pool.cfg.Logger.Log(context.Background(), level, "worker.suspect", "pid", m.worker.pid.Load(), "reason", reason, "replacements", h.futile)
	m.replaceLocked()
	return true
}

func replacementDelay(futile int) time.Duration {
	if futile < freeReplacements {
		return 0
	}
	return backoff.Policy{First: time.Second, Limit: maxReplacementDelay}.Step(futile - freeReplacements + 1)
}
