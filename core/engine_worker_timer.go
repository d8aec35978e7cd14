package core

import "time"

// lazyTimer is a timer for a deadline that moves with every job. It is reset only when the
// deadline moves earlier. Otherwise it fires early, and its callback checks the deadline and sets
// it again. A worker with fast jobs thus resets it once per time limit instead of twice per job.
type lazyTimer struct {
	timer   *time.Timer
	firesAt time.Time // zero while the timer is stopped
}

// newLazyTimer returns a stopped timer.
func newLazyTimer(callback func()) lazyTimer {
	timer := time.AfterFunc(time.Hour, callback)
	timer.Stop()
	return lazyTimer{timer: timer}
}

// set ensures that the timer fires no later than at.
func (d *lazyTimer) set(at time.Time) {
	if d.firesAt.IsZero() || at.Before(d.firesAt) {
		d.firesAt = at
		d.timer.Reset(time.Until(at))
	}
}

// fired must be called at the start of the timer's callback.
func (d *lazyTimer) fired() { d.firesAt = time.Time{} }

// stop stops the timer for good.
func (d *lazyTimer) stop() { d.timer.Stop() }
