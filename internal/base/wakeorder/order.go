// Package wakeorder decides which idle workers of a queue claim a job first. It avoids a thundering herd when the
// server notifies all of them.
//
// The workers do not talk to each other. Each one knows its position among the queue's workers and the server's time.
// Its rank follows from those two. The two workers with the lowest ranks are preferred, and claim at once. The others
// are backups, and claim after a delay in case the job is still there. The ranks rotate, so all workers get jobs.
//
// For example, with six workers:
//
//	position                        0   1   2   3   4   5
//	delay in ms                     0   0  10  20  40  80
//	delay in ms, a rotation later  80   0   0  10  20  40
//
// A backup that gets a job after its delay shows that the preferred workers are busy or gone. That backup is promoted:
// it claims at once, until two of its claims in a row have found nothing.
package wakeorder

import (
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
)

const (
	// preferredWorkers is the number of workers that claim at once. With two, a job does not wait if one is busy.
	preferredWorkers = 2
	// rotationInterval is the time after which the ranks move by one position. It is not a round number, so that
	// periodic jobs do not always go to the same workers.
	rotationInterval = 97 * time.Millisecond
	// firstBackupDelay is the delay of the first backup. The delay doubles with each further rank.
	firstBackupDelay = 10 * time.Millisecond
	// missesBeforeDemotion is the number of empty claims in a row that end a promotion.
	missesBeforeDemotion = 2
)

// Order is one worker's view of the wake order. Its zero value never delays the worker. It is safe for concurrent use.
type Order struct {
	mu       sync.Mutex
	position int
	workers  int
	// serverTime is the server's clock at the local time setAt.
	serverTime time.Time
	setAt      time.Time
	// slowdown is the factor of SlowDown, or 0.
	slowdown time.Duration

	// isNotified is true from a call of ClaimDelay until the next call of NoteClaim.
	isNotified bool
	// wasDelayed is true if the latest call of ClaimDelay returned a delay.
	wasDelayed bool
	// missesLeft is the number of empty claims until the worker's promotion ends. It is 0 without a promotion.
	missesLeft int
}

// SetPosition records this worker's index among the queue's workers. All workers must use the same sort order.
func (o *Order) SetPosition(position, workers int, serverTime time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.position = position
	o.workers = workers
	o.serverTime = serverTime
	o.setAt = time.Now()
}

// SlowDown multiplies all delays and the rotation interval by a factor. A test that counts claims calls it, because on a
// slow machine the backups would claim too.
func (o *Order) SlowDown(factor int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.slowdown = time.Duration(factor)
}

func (o *Order) slowdownLocked() time.Duration { return max(o.slowdown, 1) }

// ClaimDelay returns how long the worker waits before it claims a job that is due after dueIn. The delay counts from
// that due time, and is at most limit. It is 0 for a preferred or promoted worker.
func (o *Order) ClaimDelay(dueIn, limit time.Duration) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	rank := o.rankLocked(dueIn)
	isPromoted := o.missesLeft > 0
	o.isNotified = true
	o.wasDelayed = rank >= preferredWorkers && !isPromoted
	if !o.wasDelayed {
		return 0
	}
	return backupDelay(rank, limit) * o.slowdownLocked()
}

// WakeDelay is like ClaimDelay, for a worker that gets no further notification while it waits. The delay therefore ends
// early if a rotation makes the worker preferred. For example, the first backup waits 4 ms instead of 10 ms if the next
// rotation is 4 ms away. WakeDelay ignores a promotion, and does not lead to one.
func (o *Order) WakeDelay(dueIn, limit time.Duration) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	rank := o.rankLocked(dueIn)
	if rank < preferredWorkers {
		return 0
	}
	rotationsLeft := time.Duration(rank - preferredWorkers + 1)
	sinceRotation := o.serverClockLocked(dueIn) % rotationInterval
	untilPreferred := rotationsLeft*rotationInterval - sinceRotation
	return min(backupDelay(rank, limit), untilPreferred) * o.slowdownLocked()
}

func backupDelay(rank int, limit time.Duration) time.Duration {
	policy := backoff.Policy{First: min(firstBackupDelay, limit), Limit: limit}
	return policy.Step(rank - preferredWorkers + 1)
}

// rankLocked returns the number of workers that claim before this one, at the time now + after.
func (o *Order) rankLocked(after time.Duration) int {
	if o.workers == 0 {
		return 0
	}
	rotations := int64(o.serverClockLocked(after) / rotationInterval)
	firstPosition := int(rotations % int64(o.workers))
	return (o.position - firstPosition + o.workers) % o.workers
}

// serverClockLocked returns the server's Unix time at the time now + after.
func (o *Order) serverClockLocked(after time.Duration) time.Duration {
	clock := time.Duration(o.serverTime.UnixNano()) + time.Since(o.setAt) + after
	return clock / o.slowdownLocked()
}

// NoteClaim records whether a claim found jobs, which starts, renews or ends a promotion. Call it after every claim.
// Only the first claim after a call of ClaimDelay counts.
func (o *Order) NoteClaim(hasJobs bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.isNotified {
		return
	}
	o.isNotified = false
	isPromoted := o.missesLeft > 0
	if !hasJobs {
		o.missesLeft = max(o.missesLeft-1, 0)
	} else if o.wasDelayed || isPromoted {
		o.missesLeft = missesBeforeDemotion
	}
}

// HasBackups reports whether the queue has more workers than the preferred ones.
func (o *Order) HasBackups() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.workers > preferredWorkers
}
