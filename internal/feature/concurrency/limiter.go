package concurrency

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/keeper"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const (
	// flushDelay lets the next admission carry freed permits to the store, which saves a call.
	flushDelay = 4 * time.Millisecond
	// firstGuess is the run time that is assumed before a job of the key has ended, unless the
	// limiter's other jobs were quicker or the key's have already run longer.
	firstGuess = 25 * time.Millisecond
)

// limiter owns the permits of one engine. The store knows it as the owner with its id.
type limiter struct {
	config.ConcurrencyLimit
	store         store
	process, id   string
	hasPriorities bool
	source        *keylimit.Source
	renewal       *keeper.Renewal
	// changes writes the dirty keys, and reports the list of the busiest.
	changes, reports *writer.Stream
	wake             func(key string) // wakes the jobs that wait in the engine
	created          time.Time
	calling          chan struct{} // capacity 1; full during a call. Taken before mu.

	// mu guards the fields below, those of each key and permit, and the Value of each ticket.
	mu       sync.Mutex
	values   *keylimit.Values // those that the keys have
	keys     map[string]*key
	dirty    []*key // the store's entry may differ from these
	sequence int
	cost     time.Duration // moving average over all keys
	syncedAt time.Time
}

// key is a limiter's part of one limit. It exists while it has jobs, or the store may have its entry.
type key struct {
	// value is the job type or meta value that selects the key. name is the key's name in the store.
	value, name string

	// own is the key's own value. isRepaced means that it has changed since the last update.
	own       keylimit.Value
	isRepaced bool

	running, waiting int
	ended            int // counts the runs that the store has not been told of
	endedCost        time.Duration
	waitingSince     time.Time
	// rank is that of the most urgent job in the latest request for permits.
	rank int
	// retryAt is when the store may be asked for a permit again. Until then the key counts as full.
	retryAt time.Time
	// frees counts the freed permits. sync compares it before and after a call.
	frees int

	dirty, inCall bool
	last          answer
	// sentAt is the start of the last call that may have leased permits.
	sentAt time.Time
	// renewedAt is the start of the last call that succeeded.
	renewedAt time.Time
	// lapsedAt is when sync found that the key's lease had expired. recheck reads it.
	lapsedAt time.Time
}

// request adds a question to a key's next update.
type request struct {
	key      *key
	want     []*permit // oldest first
	postpone int
	answer   answer
}

func newLimiter(store store, process string, limit config.ConcurrencyLimit, w *writer.Writer) *limiter {
	l := &limiter{
		ConcurrencyLimit: limit, store: store, process: process, id: state.NewOwner(), created: time.Now(), cost: firstGuess,
		calling: make(chan struct{}, 1), keys: map[string]*key{}, values: new(keylimit.Values),
	}
	l.renewal = store.Renewal(state.RenewalInterval, l.renew)
	l.changes = w.Stream(writer.Policy{Delay: flushDelay}, l.flush)
	l.reports = w.Stream(writer.Policy{Delay: reportInterval / 4, Rest: reportInterval * 3 / 4}, l.report)
	return l
}

// keyName does not contain the limit, so that a new limit counts the jobs that already run.
func keyName(process, value string) string { return state.Key("concurrency", process, value) }

func (l *limiter) keyLocked(value string) *key {
	k := l.keys[value]
	if k == nil {
		k = &key{value: value, name: keyName(l.process, value), own: (*l.values)[value]}
		l.keys[value] = k
		if len(l.keys) == 1 {
			l.renewal.Start()
			l.reports.Wake()
		}
	}
	return k
}

func (l *limiter) limitOf(k *key) int { return cmp.Or(k.own.Concurrency, l.Limit) }

// followLocked gives the keys their latest values. Jobs that wait here ask for a permit again within maxPoll.
func (l *limiter) followLocked() {
	latest := l.source.Known()
	if latest == l.values {
		return
	}
	l.values = latest
	for _, k := range l.keys {
		own := (*latest)[k.value]
		k.isRepaced = k.isRepaced || own != k.own
		k.own = own
	}
}

func (l *limiter) markLocked(k *key) {
	if !k.dirty {
		k.dirty = true
		l.dirty = append(l.dirty, k)
		l.changes.Wake()
	}
}

func (l *limiter) forgetIfIdleLocked(k *key) {
	if k.running == 0 && k.waiting == 0 && !k.dirty && !k.inCall {
		delete(l.keys, k.value)
	}
}

// sync sends the requests, which must be for different keys, and all changed keys to the store.
//
// A limiter makes one call at a time, and each call carries absolute counts. If two calls overlapped,
// the second would report a count without the permits that the first is granting, and the store would
// hand those permits out again. After a failed call the key stays dirty, so the next call corrects
// whatever the store has applied.
func (l *limiter) sync(ctx context.Context, requests []*request) error {
	return l.inTurn(ctx, func() error { return l.call(ctx, requests, nil) })
}

func (l *limiter) inTurn(ctx context.Context, calls func() error) error {
	select {
	case l.calling <- struct{}{}:
		defer func() { <-l.calling }()
		return calls()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// call sends either the keys to renew, or the requests and the changed keys.
func (l *limiter) call(ctx context.Context, requests []*request, renewed []*key) error {
	began := time.Now()
	keys, updates, frees, sequence := l.beginCall(requests, renewed, began)
	answers, err := l.store.sync(ctx, l.id, sequence, updates)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.syncedAt = time.Now()
	for i, k := range keys {
		k.inCall = false
		switch {
		case err == nil:
			if updates[i].running > 0 && l.syncedAt.Sub(k.renewedAt) >= state.LeaseTime {
				k.lapsedAt = l.syncedAt
			}
			k.last = answers[i]
			k.renewedAt = began
			if i < len(requests) {
				l.answerLocked(requests[i], answers[i], k.frees != frees[i])
			}
		case began.Sub(k.sentAt) < state.LeaseTime:
			// The store may still lease permits to this limiter, so the next call must correct the entry.
			l.markLocked(k)
		}
		l.forgetIfIdleLocked(k)
	}
	return err
}

// beginCall takes the state of the keys to send. Those of the requests come first.
func (l *limiter) beginCall(requests []*request, renewed []*key, now time.Time) (keys []*key, updates []update, frees []int, sequence int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(requests) + len(l.dirty)
	keys, updates, frees = make([]*key, 0, n), make([]update, 0, n), make([]int, 0, n)
	add := func(k *key, want, postpone int) {
		u := update{key: k.name, running: k.running, want: want, waiting: k.waiting - postpone, ended: k.ended, postpone: postpone, rank: k.rank}
		u.limit = l.limitOf(k)
		u.isRepaced = k.isRepaced
		k.isRepaced = false
		if !k.waitingSince.IsZero() {
			u.waited = now.Sub(k.waitingSince)
		}
		u.cost = min(l.cost, firstGuess)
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
	for _, k := range renewed {
		add(k, 0, 0)
	}
	if renewed == nil {
		for _, k := range l.dirty {
			k.dirty = false
			if !k.inCall {
				add(k, 0, 0)
			}
		}
		l.dirty = nil
	}
	l.sequence++
	return keys, updates, frees, l.sequence
}

// answerLocked hands out the granted permits. That must precede the next call, which reports them.
// A refusal pauses further requests for the key, unless a job has freed a permit during the call:
// the store did not know of that permit, and waiting for the next poll would leave it unused.
func (l *limiter) answerLocked(r *request, a answer, freedMeanwhile bool) {
	k, now := r.key, l.syncedAt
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
		k.retryAt = l.nextPoll(now, a.cost)
	}
}

// flush sends the changed keys, unless admissions are carrying them.
func (l *limiter) flush(ctx context.Context) error {
	l.mu.Lock()
	hasChanges := len(l.dirty) > 0
	justSynced := time.Since(l.syncedAt) < flushDelay
	l.mu.Unlock()
	switch {
	case !hasChanges:
		return nil
	case justSynced && !l.changes.IsClosing():
		l.changes.Wake()
		return nil
	}
	return l.sync(ctx, nil)
}

func (l *limiter) renew(ctx context.Context) error {
	return l.inTurn(ctx, func() error {
		return state.RenewBatch(ctx, l.leased(), func(ctx context.Context, keys []*key) error { return l.call(ctx, nil, keys) })
	})
}

// leased returns the keys with permits. It stops the renewals of a limiter without keys.
func (l *limiter) leased() (keys []*key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.keys) == 0 {
		l.renewal.Stop()
	}
	for _, k := range l.keys {
		if k.running > 0 {
			keys = append(keys, k)
		}
	}
	return keys
}
