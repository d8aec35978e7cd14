package drivertest

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Op is a broker operation into which a Fault can be injected.
type Op string

// Faults on OpSettle, OpPublish and OpIsolate apply per message.
const (
	OpOpen    Op = "open"
	OpReceive Op = "receive"
	OpSettle  Op = "settle"
	OpIsolate Op = "isolate"
	OpExtend  Op = "extend"
	OpPublish Op = "publish"
	OpInspect Op = "inspect"
	opClose   Op = "close"
)

// Fault describes an injected failure and the calls that it affects.
type Fault struct {
	Op    Op
	Match func(body []byte) bool // nil = every item
	Skip  int                    // matching calls to let through first
	Times int                    // calls to affect after that; 0 = until removed

	// Effects. Hold and Stall apply first and need no error.
	Hold      <-chan struct{} // block the call until closed
	Stall     time.Duration   // delay the call
	Err       error           // fail the call without applying it
	LoseReply bool            // apply the call, then fail it
}

type fault struct {
	Fault
	seen int
}

// Inject activates f until remove is called. If several faults match a call, the first one
// injected applies.
func (m *Memory) Inject(f Fault) (remove func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	added := &fault{Fault: f}
	m.faults = append(m.faults, added)
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.faults = slices.DeleteFunc(m.faults, func(f *fault) bool { return f == added })
	}
}

// match returns the fault for a call, or nil. All methods of a nil *fault are no-ops.
func (m *Memory) match(op Op, body []byte) *fault {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range m.faults {
		if f.Op != op || (f.Match != nil && !f.Match(body)) {
			continue
		}
		f.seen++
		if f.seen > f.Skip && (f.Times == 0 || f.seen <= f.Skip+f.Times) {
			return f
		}
	}
	return nil
}

func (f *fault) stalls() bool { return f != nil && (f.Stall > 0 || f.Hold != nil) }

// wait applies Hold and Stall. It returns early if ctx is done or closing is closed.
func (f *fault) wait(ctx context.Context, closing <-chan struct{}) error {
	if !f.stalls() {
		return nil
	}
	if f.Hold != nil {
		if err := waitFor(ctx, f.Hold, closing); err != nil {
			return err
		}
	}
	stall, cancel := context.WithTimeout(context.Background(), f.Stall)
	defer cancel()
	return waitFor(ctx, stall.Done(), closing)
}

func waitFor(ctx context.Context, ended, closing <-chan struct{}) error {
	select {
	case <-ended:
		return nil
	case <-closing:
		return core.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *fault) before() error {
	if f == nil || f.LoseReply {
		return nil
	}
	return f.Err
}

func (f *fault) after() error {
	switch {
	case f == nil || !f.LoseReply:
		return nil
	case f.Err != nil:
		return f.Err
	}
	return errReplyLost
}

// checkFaults applies injected faults and outages to a call that carries no message.
func (m *Memory) checkFaults(ctx context.Context, op Op) error {
	f := m.match(op, nil)
	if err := f.wait(ctx, nil); err != nil {
		return err
	}
	if err := f.before(); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.down {
		return errDown
	}
	return nil
}

// Down drops all connections, as Cut does, and makes every call fail until Up.
func (m *Memory) Down() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down = true
	for _, q := range m.queues {
		for _, s := range slices.Clone(q.members) {
			s.cut()
		}
	}
}

// Up ends Down.
func (m *Memory) Up() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.down = false
}

// Pause stops every delivery from a queue.
func (m *Memory) Pause(queue string) { m.setPaused(queue, true) }

// Resume ends Pause.
func (m *Memory) Resume(queue string) { m.setPaused(queue, false) }

func (m *Memory) setPaused(queue string, paused bool) {
	m.mu.Lock()
	q := m.queue(queue)
	q.paused = paused
	q.notify()
	members := slices.Clone(q.members)
	m.mu.Unlock()
	for _, s := range members { // a paused engine does not call Receive
		s.reportPause()
	}
}

// Cut drops the driver's connections. Its sources resubscribe automatically.
func (d *MemoryDriver) Cut() {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	for _, s := range d.sources {
		s.cut()
	}
}

// cut fails the next Receive. A broker that cannot distinguish a dropped connection from a
// crash also requeues the deliveries and counts a crash.
func (s *source) cut() {
	if s.closed || s.d.crashed {
		return
	}
	s.wasCut = true
	if s.m.shape.CrashCount == core.SupportWeaker && s.m.shape.Lease == 0 {
		s.expire()
	}
	s.q.notify()
}

// Expire revokes the driver's deliveries as if their leases had expired. They are redelivered
// with Found incremented, and settling the old ones returns core.ErrStale.
func (d *MemoryDriver) Expire() {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	for _, s := range d.sources {
		if !s.closed {
			s.expire()
		}
	}
}

func (s *source) expire() {
	for _, c := range s.q.claimsOf(s) {
		c.msg.found++
		s.q.revokeClaim(c)
	}
	s.lost = make(chan struct{})
	s.q.reassignLanes(s)
}

// Crash simulates SIGKILL. The driver can no longer receive, settle or publish, and the broker
// recovers its deliveries after Shape.Recovery or lease expiry.
func (d *MemoryDriver) Crash() {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	if d.crashed {
		return
	}
	d.crashed = true
	for _, s := range d.sources {
		if !s.closed {
			s.scheduleRecovery()
		}
	}
}
