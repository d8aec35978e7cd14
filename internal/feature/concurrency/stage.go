package concurrency

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// A holder learns of other holders' free places by asking, eight times per run within these bounds.
	minPoll, maxPoll = 16 * time.Millisecond, 256 * time.Millisecond
	// The engine keeps the jobs that can start within one run, at most maxLead, plus brokerLag.
	brokerLag, maxLead = 250 * time.Millisecond, 30 * time.Second
	// The engine postpones even the first jobs of a key after a minute. A job that has waited
	// for longWait is one of them, and returns after shortDelay to use the next free place.
	longWait, shortDelay = 50 * time.Second, time.Second
)

// Reason is the core.Wait.Reason of a job without a place.
const Reason = "concurrency limit"

var errLapsed = errors.New("the lease on a place has expired")

// place is the value of a ticket whose job has a place or waits for one.
type place struct {
	key  *key
	held bool
	// since is when the job got its place, or, while it has none, when it began to wait.
	since time.Time
}

func (h *holder) extension() core.Extension {
	return core.Extension{Listener: h.listen, Stage: &core.Stage{
		Attach: func(wake func(string)) { h.wake = wake },
		Admit:  h.admit, Release: h.release, Postpone: h.postpone, Complete: h.complete, Recheck: h.recheck,
	}}
}

// waitKey is empty without by, so that the backlog stays at the broker.
func (h *holder) waitKey(k *key) string {
	if h.By == "" {
		return ""
	}
	return k.name
}

// nextPoll picks a time on a grid, so that one call asks for many keys.
func (h *holder) nextPoll(now time.Time, cost time.Duration) time.Time {
	poll := minPoll
	for poll < maxPoll && 2*poll <= cost/8 {
		poll *= 2
	}
	return now.Add(poll - now.Sub(h.created)%poll)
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

func (h *holder) admit(ctx context.Context, tickets []*core.Ticket) error {
	if len(tickets) == 0 {
		return h.store.Probe(ctx)
	}
	asks := h.enqueue(tickets)
	if len(asks) > 0 {
		if err := h.sync(ctx, asks); err != nil {
			return err
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, ticket := range tickets {
		if p := ticket.Value.(*place); !p.held {
			cost := max(p.key.last.cost, time.Microsecond)
			keep := min(float64(h.Limit)*float64(min(cost, maxLead)+brokerLag)/float64(cost), 1e6)
			ticket.Wait(core.Wait{
				Reason: Reason, Key: h.waitKey(p.key), Label: p.key.value, Retry: time.Until(p.key.retryAt), Keep: int(keep) + 1,
			})
		}
	}
	return nil
}

// enqueue counts new tickets as waiting, and returns requests for the keys that may have a free
// place. A new job of a full key thus costs no call and cannot overtake the jobs that wait.
func (h *holder) enqueue(tickets []*core.Ticket) []*request {
	var asks requests
	now, places := time.Now(), make([]place, len(tickets))
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, ticket := range tickets {
		p, known := ticket.Value.(*place)
		if !known {
			p = &places[i]
			p.key = h.keyLocked(state.GroupOf(ticket.Job(), h.By))
			p.since = now
			ticket.Value = p
			p.key.waiting++
		}
		if !p.held && !now.Before(p.key.retryAt) {
			r := asks.of(p.key)
			r.want = append(r.want, p)
		}
	}
	return asks.list
}

// postpone spreads the jobs of each key, so that they return at the rate at which they can run.
func (h *holder) postpone(ctx context.Context, tickets []*core.Ticket) []time.Duration {
	var asks requests
	delays, of := make([]time.Duration, len(tickets)), make([]*request, len(tickets))
	h.mu.Lock()
	for i, ticket := range tickets {
		if p := ticket.Value.(*place); time.Since(p.since) < longWait {
			of[i] = asks.of(p.key)
			of[i].postpone++
		}
	}
	h.mu.Unlock()
	if h.sync(ctx, asks.list) != nil {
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

func (h *holder) release(_ context.Context, tickets []*core.Ticket) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, ticket := range tickets {
		if p, ok := ticket.Value.(*place); ok && p.held {
			ticket.Value = nil
			h.freeLocked(p.key)
		}
	}
}

// complete does not wait for the store, so it never delays an acknowledgement.
func (h *holder) complete(_ context.Context, tickets []*core.Ticket) {
	now := time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, ticket := range tickets {
		p, ok := ticket.Value.(*place)
		ticket.Value = nil
		end := ticket.Completion()
		if !ok || end.Abandoned { // listen frees the place of an abandoned handler
			continue
		}
		if p.held {
			if cost := now.Sub(p.since); end.Started {
				p.key.ended = p.key.ended + 1
				p.key.endedCost = p.key.endedCost + cost
				h.cost += (cost - h.cost) / 4
			}
			h.freeLocked(p.key)
		} else {
			h.stopWaitingLocked(p.key)
		}
	}
}

// listen frees the place of an abandoned handler once it has returned.
func (h *holder) listen(ev *core.Event) {
	if ev.Kind != core.EventStuckReturned {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if k := h.keys[state.GroupOf(ev.Job, h.By)]; k != nil && k.running > 0 {
		h.freeLocked(k)
	}
}

func (h *holder) freeLocked(k *key) {
	k.running = k.running - 1
	k.frees = k.frees + 1
	k.retryAt = time.Time{}
	h.markLocked(k)
	notify.Wake(h.changed)
	if k.waiting > 0 {
		h.wake(h.waitKey(k))
	}
}

func (h *holder) stopWaitingLocked(k *key) {
	k.waiting--
	if k.waiting == 0 { // no place must be kept for this holder
		k.waitingSince = time.Time{}
		h.markLocked(k)
		notify.Wake(h.changed)
	}
}

// recheck keeps a bulk call from starting on places whose lease has expired, or is about to. If
// other holders have taken them, it waits for their jobs. Those may be waiting here too, so that
// wait ends after one lease.
func (h *holder) recheck(_ context.Context, tickets []*core.Ticket) (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, ticket := range tickets {
		p, ok := ticket.Value.(*place)
		if !ok {
			continue
		}
		k := p.key
		if time.Since(k.renewedAt) > 2*renewAfter || k.last.running > h.Limit && time.Since(k.lapsedAt) < state.LeaseTime {
			h.markLocked(k)
			err = errLapsed
		}
	}
	return err
}
