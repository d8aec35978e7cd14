package core

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxPace is the longest time for which claims or outcomes are collected.
	maxPace = 20 * time.Millisecond
	// paceShare keeps that time to a quarter of what a job takes, for callers who wait for their results.
	paceShare = 4
	// A claim that reaches either size is cheap for each job. The broker may also have cut it short, and hold a backlog.
	largeClaim      = 64
	largeClaimBytes = 256 << 10
	// hurryTime is how long nothing is collected after a job that others may be waiting for.
	hurryTime = time.Second
)

// pacer spaces out the claims and the completions of a busy queue. At a few hundred jobs a second, each
// round trip would otherwise carry one job, and round trips cost far more CPU time than their contents.
//
// It has no goroutine, and takes no other lock under its own.
type pacer struct {
	draining <-chan struct{}

	// hurried is set by hurry, and cleared by the next call of setPace.
	hurried atomic.Bool

	mu         sync.Mutex
	pace       time.Duration
	hurryUntil time.Time
	// unpaced is closed when pace becomes 0.
	unpaced chan struct{}
}

// planPace returns the time to leave between batches after a claim. It is 0 unless the queue is busy and has
// slots to spare: a job counts against the slots until it is settled, so pacing would slow down a backlog.
func planPace(limits fetchLimits, load engineLoad, claimed int) time.Duration {
	hasOwnBatches := limits.bulkSize > 0 || limits.fixedPrefetch || limits.noPrefetch
	isLarge := claimed >= largeClaim || claimed*load.bodySize >= largeClaimBytes
	pace := min(load.cost/paceShare, maxPace)
	if hasOwnBatches || isLarge || pace < time.Millisecond {
		return 0
	}
	if load.waits.hasJobs() { // They may need the permits that completions free.
		return 0
	}
	// By Little's law, so many jobs arrive in that time.
	arrivals := int(time.Duration(load.inFlight) * pace / load.cost)
	if arrivals == 0 || load.inFlight+arrivals >= load.slots {
		return 0
	}
	return pace
}

// setPace takes the result of planPace.
func (p *pacer) setPace(pace time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hurried.Swap(false) {
		p.hurryUntil = time.Now().Add(hurryTime)
	}
	if time.Now().Before(p.hurryUntil) {
		pace = 0
	}
	p.setLocked(pace)
}

// hurry ends the waits in progress, and prevents others for hurryTime.
func (p *pacer) hurry() {
	if p.hurried.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hurried.Store(true)
	p.setLocked(0)
}

func (p *pacer) setLocked(pace time.Duration) {
	switch {
	case p.pace == 0 && pace > 0:
		p.unpaced = make(chan struct{})
	case p.pace > 0 && pace == 0:
		close(p.unpaced)
	}
	p.pace = pace
}

// awaitPace returns when a batch may follow one that was taken at previous. After a quiet time, that is at once.
func (p *pacer) awaitPace(previous time.Time) {
	p.mu.Lock()
	left := p.pace - time.Since(previous)
	unpaced := p.unpaced
	p.mu.Unlock()
	if left <= 0 {
		return
	}
	select {
	case <-time.After(left):
	case <-unpaced:
	case <-p.draining:
	}
}
