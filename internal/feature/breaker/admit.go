package breaker

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
)

// Reason is the core.Wait.Reason of a job that a breaker holds back.
const Reason = "circuit breaker"

const (
	maxKeyBytes = 100
	// A waiting job asks again after pollInterval, or after leaseDelay if its lease is on the way.
	pollInterval, leaseDelay = 250 * time.Millisecond, 10 * time.Millisecond
	// loadWait is how long the first job after an idle time waits for the store.
	loadWait = 3 * time.Second
	// longestDelay bounds a postponement, and with it the time until a closed breaker has all its jobs back.
	longestDelay = 2 * time.Minute
)

func (b *board) stage() *core.Stage {
	return &core.Stage{
		Applies: b.applies, Volatile: true, Admit: b.admit, Release: b.release, Postpone: b.postpone,
		Ended: b.ended, Complete: b.complete, By: b.by,
	}
}

func (b *board) keyOf(job *core.Job) string { return shorten(job.KeyBy(b.by)) }

// shorten replaces the end of a long value with its digest. A short one stays as it is.
func shorten(value string) string {
	const digestBytes = 16
	if len(value) <= maxKeyBytes {
		return value
	}
	return errtext.CutEnd(value, maxKeyBytes-digestBytes-1) + "#" + digest(value)[:digestBytes]
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// applies lets the jobs of a closed breaker skip admission.
func (b *board) applies(job *core.Job) bool {
	if !b.used.Load() {
		b.used.Store(true)
	}
	switch {
	case !b.current.Load():
		return true
	case b.restricting.Load() == 0:
		return false
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.viewLocked(b.keyOf(job)).restricts()
}

// admit never fails: without the store, the board decides alone.
func (b *board) admit(ctx context.Context, tickets []*core.Ticket) error {
	b.used.Store(true)
	b.awaitRecords(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, ticket := range tickets {
		key := b.keyOf(ticket.Job())
		switch b.viewLocked(key).State {
		case Open:
			b.admitProbeLocked(ticket, key)
		case Recovering:
			b.admitGraduallyLocked(ticket, key)
		}
	}
	return nil
}

// awaitRecords starts the stream after an idle time, and waits for its first call.
func (b *board) awaitRecords(ctx context.Context) {
	if b.current.Load() {
		return
	}
	b.mu.Lock()
	b.startLocked()
	loaded := b.loaded
	b.mu.Unlock()
	select {
	case <-loaded:
	case <-ctx.Done():
	case <-time.After(loadWait):
	}
}

// admitProbeLocked lets a job be the probe once the store has confirmed the lease.
func (b *board) admitProbeLocked(ticket *core.Ticket, key string) {
	e, job, now := b.entries[key], ticket.Job(), b.nowLocked()
	rank := rankOf(job, ticket.MaxAttempts(), e.view)
	earliest := e.view.ProbeAt.add(rank.handicap(now.since(e.view.Since), b.settings))
	wait := b.waitFor(key, pollInterval)
	if b.by != "" || rank >= rankFailed {
		// The job waits under a key of its rank, so that it does not block better candidates.
		wait.Key = fmt.Sprintf("%d:%s", rank, key)
	}
	if e.probe != nil || now < earliest || !e.view.mayProbe(b.id, now) {
		ticket.Wait(wait)
		return
	}
	if e.base.Prober == b.id && e.view.Prober == b.id && now < e.base.LeaseEnd {
		e.probe = &probe{key: key, opened: e.view.Since, began: time.Now()}
		b.probes[job] = e.probe
		b.probing.Add(1)
		return
	}
	e.wantAt = time.Now()
	wait.Retry = leaseDelay
	if e.view.Prober != b.id || now >= e.view.LeaseEnd {
		b.leaseLocked(key)
	}
	ticket.Wait(wait)
}

// recoveryStart is the value of a ticket that is counted in entry.started.
type recoveryStart struct{ since instant }

// admitGraduallyLocked lets one job start in the first step of a recovery, and twice as many in each further one.
func (b *board) admitGraduallyLocked(ticket *core.Ticket, key string) {
	e := b.entries[key]
	step := stepOf(b.settings)
	elapsed := max(b.nowLocked().since(e.view.Since), 0)
	if e.started >= 2<<min(elapsed/step, recoverySteps)-1 {
		ticket.Wait(b.waitFor(key, min(step-elapsed%step, pollInterval)))
		return
	}
	e.started++
	ticket.Value = recoveryStart{e.view.Since}
}

// waitFor has no key without by, so that the backlog stays at the broker.
func (b *board) waitFor(key string, retry time.Duration) core.Wait {
	wait := core.Wait{Reason: Reason, Label: key, By: b.by, Retry: retry}
	if b.by != "" {
		wait.Key = "key:" + key
	}
	return wait
}

// release frees the probes of jobs that do not start, and takes those jobs out of the count of a recovery.
func (b *board) release(_ context.Context, tickets []*core.Ticket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, ticket := range tickets {
		b.endProbeLocked(ticket.Job())
		start, counted := ticket.Value.(recoveryStart)
		ticket.Value = nil
		if !counted {
			continue
		}
		if e := b.entries[b.keyOf(ticket.Job())]; e != nil && e.view.Since == start.since {
			e.started--
		}
	}
}

func (b *board) complete(ctx context.Context, tickets []*core.Ticket) {
	b.release(ctx, slices.DeleteFunc(slices.Clone(tickets), func(t *core.Ticket) bool { return t.Completion().Started }))
}

// endProbeLocked returns the probe of a job, or nil if it is none.
func (b *board) endProbeLocked(job *core.Job) *probe {
	p := b.probes[job]
	if p == nil {
		return nil
	}
	delete(b.probes, job)
	b.probing.Add(-1)
	if e := b.entries[p.key]; e != nil && e.probe == p {
		e.probe = nil
	}
	return p
}

func (b *board) postpone(_ context.Context, tickets []*core.Ticket) []time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	delays := make([]time.Duration, len(tickets))
	for i, ticket := range tickets {
		key := b.keyOf(ticket.Job())
		b.noteAttemptsLocked(key, ticket.Job(), ticket.MaxAttempts())
		delays[i] = b.delayLocked(b.viewLocked(key))
	}
	return delays
}

// noteAttemptsLocked takes a job that the breaker has postponed or has let run. Admit also sees the jobs that an
// earlier stage holds back. Those do not count, because they may be waiting for the job that would be spared.
func (b *board) noteAttemptsLocked(key string, job *core.Job, maxAttempts int) {
	e := b.entries[key]
	if e != nil && job.Attempt < maxAttempts {
		e.attemptsLeftAt = b.nowLocked()
	}
}

// delayLocked spreads the returns of postponed jobs. The longer a breaker is open, the wider the spread, so that
// a large backlog circles through the broker less often.
func (b *board) delayLocked(r record) time.Duration {
	now := b.nowLocked()
	if r.State != Open {
		spread := stepOf(b.settings)
		if r.State == Recovering { // the expiry of a closed record says nothing about when jobs can start
			spread = max(spread, r.Expires.since(now))
		}
		return rand.N(min(spread, longestDelay))
	}
	earliest := min(max(r.ProbeAt.since(now), 0), longestDelay/2)
	return earliest + rand.N(min(b.spreadLocked(r), longestDelay-earliest))
}

func (b *board) spreadLocked(r record) time.Duration {
	return min(max(b.nowLocked().since(r.Since)/4, b.settings.ProbeInterval), longestDelay)
}
