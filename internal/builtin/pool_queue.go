package builtin

import (
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// queue holds those who wait for a worker. A reservation is a claim on the pool's capacity and
// not on one worker, so it survives the replacement of a worker.
type queue struct {
	// The requests have an engine's slot, and are served first.
	requests []*request
	// The reservers are sorted by precedence, and then by arrival.
	reservers []reserver
	reserved  int
	// callCount numbers the calls, to rotate among idle workers.
	callCount int64

	kept         keptWorkers
	awaitsExpiry bool
}

// reserver is a call of Reserve.
type reserver struct {
	precedence int
	granted    chan struct{} // closed when the call gets a reservation
}

// request is a task that needs a worker.
type request struct {
	task    task
	caution caution
	// One of these is set under the pool's mu, before done is closed.
	member *member
	err    error
	done   chan struct{} // nil unless the request is queued
}

// reservation is room for one call.
type reservation struct{ pool *WorkerPool }

func (r reservation) Release() {
	r.pool.mu.Lock()
	defer r.pool.mu.Unlock()
	r.pool.queue.reserved--
	r.pool.dispatchLocked()
}

// Reserve implements [jobrun.Reserver].
func (p *WorkerPool) Reserve(ctx context.Context) jobrun.Reservation { return p.reserve(ctx, 0) }

func (p *WorkerPool) reserve(ctx context.Context, precedence int) jobrun.Reservation {
	granted := make(chan struct{})
	p.mu.Lock()
	p.queue.reservers = append(p.queue.reservers, reserver{precedence: precedence, granted: granted})
	slices.SortStableFunc(p.queue.reservers, func(a, b reserver) int { return cmp.Compare(b.precedence, a.precedence) })
	p.dispatchLocked()
	p.mu.Unlock()
	if notify.Wait(ctx, granted) {
		return reservation{p}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if notify.IsClosed(granted) {
		return reservation{p}
	}
	p.queue.reservers = slices.DeleteFunc(p.queue.reservers, func(r reserver) bool { return r.granted == granted })
	return nil
}

// TryReserve implements [jobrun.Reserver].
func (p *WorkerPool) TryReserve() jobrun.Reservation { return p.tryReserve(0) }

func (p *WorkerPool) tryReserve(precedence int) jobrun.Reservation {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := &p.queue
	mustQueue := len(q.reservers) > 0 && q.reservers[0].precedence >= precedence
	if mustQueue || !p.hasRoomLocked(precedence) {
		return nil
	}
	q.reserved++
	q.kept.use(precedence)
	return reservation{p}
}

func (p *WorkerPool) hasRoomLocked(precedence int) bool {
	taken := p.queue.reserved + p.queue.kept.countAbove(precedence)
	room := 0
	for _, m := range p.membersLocked() {
		room += m.room()
		if room > taken {
			return true
		}
	}
	return false
}

func (p *WorkerPool) membersLocked() []*member {
	if p.current == nil {
		return nil
	}
	return p.current.members
}

// acquire returns the worker for a task, which the caller must release. A wait does not use up
// the job's time limit.
func (p *WorkerPool) acquire(ctx context.Context, t task) (*member, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	taken := jobrun.TakeReservation(ctx)
	reserved := taken == reservation{p}
	if taken != nil && !reserved {
		taken.Release()
	}
	p.mu.Lock()
	if reserved {
		p.queue.reserved--
	}
	first := request{task: t, caution: p.cautionLocked(t)}
	served := p.serveLocked(&first) // any earlier request waits for something else, or for room that this one lacks too
	var waiting *request
	if !served {
		waiting = &request{task: t, caution: first.caution, done: make(chan struct{})}
		p.queue.requests = append(p.queue.requests, waiting)
	}
	p.dispatchLocked()
	p.mu.Unlock()
	if served {
		return first.member, first.err
	}
	return p.await(ctx, waiting)
}

func (p *WorkerPool) await(ctx context.Context, r *request) (*member, error) {
	resume := jobrun.SuspendTimeout(ctx)
	defer resume()
	notify.Wait(ctx, r.done)
	p.mu.Lock()
	defer p.mu.Unlock()
	if notify.IsClosed(r.done) {
		return r.member, r.err
	}
	p.queue.requests = slices.DeleteFunc(p.queue.requests, func(other *request) bool { return other == r })
	return nil, context.Cause(ctx)
}

// dispatchLocked hands out the free capacity.
func (p *WorkerPool) dispatchLocked() {
	q := &p.queue
	q.requests = slices.DeleteFunc(q.requests, p.serveLocked)
	for len(q.reservers) > 0 && p.hasRoomLocked(q.reservers[0].precedence) {
		first := q.reservers[0]
		q.reserved++
		// An engine reserves for one job at a time, so it may be about to ask again.
		q.kept.use(first.precedence)
		q.kept.add(first.precedence)
		close(first.granted)
		q.reservers = slices.Delete(q.reservers, 0, 1)
	}
	p.dispatchAtExpiryLocked()
}

// serveLocked gives r a worker or an error, and reports false if r has to wait.
func (p *WorkerPool) serveLocked(r *request) bool {
	r.err = p.err
	if r.err == nil {
		r.member, r.err = p.chooseLocked(r.caution)
	}
	if r.member == nil && r.err == nil {
		return false
	}
	if r.member != nil {
		p.beginLocked(r.member, r)
	}
	if r.done != nil {
		close(r.done)
	}
	return true
}

// bestLocked returns the worker with room that should get the next call, or nil.
func (p *WorkerPool) bestLocked(accept func(*member) bool) (best *member) {
	for _, m := range p.membersLocked() {
		if m.room() > 0 && accept(m) && (best == nil || m.isBetterThan(best)) {
			best = m
		}
	}
	return best
}

func (m *member) isBetterThan(other *member) bool {
	if m.isFailing() != other.isFailing() {
		return other.isFailing()
	}
	return cmp.Or(cmp.Compare(m.calls, other.calls), cmp.Compare(m.lastCallNumber, other.lastCallNumber)) < 0
}
