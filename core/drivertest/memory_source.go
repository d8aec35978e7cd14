package drivertest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
)

// source is a subscription to a Memory queue. Memory.mu guards its mutable fields.
type source struct {
	m          *Memory
	d          *MemoryDriver
	q          *queue
	binding    core.Binding
	notices    core.Notices
	closing    chan struct{}
	background sync.WaitGroup // counts the revocations and settlements in progress

	// lost is the Delivery.Lost channel of all the source's deliveries. With lanes or leases, each lane or claim has its own.
	lost chan struct{}
	// removalAt is when the broker will detect the source's crash. It is zero while the source lives.
	removalAt      time.Time
	laneCursor     int // round-robin lane index
	paused         map[core.Lane]bool
	keyLimits      map[string]int // see core.KeyLimiter
	stopped        bool
	closed         bool
	wasCut         bool // a test has cut the connection, so the next Receive fails
	reportedStatus core.Status
	reported       bool
	receiver       sync.Mutex // detects concurrent calls of Receive
	reporter       sync.Mutex // keeps status notices in order
}

// These wrappers add the optional interfaces that a Shape needs.
type (
	leasedSource struct{ *source }
	laneSource   struct{ *source }
)

var (
	_ core.Source     = (*source)(nil)
	_ core.Isolator   = (*source)(nil)
	_ core.Extender   = leasedSource{}
	_ core.LanePauser = laneSource{}
)

// withOptionalInterfaces wraps s in a type that has only the optional interfaces of the simulated broker.
func (s *source) withOptionalInterfaces() core.Source {
	switch {
	case s.m.isKeyed(s.binding):
		return keyedSource{s}
	case s.m.shape.CrashCount == core.SupportNone:
		return struct{ core.Source }{s} // hides Isolate
	case s.m.shape.Lease > 0:
		return leasedSource{s}
	case s.m.shape.Partitions > 0:
		return laneSource{s}
	}
	return s
}

func (s *source) Capabilities() core.Capabilities { return s.m.Capabilities() }

func (s *source) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	if !s.receiver.TryLock() {
		panic("drivertest: two goroutines call Receive on one source")
	}
	defer s.receiver.Unlock()
	for {
		if err := s.m.checkFaults(ctx, OpReceive); err != nil {
			if ctx.Err() != nil {
				return nil, nil
			}
			s.report(core.Status{Reason: fmt.Sprintf("queue %s: %v", s.q.name, err)})
			return nil, err
		}
		got, changed, err := s.poll(limit)
		if err != nil {
			s.report(core.Status{Reason: fmt.Sprintf("queue %s: %v", s.q.name, err)})
			return nil, err
		}
		s.report(core.Status{Ready: true})
		if len(got) > 0 || changed == nil {
			return got, nil
		}
		if !notify.Wait(ctx, changed) {
			return nil, nil
		}
	}
}

// poll claims up to limit ready messages. It also returns a channel that is closed at the next
// change, or nil if the source has stopped.
func (s *source) poll(limit int) ([]*core.Delivery, <-chan struct{}, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	switch {
	case s.d.crashed:
		return nil, make(chan struct{}), nil // blocks forever
	case s.stopped, s.closed:
		return nil, nil, nil
	case s.wasCut:
		s.wasCut = false
		return nil, nil, errCut
	}
	s.q.advance()
	var got []*core.Delivery
	for !s.q.paused && len(got) < limit {
		c := s.claimNext()
		if c == nil {
			break
		}
		got = append(got, s.delivery(c))
	}
	if len(got) > 0 {
		s.q.notify() // schedule the expiry of the new leases
	}
	return got, s.q.changed, nil
}

// claimNext claims a ready message, or returns nil. Keys or lanes take turns.
func (s *source) claimNext() *claim {
	if s.m.isKeyed(s.binding) {
		return s.takeTurn()
	}
	for i := range s.q.lanes {
		l := s.q.lanes[(s.laneCursor+i)%len(s.q.lanes)]
		if l.canFetch(s) {
			s.laneCursor += i + 1
			return l.take(s, 0)
		}
	}
	return nil
}

// delivery converts a claim. It sets Found, the number of recoveries after a crash, only if the simulated broker counts them.
func (s *source) delivery(c *claim) *core.Delivery {
	msg := c.msg
	d := &core.Delivery{
		Body: bytes.Clone(msg.body), Headers: slices.Clone(msg.headers), Key: msg.key, Lane: msg.lane.name,
		Charged: msg.isolated, Lost: c.lost, Native: c,
	}
	if s.m.shape.CrashCount != core.SupportNone {
		d.Found = core.Count{N: msg.found, Exact: s.m.shape.CrashCount > core.SupportWeaker}
	}
	if s.m.shape.InPlace {
		d.Attempt = msg.attempt
		d.ID = fmt.Sprintf("%s-%d", s.q.name, msg.seq)
	}
	if msg.lane.name != "" {
		d.Ref = fmt.Sprintf("%s/%d", msg.lane.name, msg.offset)
	}
	return d
}

// report notifies the engine if the status has changed.
func (s *source) report(st core.Status) {
	s.reporter.Lock()
	defer s.reporter.Unlock()
	s.reportLocked(st)
}

// reportPause notifies the engine that the queue was paused or resumed.
func (s *source) reportPause() {
	s.reporter.Lock()
	defer s.reporter.Unlock()
	if s.reportedStatus.Ready {
		s.reportLocked(s.reportedStatus)
	}
}

func (s *source) reportLocked(st core.Status) {
	s.m.mu.Lock()
	st.Paused = st.Ready && s.q.paused
	changed := !s.reported || s.reportedStatus != st
	s.reportedStatus = st
	s.reported = true
	s.m.mu.Unlock()
	if changed {
		s.notices.State(st)
	}
}

func (s *source) Stop(context.Context) error {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.stopped = true
	s.q.notify()
	return nil
}

func (s *source) Close(ctx context.Context) error {
	err := s.m.checkFaults(ctx, opClose)
	if err == nil {
		s.storeProgress()
	}
	s.m.mu.Lock()
	if !s.closed {
		s.closed = true
		close(s.closing)
		if !s.d.crashed {
			if err != nil {
				s.scheduleRecovery() // the broker did not see the close
			} else {
				s.q.leave(s)
			}
		}
		s.q.notify()
	}
	s.m.mu.Unlock()
	s.background.Wait()
	return err
}

// storeProgress puts their latest checkpoints into the messages that Close requeues. The engine has locks of its own, so
// it is asked without that of the broker.
func (s *source) storeProgress() {
	s.m.mu.Lock()
	claims := s.q.claimsOf(s)
	s.m.mu.Unlock()
	for _, c := range claims {
		latest := c.progress.Load()
		if latest == nil {
			continue
		}
		body := (*latest)()
		s.m.mu.Lock()
		if body != nil && c.msg.claim == c && !s.d.crashed {
			c.msg.body = body
		}
		s.m.mu.Unlock()
	}
}

// scheduleRecovery makes the broker detect a dead source after Shape.Recovery.
func (s *source) scheduleRecovery() {
	now := time.Now()
	s.removalAt = now.Add(s.m.shape.Recovery)
	for _, c := range s.q.claimsOf(s) {
		if c.expires.IsZero() {
			c.expires = s.removalAt
		}
	}
	s.q.notify()
}

func (s laneSource) PauseLanes(lanes []core.Lane) { s.setPaused(lanes, true) }

func (s laneSource) ResumeLanes(lanes []core.Lane) { s.setPaused(lanes, false) }

func (s *source) setPaused(lanes []core.Lane, paused bool) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	for _, l := range lanes {
		s.paused[l] = paused
	}
	s.q.notify()
}

func (s leasedSource) ExtendLease(ctx context.Context, ds []*core.Delivery) []error {
	if err := s.m.checkFaults(ctx, OpExtend); err != nil {
		return slices.Repeat([]error{err}, len(ds))
	}
	errs := make([]error, len(ds))
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.q.advance()
	for i, d := range ds {
		c := d.Native.(*claim)
		if c.msg.claim != c || s.d.crashed {
			errs[i] = core.ErrStale
			continue
		}
		c.expires = time.Now().Add(s.m.shape.Lease)
	}
	s.q.notify()
	return errs
}

func (s leasedSource) LeaseDuration() time.Duration { return s.m.shape.Lease }
