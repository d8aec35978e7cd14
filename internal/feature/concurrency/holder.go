package concurrency

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// flushDelay lets the next admission carry freed places to the store, which saves a call.
	flushDelay = 4 * time.Millisecond
	// tick is how often leases are checked and failed calls are repeated.
	tick = 250 * time.Millisecond
	// renewAfter leaves two thirds of a lease for an outage.
	renewAfter = state.LeaseTime / 3
	// firstGuess is the run time that is assumed before a job of the key has ended, unless the
	// holder's other jobs were quicker or the key's have already run longer.
	firstGuess = 25 * time.Millisecond
)

// holder has the places of one engine.
type holder struct {
	config.ConcurrencyLimit
	store       store
	process, id string
	loops       *wait.Loops
	wake        func(key string) // wakes the jobs that wait in the engine
	created     time.Time
	calling     chan struct{} // capacity 1; full during a call. Taken before mu.
	changed     chan struct{} // capacity 1; wakes the loop

	// mu guards the fields below, those of each key and place, and the Value of each ticket.
	mu                   sync.Mutex
	keys                 map[string]*key
	dirty                []*key // the store's entry may differ from these
	sequence             int
	looping              bool
	cost                 time.Duration // moving average over all keys
	syncedAt, reportedAt time.Time
}

// key is a holder's part of one limit. It exists while it has jobs, or the store may have its entry.
type key struct {
	// value is the job type or meta value that selects the key. name is the key's name in the store.
	value, name string

	running, waiting int
	ended            int // counts the runs that the store has not been told of
	endedCost        time.Duration
	waitingSince     time.Time
	// retryAt is when the store may be asked for a place again. Until then the key counts as full.
	retryAt time.Time
	// frees counts the freed places. sync compares it before and after a call.
	frees int

	dirty, inCall bool
	last          answer
	// sentAt is the start of the last call that may have leased places.
	sentAt time.Time
	// renewedAt is the start of the last call that succeeded.
	renewedAt time.Time
	// lapsedAt is when sync found that the key's lease had expired. recheck reads it.
	lapsedAt time.Time
}

// request adds a question to a key's next update.
type request struct {
	key      *key
	want     []*place // oldest first
	postpone int
	answer   answer
}

func newHolder(store store, process string, limit config.ConcurrencyLimit, loops *wait.Loops) *holder {
	return &holder{
		ConcurrencyLimit: limit, store: store, process: process, id: state.NewOwner(), loops: loops, created: time.Now(), cost: firstGuess,
		calling: make(chan struct{}, 1), changed: make(chan struct{}, 1), keys: map[string]*key{},
	}
}

// keyName does not contain the limit, so that a new limit counts the jobs that already run.
func keyName(process, value string) string { return state.Key("concurrency", process, value) }

func (h *holder) keyLocked(value string) *key {
	k := h.keys[value]
	if k == nil {
		k = &key{value: value, name: keyName(h.process, value)}
		h.keys[value] = k
		if !h.looping {
			h.looping = true
			h.loops.Start(h.loop)
		}
	}
	return k
}

func (h *holder) markLocked(k *key) {
	if !k.dirty {
		k.dirty = true
		h.dirty = append(h.dirty, k)
	}
}

func (h *holder) forgetIfIdleLocked(k *key) {
	if k.running == 0 && k.waiting == 0 && !k.dirty && !k.inCall {
		delete(h.keys, k.value)
	}
}

// sync sends the requests, which must be for different keys, and all changed keys to the store.
//
// A holder makes one call at a time, and each call carries absolute counts. If two calls overlapped,
// the second would report a count without the places that the first is granting, and the store would
// hand those places out again. After a failed call the key stays dirty, so the next call corrects
// whatever the store has applied.
func (h *holder) sync(ctx context.Context, requests []*request) error {
	select {
	case h.calling <- struct{}{}:
		defer func() { <-h.calling }()
	case <-ctx.Done():
		return ctx.Err()
	}
	began := time.Now()
	keys, updates, frees, sequence := h.beginCall(requests, began)
	answers, err := h.store.sync(ctx, h.id, sequence, h.Limit, updates)

	h.mu.Lock()
	defer h.mu.Unlock()
	h.syncedAt = time.Now()
	for i, k := range keys {
		k.inCall = false
		switch {
		case err == nil:
			if updates[i].running > 0 && h.syncedAt.Sub(k.renewedAt) >= state.LeaseTime {
				k.lapsedAt = h.syncedAt
			}
			k.last = answers[i]
			k.renewedAt = began
			if i < len(requests) {
				h.answerLocked(requests[i], answers[i], k.frees != frees[i])
			}
		case began.Sub(k.sentAt) < state.LeaseTime:
			// The store may still lease places to this holder, so the next call must correct the entry.
			h.markLocked(k)
		}
		h.forgetIfIdleLocked(k)
	}
	return err
}

// beginCall takes the state of the keys to send. Those of the requests come first.
func (h *holder) beginCall(requests []*request, now time.Time) (keys []*key, updates []update, frees []int, sequence int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := len(requests) + len(h.dirty)
	keys, updates, frees = make([]*key, 0, n), make([]update, 0, n), make([]int, 0, n)
	add := func(k *key, want, postpone int) {
		u := update{key: k.name, running: k.running, want: want, waiting: k.waiting - postpone, ended: k.ended, postpone: postpone}
		if !k.waitingSince.IsZero() {
			u.waited = now.Sub(k.waitingSince)
		}
		u.cost = min(h.cost, firstGuess)
		if k.ended > 0 {
			u.cost = k.endedCost / time.Duration(k.ended)
		}
		if k.running+want > 0 {
			k.sentAt = now
		}
		k.inCall = true
		k.ended = 0
		k.endedCost = 0
		keys, updates, frees = append(keys, k), append(updates, u), append(frees, k.frees)
	}
	for _, r := range requests {
		add(r.key, len(r.want), r.postpone)
	}
	for _, k := range h.dirty {
		k.dirty = false
		if !k.inCall {
			add(k, 0, 0)
		}
	}
	h.dirty = nil
	h.sequence++
	return keys, updates, frees, h.sequence
}

// answerLocked hands out the granted places. That must precede the next call, which reports them.
// A refusal pauses further requests for the key, unless a job has freed a place during the call:
// the store did not know of that place, and waiting for the next poll would leave it empty.
func (h *holder) answerLocked(r *request, a answer, freedMeanwhile bool) {
	k, now := r.key, h.syncedAt
	r.answer = a
	for _, p := range r.want[:a.granted] {
		p.held = true
		p.since = k.renewedAt
	}
	k.running = k.running + a.granted
	k.waiting = k.waiting - a.granted
	switch {
	case k.waiting == 0:
		k.waitingSince = time.Time{}
	case a.granted > 0 || k.waitingSince.IsZero():
		k.waitingSince = now
	}
	if a.granted < len(r.want) && !freedMeanwhile {
		k.retryAt = h.nextPoll(now, a.cost)
	}
}

// loop frees and renews places while the holder has keys.
func (h *holder) loop(ctx context.Context, closing <-chan struct{}) {
	timer, ticker := time.NewTimer(flushDelay), time.NewTicker(tick)
	defer ticker.Stop()
	for failed := false; ; {
		changed := h.changed
		if failed {
			changed = nil
		}
		select {
		case <-closing:
			_ = h.sync(ctx, nil) // the store logs errors, and the leases expire
			return
		case <-changed:
			timer.Reset(flushDelay)
			<-timer.C
			if h.justSynced() {
				continue
			}
		case <-ticker.C:
			if !h.markForRenewal() {
				return
			}
			if !failed {
				h.report(ctx)
			}
		}
		failed = h.hasChanges() && h.sync(ctx, nil) != nil
	}
}

func (h *holder) hasChanges() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.dirty) > 0
}

// justSynced reports whether admissions are carrying the changes. If so, the loop checks again.
func (h *holder) justSynced() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.dirty) == 0 || time.Since(h.syncedAt) >= flushDelay {
		return false
	}
	notify.Wake(h.changed)
	return true
}

// markForRenewal reports false if there are no keys, in which case the loop must end.
func (h *holder) markForRenewal() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, k := range h.keys {
		if k.running > 0 && time.Since(k.renewedAt) >= renewAfter {
			h.markLocked(k)
		}
	}
	h.looping = len(h.keys) > 0
	return h.looping
}
