package builtin

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// keepTime is how long a free worker is kept for a process that may have more jobs. An engine fetches
// its next job only after the last one has ended, and the worker would be gone by then.
const keepTime = 25 * time.Millisecond

// WithPrecedence returns the pool for one of the processes that share it. A free worker goes to the
// waiting job with the highest precedence. The pool itself has the precedence 0.
func (p *WorkerPool) WithPrecedence(precedence int) core.Pool {
	return rankedPool{pool: p, precedence: precedence}
}

type rankedPool struct {
	pool       *WorkerPool
	precedence int
}

var _ jobrun.Reserver = rankedPool{}

// Size has room for one job that waits for a worker. Its engine then has the next job in line when a worker
// becomes free, even if a fetch takes longer than keepTime.
func (r rankedPool) Size() int { return r.pool.Size() + 1 }

// Attach keeps the workers for a moment when they become available, because all engines then fetch at once.
func (r rankedPool) Attach(report func(error)) (detach func()) {
	// The pool holds its mutex while it reports.
	return r.pool.Attach(func(err error) {
		if err == nil {
			for range r.pool.Size() {
				r.pool.queue.kept.add(r.precedence)
			}
		}
		report(err)
	})
}

func (r rankedPool) Handle(ctx context.Context, job *core.Job) error {
	return r.pool.handle(ctx, job, r.precedence)
}

func (r rankedPool) Reserve(ctx context.Context) jobrun.Reservation {
	return r.pool.reserve(ctx, r.precedence)
}

func (r rankedPool) TryReserve() jobrun.Reservation { return r.pool.tryReserve(r.precedence) }

func (r rankedPool) DefaultAttempts() int { return r.pool.DefaultAttempts() }

// keptWorker is room for one call that no job of a lower precedence may take yet.
type keptWorker struct {
	precedence int
	until      time.Time
}

// keptWorkers are in the order of their expiry.
type keptWorkers []keptWorker

func (k *keptWorkers) add(precedence int) {
	if precedence > 0 {
		*k = append(*k, keptWorker{precedence: precedence, until: time.Now().Add(keepTime)})
	}
}

// use removes one that is kept for a precedence, if there is any.
func (k *keptWorkers) use(precedence int) {
	i := slices.IndexFunc(*k, func(w keptWorker) bool { return w.precedence == precedence })
	if i >= 0 {
		*k = slices.Delete(*k, i, i+1)
	}
}

// countAbove counts those that are kept for a higher precedence. It also removes the expired ones.
func (k *keptWorkers) countAbove(precedence int) (n int) {
	for len(*k) > 0 && !time.Now().Before((*k)[0].until) {
		*k = (*k)[1:]
	}
	for _, w := range *k {
		if w.precedence > precedence {
			n++
		}
	}
	return n
}

// dispatchAtExpiryLocked makes sure that the waiting jobs get a kept worker once it has expired.
func (p *WorkerPool) dispatchAtExpiryLocked() {
	q := &p.queue
	if len(q.reservers) == 0 || len(q.kept) == 0 || q.awaitsExpiry {
		return
	}
	q.awaitsExpiry = true
	time.AfterFunc(time.Until(q.kept[0].until), func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		q.awaitsExpiry = false
		p.dispatchLocked()
	})
}
