// Package suspectgate stops the engines of an OS process while a suspected poison job runs alone.
package suspectgate

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Once the gate has been closed for shortestRest in all, it stays open for as long, but at most for LongestRest.
const (
	shortestRest = 3 * time.Second
	LongestRest  = time.Minute
)

// Gate lets a suspected poison job run in isolation, so that a crash can be attributed to it. All
// engines of an OS process share one Gate, which counts their unsettled deliveries and Receive
// calls. While it is closed for an engine, that fetches nothing and requeues its unstarted jobs.
//
// One suspect at a time has the gate. It closes the gate for all engines, or narrows that to the engines
// whose long jobs it waits for. Between suspects the gate rests, so that they take turns with the other jobs.
type Gate struct {
	mu      sync.Mutex
	members map[*Member]struct{}
	// holder is the engine whose suspect has the gate, or nil.
	holder *Member
	// closedAt is zero unless the gate is closed for all engines.
	closedAt time.Time
	// drained is closed when the engines for which the gate is closed hold nothing but the suspect.
	drained chan struct{}
	// closedFor adds up the times of closure since the latest rest.
	closedFor  time.Duration
	restsUntil time.Time
	falseCrash FalseCrash
}

// Member is the gate as one engine sees it. The gate's lock guards its fields.
type Member struct {
	gate     *Gate
	changed  func()
	inFlight int
	// isAwaited keeps the gate closed for this engine while it is narrowed.
	isAwaited bool
}

// FalseCrash identifies the last isolated job whose delivery was lost, for example to a dropped
// connection. The OS process survived, so the crash counted in its redelivery is wrong.
type FalseCrash struct {
	Queue, ID string
	Crashes   int // the job's crash count, including the wrong one
}

// New returns an open gate.
func New() *Gate { return &Gate{members: map[*Member]struct{}{}} }

// NewMember returns the gate as one more engine sees it.
func (g *Gate) NewMember() *Member { return &Member{gate: g} }

// RecordFalseCrash replaces the record that TakeFalseCrash reads.
func (g *Gate) RecordFalseCrash(p FalseCrash) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.falseCrash = p
}

// TakeFalseCrash reports whether p was recorded, and clears the record if so.
func (g *Gate) TakeFalseCrash(p FalseCrash) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.falseCrash != p {
		return false
	}
	g.falseCrash = FalseCrash{}
	return true
}

// Join makes the gate count the engine and call changed whenever it closes or opens, until leave is called.
func (m *Member) Join(changed func()) (leave func()) {
	g := m.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	m.changed = changed
	g.members[m] = struct{}{}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.members, m)
		g.signalLocked()
	}
}

// Enter counts one fetch, unless the gate is closed.
func (m *Member) Enter() bool {
	m.gate.mu.Lock()
	defer m.gate.mu.Unlock()
	if m.isClosedLocked() {
		return false
	}
	m.inFlight++
	return true
}

// Add adjusts the in-flight count.
func (m *Member) Add(n int) {
	m.gate.mu.Lock()
	defer m.gate.mu.Unlock()
	m.inFlight += n
	m.gate.signalLocked()
}

// IsClosed reports whether the gate is closed for this engine.
func (m *Member) IsClosed() bool {
	m.gate.mu.Lock()
	defer m.gate.mu.Unlock()
	return m.isClosedLocked()
}

func (m *Member) isClosedLocked() bool { return m.isAwaited || !m.gate.closedAt.IsZero() }

// isBusyLocked reports whether the engine holds anything but the suspect that has the gate.
func (m *Member) isBusyLocked() bool {
	if m == m.gate.holder {
		return m.inFlight > 1
	}
	return m.inFlight > 0
}

// TryHold takes the gate for one of the engine's suspects, unless another has it or it rests. The caller then
// closes it, and opens it in the end.
func (m *Member) TryHold() bool {
	g := m.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.holder != nil || time.Now().Before(g.restsUntil) {
		return false
	}
	g.holder = m
	return true
}

// Close closes the gate for all engines. The returned channel is closed when the suspect is alone.
func (g *Gate) Close() <-chan struct{} {
	g.mu.Lock()
	defer g.unlockAndNotify()
	g.closedAt = time.Now()
	return g.watchLocked()
}

// Narrow opens the gate for the engines that hold no job. The returned channel is closed when the others hold none either.
func (g *Gate) Narrow() <-chan struct{} {
	g.mu.Lock()
	defer g.unlockAndNotify()
	g.endClosureLocked()
	for m := range g.members {
		m.isAwaited = m.isAwaited || m.isBusyLocked()
	}
	return g.watchLocked()
}

// Open lets all engines resume fetching, and frees the gate.
func (g *Gate) Open() {
	g.mu.Lock()
	defer g.unlockAndNotify()
	g.endClosureLocked()
	g.holder = nil
	g.drained = nil
	for m := range g.members {
		m.isAwaited = false
	}
	if g.closedFor >= shortestRest {
		g.restsUntil = time.Now().Add(min(g.closedFor, LongestRest))
		g.closedFor = 0
	}
}

func (g *Gate) endClosureLocked() {
	if !g.closedAt.IsZero() {
		g.closedFor += time.Since(g.closedAt)
		g.closedAt = time.Time{}
	}
}

func (g *Gate) watchLocked() <-chan struct{} {
	drained := make(chan struct{})
	g.drained = drained
	g.signalLocked()
	return drained
}

func (g *Gate) signalLocked() {
	if g.drained == nil {
		return
	}
	for m := range g.members {
		if m.isClosedLocked() && m.isBusyLocked() {
			return
		}
	}
	close(g.drained)
	g.drained = nil
}

func (g *Gate) unlockAndNotify() {
	members := slices.Collect(maps.Keys(g.members))
	g.mu.Unlock()
	for _, member := range members {
		member.changed()
	}
}
