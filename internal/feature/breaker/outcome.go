package breaker

import (
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

const (
	maxDetailBytes = 300
	maxJobIDBytes  = 255
)

// ended counts the outcome of a run. It returns a Wait if a failure is not the job's fault.
func (b *board) ended(run core.Run) *core.Wait {
	if b.isIrrelevant(run) {
		return nil
	}
	key, d := b.keyOf(run.Job), run.Decision
	text := errtext.Cut(d.Error, maxDetailBytes)
	b.mu.Lock()
	defer b.mu.Unlock()
	p := b.endProbeLocked(run.Job)
	switch {
	case p != nil:
		b.noteAttemptsLocked(key, run.Job, run.MaxAttempts)
		b.probeEndedLocked(p, run, text)
	case d.Outcome == core.OutcomeSuccess:
		b.applyLocked(key, record.succeeded)
	case d.Failed():
		b.failedLocked(key, run, text)
	}
	if d.Hold || d.Throttled {
		b.pausedLocked(key, run, text)
	}

	if !d.Failed() || !b.sparesLocked(key, run) {
		return nil
	}
	return new(b.waitFor(key, b.delayLocked(b.viewLocked(key))))
}

// pausedLocked applies the pause that a service has asked of a job.
func (b *board) pausedLocked(key string, run core.Run, text string) {
	until := b.nowLocked().add(min(run.Decision.Delay, maxFor))
	asked := pause{jobID: shownID(run.Job), until: until, text: text}
	step := record.throttled
	if run.Decision.Hold {
		step = record.held
	}
	b.applyLocked(key, func(r record, now instant) record { return step(r, asked, now) })
}

// shownID returns a bounded copy of a job's id, which does not keep the job in memory.
func shownID(job *core.Job) string { return strings.Clone(errtext.Cut(job.ID, maxJobIDBytes)) }

// sparesLocked reports whether a job that has failed keeps its attempt. After the grace period that holds
// only for a last attempt, and only while jobs with more attempts circle through the broker.
func (b *board) sparesLocked(key string, run core.Run) bool {
	view, now := b.viewLocked(key), b.nowLocked()
	switch {
	case run.MaxAttempts == 1, !view.probes(): // a job with one attempt must not run twice
		return false
	case now.since(view.Since) < b.settings.Grace: // the grace is limited, because jobs that always fail look like an outage
		return true
	}
	round := b.settings.ProbeInterval + b.spreadLocked(view)
	return run.Decision.Next == nil && now.since(b.entries[key].attemptsLeftAt) < round
}

// isIrrelevant keeps the usual success from taking the lock.
func (b *board) isIrrelevant(run core.Run) bool {
	switch {
	case run.Decision.Outcome != core.OutcomeSuccess:
		return false
	case b.probing.Load() == 0 && b.counting.Load() == 0:
		return true
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	e := b.entries[b.keyOf(run.Job)]
	return b.probes[run.Job] == nil && (e == nil || !e.view.counts())
}

func (b *board) failureOf(run core.Run, text string) failure {
	return failure{
		started: b.instantOf(run.Started), due: firstDue(run.Job), job: digest(run.Job.ID), jobID: shownID(run.Job),
		attempt: run.Job.Attempt, last: run.Decision.Next == nil, text: text,
	}
}

func (b *board) failedLocked(key string, run core.Run, text string) {
	f := b.failureOf(run, text)
	if e := b.entries[key]; e != nil && run.Bulk != 0 && e.bulk == run.Bulk {
		return
	}
	settings := b.settings
	b.applyLocked(key, func(r record, now instant) record { return r.failed(f, now, settings) })
	if e := b.entries[key]; e != nil && f.attempt == 1 {
		e.bulk = run.Bulk
	}
}

// probeEndedLocked takes only a success as the end of an outage.
func (b *board) probeEndedLocked(p *probe, run core.Run, text string) {
	d, f, settings := run.Decision, b.failureOf(run, text), b.settings
	switch {
	case d.Outcome == core.OutcomeSuccess:
		b.applyLocked(p.key, func(r record, now instant) record { return r.probeSucceeded(b.id, p.opened, now, settings) })
	case d.Outcome == core.OutcomeReleased, d.Reason == jobrun.ReasonCancelled, d.Hold, d.Throttled:
		// The probe says nothing about the outage, or its result sets its own time for the next attempt.
		b.applyLocked(p.key, func(r record, _ instant) record { return r.unleased(b.id) })
	default:
		b.applyLocked(p.key, func(r record, now instant) record { return r.probeFailed(b.id, p.opened, f, now, settings) })
	}
}
