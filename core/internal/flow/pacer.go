package flow

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxPace is the longest time between two batches of claims or completions.
	maxPace = 20 * time.Millisecond
	// paceShare limits the pace to a quarter of the average handler run time, because callers may wait for a job's result.
	paceShare = 4
	// A claim that reaches either size is not paced. Many jobs already share its round trip, and the broker may have a backlog.
	largeClaim      = 64
	largeClaimBytes = 256 << 10
	// hurryTime is how long Hurry suspends pacing.
	hurryTime = time.Second
)

// Pacer spaces out the claims and the completions of a busy queue. At a few hundred jobs a second, each
// round trip would otherwise carry one job, and round trips cost far more CPU time than their contents.
//
// It has no goroutine, and takes no other lock under its own.
type Pacer struct {
	draining <-chan struct{}

	// hurried is set by Hurry, and cleared by the next call of SetPace.
	hurried atomic.Bool

	mu         sync.Mutex
	pace       time.Duration
	hurryUntil time.Time
	// unpaced is closed when pace becomes 0.
	unpaced chan struct{}
}

// NewPacer returns a pacer whose waits end once draining is closed.
func NewPacer(draining <-chan struct{}) *Pacer { return &Pacer{draining: draining} }

// PlanPace returns the time to leave between batches after a claim. It is 0 unless the queue is busy and has
// slots to spare: a job counts against the slots until it is settled, so pacing would slow down a backlog.
func PlanPace(limits Limits, load Load, claimed int) time.Duration {
	hasOwnBatches := limits.BulkSize > 0 || limits.FixedPrefetch || limits.NoPrefetch
	isLarge := claimed >= largeClaim || claimed*load.BodySize >= largeClaimBytes
	pace := min(load.Cost/paceShare, maxPace)
	if hasOwnBatches || isLarge || pace < time.Millisecond {
		return 0
	}
	if load.Waits.HasJobs() { // Jobs that wait for admission may need the permits that completions free.
		return 0
	}
	// By Little's law, this many jobs arrive during one pace. load.Cost is the average handler run time.
	arrivals := int(time.Duration(load.InFlight) * pace / load.Cost)
	if arrivals == 0 || load.InFlight+arrivals >= load.Slots {
		return 0
	}
	return pace
}

// SetPace sets the time between batches to a result of PlanPace. The pace stays 0 for hurryTime after a call of Hurry.
func (p *Pacer) SetPace(pace time.Duration) {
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

// Hurry ends the waits in progress, and prevents others for hurryTime. Call it when a job may be waiting for another
// to complete, such as the next job of an ordering key.
func (p *Pacer) Hurry() {
	if p.hurried.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hurried.Store(true)
	p.setLocked(0)
}

func (p *Pacer) setLocked(pace time.Duration) {
	switch {
	case p.pace == 0 && pace > 0:
		p.unpaced = make(chan struct{})
	case p.pace > 0 && pace == 0:
		close(p.unpaced)
	}
	p.pace = pace
}

// AwaitPace waits until the pace has passed since previous, which is the time of the last batch.
func (p *Pacer) AwaitPace(previous time.Time) {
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
