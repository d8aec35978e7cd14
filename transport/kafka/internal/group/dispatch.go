package group

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
)

// Receive implements core.Source. It dispatches ready records round-robin across partitions.
func (s *Source) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	for {
		s.mu.Lock()
		ds, err := s.takeLocked(limit), s.fatal
		s.mu.Unlock()
		s.ReportRedelivered(ds)
		if len(ds) > 0 {
			notify.Wake(s.jobMember.wakePoll)
			return ds, nil
		}
		if err != nil || !notify.Wait(ctx, s.wakeReceive) {
			return nil, err
		}
	}
}

// ReportRedelivered emits an event for the jobs that come back after a crash, counting each
// once. It ignores the deliveries of a share group.
func (s *Source) ReportRedelivered(ds []*core.Delivery) {
	n := 0
	for _, d := range ds {
		if e, ok := d.Native.(*entry); ok && e.crashes > 0 && !e.reported {
			e.reported = true
			n++
		}
	}
	if n > 0 {
		s.notices.Event(&core.Event{Kind: core.EventRedelivered, Cause: "orphan", N: n})
	}
}

// takeLocked dispatches up to limit records without waiting.
func (s *Source) takeLocked(limit int) (ds []*core.Delivery) {
	if s.stopped || s.fatal != nil {
		return nil
	}
	if s.exclusive != nil {
		return s.takeExclusiveLocked()
	}
	n := len(s.lanes)
	for i := 0; i < n && len(ds) < limit && s.exclusive == nil; i++ {
		p := s.lanes[(s.nextLane+i)%n]
		if len(p.ready) > 0 && (p.commitFailed || p.member.mayBeEvictedLocked()) {
			// Until a commit succeeds, every further job might run twice.
			p.requestCommit()
			continue
		}
		for quota := max(limit/n, 1); quota > 0 && len(ds) < limit; quota-- {
			e := p.nextDispatchable(len(ds) == 0)
			if e == nil {
				break
			}
			ds = append(ds, p.dispatch(e))
			if e.suspectedPoison() {
				return ds
			}
		}
	}
	if n > 0 {
		s.nextLane = (s.nextLane + 1) % n
	}
	if len(ds) > 0 {
		notify.Wake(s.wakeReceive) // there may be more
	} else if s.exclusive != nil {
		return s.takeExclusiveLocked()
	}
	return ds
}

// takeExclusiveLocked dispatches the isolated job once nothing else is in flight, so the engine
// need not release other jobs for it.
func (s *Source) takeExclusiveLocked() []*core.Delivery {
	e, p := s.exclusive, s.exclusive.part
	switch {
	case e.inFlight || s.inFlight > 0:
		return nil
	case p.member.lapsed || p.lanePaused || len(p.ready) == 0 || p.ready[0] != e:
		s.exclusive = nil
		return nil
	}
	return []*core.Delivery{p.dispatch(e)}
}

// nextDispatchable returns the entry to dispatch, or nil. If the next entry lacks a reservation,
// it requests one; see reserve.go.
func (p *partition) nextDispatchable(firstInBatch bool) *entry {
	if p.member.lapsed || p.lanePaused || p.revoking || len(p.ready) == 0 {
		return nil
	}
	s := p.source
	e := p.head()
	switch {
	case !p.fitsMetadata(e):
		notify.Wake(p.member.wakePoll) // hasEnoughJobs does not count this partition now
	case e.isolated:
		s.exclusive = e
	case e.isReservedSingly() && !e.dispatchable:
		p.reserveRecords(e)
	case !e.isReservedSingly() && e.record.Offset >= p.dispatchLimit:
		p.raiseDispatchLimit(e.record.Offset)
	default:
		needsOwnBatch := e.suspectedPoison() && !firstInBatch
		tooManyCrashed := e.crashes > 0 && s.crashedInFlight >= s.maxCrashedInFlight()
		if !needsOwnBatch && !tooManyCrashed {
			return e
		}
	}
	return nil
}

// head returns the next ready entry. Strict order prefers the first one with a committed
// reservation, so that a newly unblocked entry does not stall the others. If the first entry does not
// fit the metadata, only the lowest offset and the retries can make progress.
func (p *partition) head() *entry {
	first := p.ready[0]
	if p.strict && first.key != nil {
		i := slices.IndexFunc(p.ready, func(e *entry) bool { return e.dispatchable })
		if i >= 0 && p.fitsMetadata(p.ready[i]) {
			return p.ready[i]
		}
	}
	if len(p.retries) == 0 || p.fitsMetadata(first) {
		return first
	}
	if p.kind == dueTopic {
		p.moveFittingToFront()
		return p.ready[0]
	}
	return p.ready[max(slices.IndexFunc(p.ready, func(e *entry) bool { return e.retry != nil }), 0)]
}

// moveFittingToFront is for the due topic, whose ready entries are not in the order of their offsets.
func (p *partition) moveFittingToFront() {
	i := slices.IndexFunc(p.ready, p.fitsMetadata)
	if i <= 0 {
		return
	}
	fitting := p.ready[i]
	fitting.dueRank = p.ready[0].dueRank
	p.ready = slices.Delete(p.ready, i, i+1)
	p.insertReady(fitting)
}

// dispatch moves e from ready to in flight.
func (p *partition) dispatch(e *entry) *core.Delivery {
	if at := slices.Index(p.ready, e); at > 0 {
		p.ready = slices.Delete(p.ready, at, at+1)
	} else {
		p.ready = p.ready[1:]
	}
	if len(p.ready) == 0 {
		p.loadFetched(p.loadBatch())
	}
	e.detach()
	e.inFlight = true
	e.dispatchedIn = p.postponed
	p.inFlight++
	if e.key != nil {
		p.keysInFlight++
	}
	p.source.inFlight++
	if e.crashes > 0 {
		p.crashedInFlight++
		p.source.crashedInFlight++
	}
	if !e.isReservedSingly() {
		p.dispatched = max(p.dispatched, e.record.Offset+1)
		if p.dispatchLimit-p.dispatched < p.lookahead/2 { // raise the limit before it is reached
			p.requestCommit()
		}
	}
	d := e.delivery()
	if p.source.latest().Binding.StopOnOutage || e.mayBeOrdered() {
		d.Lapsed = p.member.lapse
	}
	return d
}

// endFlight undoes the accounting of dispatch, if e is in flight.
func (p *partition) endFlight(e *entry) {
	if !e.inFlight {
		return
	}
	s := p.source
	e.inFlight = false
	p.inFlight--
	if e.key != nil {
		p.keysInFlight--
	}
	p.countAwaited(e)
	p.member.decrementInFlightLocked()
	if e.crashes > 0 {
		p.crashedInFlight--
		s.crashedInFlight--
		notify.Wake(s.wakeReceive)
	}
	p.setCounted(e, false)
	if s.exclusive == e {
		s.exclusive = nil
		notify.Wake(s.wakeReceive)
	}
}

func (m *member) decrementInFlightLocked() {
	m.source.inFlight--
	if m.source.inFlight == 0 {
		m.commitNowLocked() // no other settlement can join this commit
		notify.Wake(m.source.wakeReceive)
	}
}

// PauseLanes implements core.LanePauser.
func (s *Source) PauseLanes(lanes []core.Lane) { s.setLanesPaused(lanes, true) }

// ResumeLanes implements core.LanePauser.
func (s *Source) ResumeLanes(lanes []core.Lane) { s.setLanesPaused(lanes, false) }

func (s *Source) setLanesPaused(lanes []core.Lane, paused bool) {
	s.mu.Lock()
	for _, p := range s.lanes {
		if slices.Contains(lanes, p.lane) {
			p.lanePaused = paused
			if p.blockedOnCommit() {
				p.requestCommit()
			}
		}
	}
	s.mu.Unlock()
	notify.Wake(s.wakeReceive)
	notify.Wake(s.jobMember.wakePoll)
}
