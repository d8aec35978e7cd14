// Package rota decides which idle workers of a queue answer when the server tells all of them about a job.
//
// The workers do not talk to each other. Each knows its place among the queue's leases and the server's time, and
// from those follows who is on duty. The others look later, one after another, in case the job is still there.
package rota

import (
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
)

const (
	// onDuty workers answer at once, so a job does not wait if one of them cannot take it.
	onDuty = 2
	// shift is the time after which the duty moves on by one place. It is no round number, so that periodic jobs
	// do not always meet the same workers.
	shift = 97 * time.Millisecond
	// firstDelay is that of the next worker after those on duty. It doubles with each further place.
	firstDelay = 10 * time.Millisecond
	// standInLosses is the number of lost races in a row after which a stand-in returns to its place.
	standInLosses = 2
)

// Rota is one worker's view. Its zero value is always on duty. It is safe for concurrent use.
type Rota struct {
	mu             sync.Mutex
	place, workers int
	// serverTime was read at setAt.
	serverTime, setAt time.Time

	// isCalled is set from a call of Answer until the next claim, and wasDelayed if that answer was a delay.
	isCalled, wasDelayed bool
	// lossesLeft is positive while the worker stands in for others, which have left it a job.
	lossesLeft int
}

// Set records that place of the queue's workers precede this one, in an order on which all agree.
func (r *Rota) Set(place, workers int, serverTime time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.place = place
	r.workers = workers
	r.serverTime = serverTime
	r.setAt = time.Now()
}

// Answer returns how long the worker leaves a job to the others, which is at most limit. The job is due after dueIn.
func (r *Rota) Answer(dueIn, limit time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	rank := r.rankLocked(dueIn)
	r.isCalled = true
	r.wasDelayed = rank >= onDuty && r.lossesLeft == 0
	if !r.wasDelayed {
		return 0
	}
	return delayOf(rank, limit)
}

// Rest is the delay of Answer for a worker that hears of no other job until it has looked. It ends early if the
// worker's duty begins. It does not make a stand-in, or allow for one.
func (r *Rota) Rest(dueIn, limit time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	rank := r.rankLocked(dueIn)
	if rank < onDuty {
		return 0
	}
	shiftsLeft := time.Duration(rank - onDuty + 1)
	untilDuty := shiftsLeft*shift - r.serverClockLocked(dueIn)%shift
	return min(delayOf(rank, limit), untilDuty)
}

func delayOf(rank int, limit time.Duration) time.Duration {
	return backoff.Policy{First: min(firstDelay, limit), Limit: limit}.Step(rank - onDuty + 1)
}

// rankLocked returns the number of workers that go before this one after some time.
func (r *Rota) rankLocked(after time.Duration) int {
	if r.workers == 0 {
		return 0
	}
	shifts := int64(r.serverClockLocked(after) / shift)
	first := int(shifts % int64(r.workers))
	return (r.place - first + r.workers) % r.workers
}

// serverClockLocked returns the server's Unix time after some time.
func (r *Rota) serverClockLocked(after time.Duration) time.Duration {
	return time.Duration(r.serverTime.UnixNano()) + time.Since(r.setAt) + after
}

// NoteClaim takes the result of each claim.
func (r *Rota) NoteClaim(hasJobs bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isCalled {
		return
	}
	r.isCalled = false
	if !hasJobs {
		r.lossesLeft = max(r.lossesLeft-1, 0)
	} else if r.wasDelayed || r.lossesLeft > 0 {
		r.lossesLeft = standInLosses
	}
}

// HasReserves reports whether the queue has more workers than are on duty.
func (r *Rota) HasReserves() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.workers > onDuty
}
