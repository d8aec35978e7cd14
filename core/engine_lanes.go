package core

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core/internal/flow"
	"github.com/goconsumer/consumer/internal/base/notify"
)

// laneControl counts each lane's deliveries and, with a LanePauser, pauses a lane that reaches
// either of two limits. The lower one counts runnable jobs, so that slow jobs are not fetched far
// ahead. The higher one counts all deliveries.
//
// The fetcher pauses a lane before its next Receive. The goroutine of run resumes it, so that a
// part can report that a lane has room while it holds its own lock.
type laneControl struct {
	budget func() flow.Budget

	freed                     chan struct{} // capacity 1; a paused lane may have room
	runnableLimit, totalLimit atomic.Int64
	count                     atomic.Int64 // len(lanes)

	// pausing is held from the choice of lanes until the source has paused or resumed them. A
	// pause that arrived after the resume would otherwise never be lifted. It is taken before mu.
	pausing sync.Mutex

	mu     sync.Mutex
	pauser LanePauser // nil if all lanes share the engine's window
	// lanes has an entry for each lane that has deliveries or is paused.
	lanes   map[Lane]*lane
	waiters []laneWaiter
}

// lane holds the counters of one Lane.
type lane struct {
	control  *laneControl
	name     Lane
	total    atomic.Int64 // written under the control's mu
	runnable atomic.Int64
	paused   atomic.Bool // written under the control's mu
	// held keeps the lane paused although it has room. pauseLane sets it, and its timer clears it.
	held atomic.Bool
}

// laneWaiter is notified when its lanes have nothing in flight.
type laneWaiter struct {
	lanes []Lane
	empty chan struct{}
}

func newLaneControl(budget func() flow.Budget) *laneControl {
	return &laneControl{budget: budget, freed: make(chan struct{}, 1), lanes: map[Lane]*lane{}}
}

// attach must be called before the first add.
func (c *laneControl) attach(pauser LanePauser) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pauser = pauser
}

// add counts new deliveries and pauses the lanes that they fill. It does so even for a paused lane,
// because the source forgets the pause when a lane is revoked and reassigned.
func (c *laneControl) add(tasks []*task) {
	c.pausing.Lock()
	defer c.pausing.Unlock()
	var full []Lane
	c.mu.Lock()
	var latest *lane
	for _, t := range tasks {
		if latest == nil || latest.name != t.delivery.Lane {
			latest = c.laneLocked(t.delivery.Lane)
		}
		t.lane = latest
	}
	c.resizeLocked()
	for _, t := range tasks {
		l := t.lane
		total := l.total.Add(1)
		runnable := l.runnable.Add(1)
		isFull := total >= c.totalLimit.Load() || runnable >= c.runnableLimit.Load()
		if isFull && c.pauser != nil && !slices.Contains(full, l.name) {
			l.paused.Store(true)
			full = append(full, l.name)
		}
	}
	c.mu.Unlock()
	if len(full) > 0 {
		c.pauser.PauseLanes(full)
	}
}

// pauseLane pauses a lane that has deliveries for a while. It reports false if the source cannot.
func (c *laneControl) pauseLane(name Lane, d time.Duration) bool {
	c.pausing.Lock()
	defer c.pausing.Unlock()
	c.mu.Lock()
	pauser := c.pauser
	l := c.lanes[name]
	if pauser == nil || l == nil {
		c.mu.Unlock()
		return false
	}
	l.held.Store(true)
	l.paused.Store(true)
	c.mu.Unlock()
	pauser.PauseLanes([]Lane{name})
	time.AfterFunc(d, func() {
		l.held.Store(false)
		l.reportRoom()
	})
	return true
}

func (c *laneControl) laneLocked(name Lane) *lane {
	l := c.lanes[name]
	if l == nil {
		l = &lane{control: c, name: name}
		c.lanes[name] = l
		c.count.Add(1)
	}
	return l
}

// remove subtracts deliveries that have left the engine.
func (c *laneControl) remove(tasks []*task) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range tasks {
		t.lane.total.Add(-1)
		t.lane.reportRoom()
		c.forgetLocked(t.lane)
	}
	c.waiters = slices.DeleteFunc(c.waiters, c.notifyLocked)
}

// forgetLocked deletes a lane that has no state left.
func (c *laneControl) forgetLocked(l *lane) {
	if l.total.Load() == 0 && !l.paused.Load() {
		delete(c.lanes, l.name)
		c.count.Store(int64(len(c.lanes)))
	}
}

// resize applies a budget that has changed between two fetches.
func (c *laneControl) resize() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resizeLocked()
}

func (c *laneControl) resizeLocked() {
	budget := c.budget()
	c.totalLimit.Store(int64(budget.LaneTotal))
	before := c.runnableLimit.Swap(int64(budget.LaneRunnable))
	if int64(budget.LaneRunnable) > before {
		notify.Wake(c.freed)
	}
}

// run resumes lanes until ctx ends.
func (c *laneControl) run(ctx context.Context) {
	for notify.Wait(ctx, c.freed) {
		c.resume()
	}
}

// resume resumes the paused lanes that have room.
func (c *laneControl) resume() {
	c.pausing.Lock()
	defer c.pausing.Unlock()
	var free []Lane
	c.mu.Lock()
	for name, l := range c.lanes {
		if l.mayResume() {
			l.paused.Store(false)
			c.forgetLocked(l)
			free = append(free, name)
		}
	}
	c.mu.Unlock()
	if len(free) > 0 {
		c.pauser.ResumeLanes(free)
	}
}

// whenEmpty returns a channel that is closed once the lanes have nothing in flight.
func (c *laneControl) whenEmpty(lanes []Lane) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiter := laneWaiter{lanes: lanes, empty: make(chan struct{})}
	if !c.notifyLocked(waiter) {
		c.waiters = append(c.waiters, waiter)
	}
	return waiter.empty
}

// notifyLocked notifies a waiter whose lanes are empty, and reports whether it did.
func (c *laneControl) notifyLocked(w laneWaiter) bool {
	for _, name := range w.lanes {
		l := c.lanes[name]
		if l != nil && l.total.Load() > 0 {
			return false
		}
	}
	close(w.empty)
	return true
}

// setRunnable records that one of the lane's jobs has become runnable, or has ceased to be. It takes
// no lock, because workers call it after every job.
func (l *lane) setRunnable(runnable bool) {
	if runnable {
		l.runnable.Add(1)
		return
	}
	l.runnable.Add(-1)
	l.reportRoom()
}

func (l *lane) reportRoom() {
	if l.mayResume() {
		notify.Wake(l.control.freed)
	}
}

// mayResume reports whether the lane is paused and has a quarter of both limits free.
func (l *lane) mayResume() bool {
	hasRoom := func(n, limit int64) bool { return n <= limit-max(limit/4, 1) }
	return l.paused.Load() && !l.held.Load() &&
		hasRoom(l.total.Load(), l.control.totalLimit.Load()) &&
		hasRoom(l.runnable.Load(), l.control.runnableLimit.Load())
}
