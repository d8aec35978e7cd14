package concurrency

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// A limiter learns of other owners' free permits by asking, eight times per run within these bounds.
	minPoll, maxPoll = 16 * time.Millisecond, 256 * time.Millisecond
	// The engine keeps the jobs that can start within one run, at most maxLead, plus brokerLag.
	brokerLag, maxLead = 250 * time.Millisecond, 30 * time.Second
	// The engine postpones even the first jobs of a key after a minute. A job that has waited
	// for longWait is one of them, and returns after shortDelay to use the next free permit.
	longWait, shortDelay = 50 * time.Second, time.Second
)

// Reason is the core.Wait.Reason of a job without a permit.
const Reason = "concurrency limit"

var errLapsed = errors.New("the lease on a permit has expired")

// permit is the value of a ticket whose job has a permit or waits for one.
type permit struct {
	key  *key
	held bool
	// since is when the job got its permit, or, while it has none, when it began to wait.
	since time.Time
}

func (l *limiter) extension() core.Extension {
	return core.Extension{Listener: l.listen, Stage: &core.Stage{
		By:     l.By,
		Attach: func(wake func(string)) { l.wake = wake },
		Admit:  l.admit, Release: l.release, Postpone: l.postpone, Complete: l.complete, Recheck: l.recheck,
	}}
}

// waitKey is empty without by, so that the backlog stays at the broker.
func (l *limiter) waitKey(k *key) string {
	if l.By == "" {
		return ""
	}
	return k.name
}

// nextPoll picks a time on a grid, so that one call asks for many keys.
func (l *limiter) nextPoll(now time.Time, cost time.Duration) time.Time {
	poll := minPoll
	for poll < maxPoll && 2*poll <= cost/8 {
		poll *= 2
	}
	return now.Add(poll - now.Sub(l.created)%poll)
}

// requests has one request for each key of a batch.
type requests struct {
	list  []*request
	byKey map[*key]*request
}

func (all *requests) of(k *key) *request {
	r := all.byKey[k]
	if r == nil {
		if all.byKey == nil {
			all.byKey = map[*key]*request{}
		}
		r = &request{key: k}
		all.byKey[k] = r
		all.list = append(all.list, r)
	}
	return r
}

func (l *limiter) admit(ctx context.Context, tickets []*core.Ticket) error {
	err := l.source.Refresh(ctx)
	if err != nil {
		return err
	}
	if len(tickets) == 0 {
		return l.store.Probe(ctx)
	}
	asks := l.enqueue(tickets)
	if len(asks) > 0 {
		err = l.store.Grant(func() error { return l.sync(ctx, asks) })
		if err != nil {
			l.release(ctx, tickets)
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, ticket := range tickets {
		if p := ticket.Value.(*permit); !p.held {
			cost := max(p.key.last.cost, time.Microsecond)
			keep := min(float64(l.limitOf(p.key))*float64(min(cost, maxLead)+brokerLag)/float64(cost), 1e6)
			ticket.Wait(core.Wait{
				Reason: Reason, Key: l.waitKey(p.key), Label: p.key.value, By: l.By, Retry: time.Until(p.key.retryAt), Keep: int(keep) + 1,
			})
		}
	}
	return nil
}

// enqueue counts new tickets as waiting, and returns requests for the keys that may have a free
// permit. A new job of a full key thus costs no call and cannot overtake the jobs that wait.
func (l *limiter) enqueue(tickets []*core.Ticket) []*request {
	var asks requests
	now, permits := time.Now(), make([]permit, len(tickets))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.followLocked()
	for i, ticket := range tickets {
		p, known := ticket.Value.(*permit)
		if !known {
			p = &permits[i]
			p.key = l.keyLocked(ticket.Job().KeyBy(l.By))
			p.since = now
			ticket.Value = p
			p.key.waiting++
		}
		if !p.held && !now.Before(p.key.retryAt) {
			r := asks.of(p.key)
			if l.hasPriorities {
				r.noteRank(jobmeta.Rank(ticket.Job()))
			}
			r.want = append(r.want, p)
		}
	}
	return asks.list
}

// noteRank precedes each addition to want.
func (r *request) noteRank(rank int) {
	if len(r.want) == 0 || rank < r.key.rank {
		r.key.rank = rank
	}
}

// postpone spreads the jobs of each key, so that they return at the rate at which they can run.
func (l *limiter) postpone(ctx context.Context, tickets []*core.Ticket) []time.Duration {
	var asks requests
	delays, of := make([]time.Duration, len(tickets)), make([]*request, len(tickets))
	l.mu.Lock()
	for i, ticket := range tickets {
		if p := ticket.Value.(*permit); time.Since(p.since) < longWait {
			of[i] = asks.of(p.key)
			of[i].postpone++
		}
	}
	l.mu.Unlock()
	if l.sync(ctx, asks.list) != nil {
		return nil
	}
	for i, r := range of {
		if r == nil {
			delays[i] = shortDelay
			continue
		}
		a := &r.answer
		delays[i] = a.delay
		if a.spaced > 0 {
			a.delay = a.delay + a.interval
			a.spaced = a.spaced - 1
		}
	}
	return delays
}

func (l *limiter) release(_ context.Context, tickets []*core.Ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, ticket := range tickets {
		if p, ok := ticket.Value.(*permit); ok && p.held {
			ticket.Value = nil
			l.freeLocked(p.key)
		}
	}
}

// complete does not wait for the store, so it never delays an acknowledgement.
func (l *limiter) complete(_ context.Context, tickets []*core.Ticket) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, ticket := range tickets {
		p, ok := ticket.Value.(*permit)
		ticket.Value = nil
		end := ticket.Completion()
		if !ok || end.Abandoned { // listen frees the permit of an abandoned handler
			continue
		}
		if p.held {
			if cost := now.Sub(p.since); end.Started {
				p.key.ended = p.key.ended + 1
				p.key.endedCost = p.key.endedCost + cost
				l.cost += (cost - l.cost) / 4
			}
			l.freeLocked(p.key)
		} else {
			l.stopWaitingLocked(p.key)
		}
	}
}

// listen frees the permit of an abandoned handler once it has returned.
func (l *limiter) listen(ev *core.Event) {
	if ev.Kind != eventkind.StuckReturned {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.keys[ev.Job.KeyBy(l.By)]
	if k != nil && k.running > 0 {
		l.freeLocked(k)
	}
}

func (l *limiter) freeLocked(k *key) {
	k.running = k.running - 1
	k.frees = k.frees + 1
	k.retryAt = time.Time{}
	l.markLocked(k)
	if k.waiting > 0 {
		l.wake(l.waitKey(k))
	}
}

func (l *limiter) stopWaitingLocked(k *key) {
	k.waiting--
	if k.waiting == 0 { // no permit must be kept for this limiter
		k.waitingSince = time.Time{}
		l.markLocked(k)
	}
}

// recheck keeps a bulk call from starting on permits whose lease has expired, or is about to. If
// other owners have taken them, it waits for their jobs. Those may be waiting here too, so that
// wait ends after one lease.
func (l *limiter) recheck(_ context.Context, tickets []*core.Ticket) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, ticket := range tickets {
		p, ok := ticket.Value.(*permit)
		if !ok {
			continue
		}
		k := p.key
		if time.Since(k.renewedAt) > 2*state.RenewalInterval || (k.last.running > l.limitOf(k) && time.Since(k.lapsedAt) < state.LeaseTime) {
			l.markLocked(k)
			err = errLapsed
		}
	}
	return err
}
