package core

import (
	"maps"
	"slices"
	"sync"
)

// Gate lets a suspected poison job run in isolation, so that a crash can be attributed to it. All
// engines of an OS process share one Gate, which counts their unsettled deliveries and Receive
// calls. While it is closed, they fetch nothing and requeue their unstarted jobs.
type Gate struct {
	mu         sync.Mutex
	inFlight   int
	closed     bool
	alone      chan struct{} // closed when only the isolated job is in flight
	members    map[*gateMember]struct{}
	falseCrash falseCrash
}

// gateMember is an engine that must learn when the gate closes or opens.
type gateMember struct{ changed func() }

// falseCrash identifies the last isolated job whose delivery was lost, for example to a dropped
// connection. The OS process survived, so the crash counted in its redelivery is wrong.
type falseCrash struct {
	queue, id string
	crashes   int // the job's crash count, including the wrong one
}

// NewGate returns an open gate.
func NewGate() *Gate { return &Gate{members: map[*gateMember]struct{}{}} }

func (g *Gate) recordFalseCrash(p falseCrash) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.falseCrash = p
}

// takeFalseCrash reports whether p was recorded, and clears the record if so.
func (g *Gate) takeFalseCrash(p falseCrash) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.falseCrash != p {
		return false
	}
	g.falseCrash = falseCrash{}
	return true
}

// join makes the gate call changed whenever it closes or opens, until leave is called.
func (g *Gate) join(changed func()) (leave func()) {
	member := &gateMember{changed: changed}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members[member] = struct{}{}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.members, member)
	}
}

// enter counts one fetch, unless the gate is closed.
func (g *Gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.inFlight++
	return true
}

// add adjusts the in-flight count.
func (g *Gate) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight += n
	g.signalLocked()
}

func (g *Gate) signalLocked() {
	if g.alone != nil && g.inFlight <= 1 {
		close(g.alone)
		g.alone = nil
	}
}

func (g *Gate) isClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed
}

// close closes the gate for a caller that holds one job to isolate. The returned channel is closed
// when nothing else is in flight. It is nil if the gate was already closed.
func (g *Gate) close() <-chan struct{} {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return nil
	}
	g.closed = true
	alone := make(chan struct{})
	g.alone = alone
	g.signalLocked()
	g.unlockAndNotify()
	return alone
}

// open lets all engines resume fetching.
func (g *Gate) open() {
	g.mu.Lock()
	g.closed = false
	g.alone = nil
	g.unlockAndNotify()
}

func (g *Gate) unlockAndNotify() {
	members := slices.Collect(maps.Keys(g.members))
	g.mu.Unlock()
	for _, member := range members {
		member.changed()
	}
}
