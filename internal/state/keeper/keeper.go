// Package keeper times the renewals of all leases that a program holds in one store.
//
// One timer serves them, and renewals with the same interval are due together. Each has a goroutine of its own
// while it runs, so one that hangs delays no other.
package keeper

import (
	"context"
	"sync"
	"time"
)

// Retry is the pause after a failed renewal. It does not grow, because the grace period after an outage is short.
const Retry = 250 * time.Millisecond

// Keeper is safe for concurrent use.
type Keeper struct {
	calls context.Context
	abort context.CancelFunc

	mu      sync.Mutex // It also guards the renewals.
	started map[*Renewal]struct{}
	timer   *time.Timer
	// epoch is the time from which all intervals count.
	epoch time.Time
}

// Renewal renews a batch of leases between Start and Stop.
type Renewal struct {
	keeper   *Keeper
	interval time.Duration
	renew    func(context.Context) error

	dueAt time.Time
	// ended is closed at the end of the call in progress, and nil without one.
	ended chan struct{}
}

// New returns a keeper whose renewals get the values of ctx.
func New(ctx context.Context) *Keeper {
	k := &Keeper{started: map[*Renewal]struct{}{}}
	k.calls, k.abort = context.WithCancel(ctx)
	return k
}

// Renewal returns a renewal that has not started. renew must do nothing but renew.
func (k *Keeper) Renewal(interval time.Duration, renew func(context.Context) error) *Renewal {
	return &Renewal{keeper: k, interval: interval, renew: renew}
}

// RenewAll makes every renewal due now.
func (k *Keeper) RenewAll() {
	k.change(func() {
		for r := range k.started {
			r.dueAt = time.Now()
		}
	})
}

// Close ends all renewals, and interrupts their calls.
func (k *Keeper) Close() { k.change(k.abort) }

// change runs apply under the lock. It then begins the renewals that are due, and sets the timer for the next.
func (k *Keeper) change(apply func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	apply()
	if k.timer != nil {
		k.timer.Stop()
	}
	if k.calls.Err() != nil {
		return
	}
	var next time.Time
	now := time.Now()
	for r := range k.started {
		if r.ended != nil {
			continue
		}
		if !r.dueAt.After(now) {
			r.dueAt = r.nextBeat()
			r.ended = make(chan struct{})
			go r.call()
		} else if next.IsZero() || r.dueAt.Before(next) {
			next = r.dueAt
		}
	}
	if !next.IsZero() {
		k.timer = time.AfterFunc(next.Sub(now), func() { k.change(func() {}) })
	}
}

func (r *Renewal) nextBeat() time.Time {
	epoch := r.keeper.epoch
	return epoch.Add(time.Since(epoch).Truncate(r.interval) + r.interval)
}

func (r *Renewal) call() {
	err := r.renew(r.keeper.calls)
	r.keeper.change(func() {
		if err != nil && time.Until(r.dueAt) > Retry {
			r.dueAt = time.Now().Add(Retry)
		}
		close(r.ended)
		r.ended = nil
	})
}

// Start has the first call made within one interval. It is cheap for a renewal that has started.
func (r *Renewal) Start() {
	k := r.keeper
	k.mu.Lock()
	_, hasStarted := k.started[r]
	k.mu.Unlock()
	if hasStarted {
		return
	}
	k.change(func() {
		if len(k.started) == 0 {
			k.epoch = time.Now()
		}
		k.started[r] = struct{}{}
		r.dueAt = r.nextBeat()
	})
}

// Hurry makes a started renewal due now, or right after its call in progress.
func (r *Renewal) Hurry() { r.keeper.change(func() { r.dueAt = time.Now() }) }

// Stop does not wait, so renew itself may call it once it has no lease left.
func (r *Renewal) Stop() { r.keeper.change(func() { delete(r.keeper.started, r) }) }

// End is Stop that waits for a call in progress, which could otherwise take a freed lease again.
func (r *Renewal) End() {
	r.Stop()
	r.keeper.mu.Lock()
	ended := r.ended
	r.keeper.mu.Unlock()
	if ended != nil {
		<-ended
	}
}
