package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// suspectAfter is how often a record was found before the engine runs it alone; it
// gives back whatever comes with such a one.
const suspectAfter = 2

// Receive implements core.Source.
func (s *source) Receive(ctx context.Context, most int) ([]*core.Delivery, error) {
	for {
		s.mu.Lock()
		ds, err := s.takeLocked(most), s.failure
		s.mu.Unlock()
		s.tellFound(ds)
		if len(ds) > 0 {
			wake(s.jobs.hungry)
			return ds, nil
		}
		if err != nil {
			return nil, err
		}
		if !wait(ctx, s.wake) {
			return nil, nil
		}
	}
}

// tellFound tells the engine how many of the jobs were found after a crash, once of each.
func (s *source) tellFound(ds []*core.Delivery) {
	n := 0
	for _, d := range ds {
		if e, ok := d.Native.(*entry); ok && e.found > 0 && !e.counted { // else a claim, which was not found
			e.counted = true
			n++
		}
	}
	if n > 0 {
		s.notices.Event(&core.Event{Kind: core.EventRedelivered, Cause: "orphan", N: n})
	}
}

// takeLocked hands out what may be handed out now. s.mu is held.
func (s *source) takeLocked(most int) []*core.Delivery {
	if s.stopped || s.failure != nil {
		return nil
	}
	if s.alone != nil {
		return s.takeAloneLocked()
	}
	var out []*core.Delivery
	parts := s.order
	for i := range parts {
		if len(out) == most || s.alone != nil {
			break
		}
		p := parts[(s.turn+i)%len(parts)]
		if len(p.ready) > 0 && (p.unheard || p.member.isSilentLocked()) { // else more would run again
			p.member.commitSoonLocked(p)
			continue
		}
		for share := max(most/len(parts), 1); share > 0 && len(out) < most; share-- {
			e := s.offerLocked(p, len(out) == 0)
			if e == nil {
				break
			}
			out = append(out, s.handOutLocked(e))
			if e.isSuspect() {
				return out
			}
		}
	}
	if len(parts) > 0 {
		s.turn = (s.turn + 1) % len(parts)
	}
	if len(out) > 0 {
		wake(s.wake) // there may be more
	} else if s.alone != nil {
		return s.takeAloneLocked()
	}
	return out
}

// offerLocked is the next entry of a partition that can be handed out now; nil = none.
// A commit must say beforehand that it may be out. s.mu is held.
func (s *source) offerLocked(p *partition, first bool) *entry {
	if p.halted || p.revoking || len(p.ready) == 0 {
		return nil
	}
	e := p.firstLocked()
	switch {
	case !p.fits(e.record.Offset):
		wake(p.member.hungry) // its records are not on hand
		return nil
	case e.charged:
		s.alone = e
		return nil
	case p.notes() && !e.allowed:
		p.askLocked()
		return nil
	case !p.notes() && e.record.Offset >= p.mark:
		p.reserveLocked(e.record.Offset)
		return nil
	case e.isSuspect() && !first:
		return nil
	case e.found > 0 && s.foundOut >= s.mostFound(): // see markAheadLocked
		return nil
	}
	return e
}

// firstLocked is the entry that is next: in strict order the first one that a commit
// allows, so that what has just become ready holds up no other, unless only the lowest
// one may go on. s.mu is held.
func (p *partition) firstLocked() *entry {
	if p.strict {
		for _, e := range p.ready {
			if e.allowed {
				if p.fits(e.record.Offset) {
					return e
				}
				break
			}
		}
	}
	return p.ready[0]
}

func (s *source) handOutLocked(e *entry) *core.Delivery {
	p := e.part
	if at := slices.Index(p.ready, e); at > 0 {
		p.ready = slices.Delete(p.ready, at, at+1)
	} else {
		p.ready = p.ready[1:]
	}
	if len(p.ready) == 0 {
		p.readOnLocked(p.readAhead())
	}
	e.detach()
	e.out = true
	p.inFlight++
	s.inFlight++
	if e.found > 0 {
		p.foundOut++
		s.foundOut++
	}
	if !p.notes() {
		p.high = max(p.high, e.record.Offset+1)
		if p.mark-p.high < p.block/2 { // before it is used up
			p.member.commitSoonLocked(p)
		}
	}
	return e.delivery()
}

// takeAloneLocked hands a charged job out when nothing else of the source is in flight,
// so that the engine has nothing to give back for it. s.mu is held.
func (s *source) takeAloneLocked() []*core.Delivery {
	e := s.alone
	switch {
	case e.out || s.inFlight > 0:
		return nil
	case e.part.halted || len(e.part.ready) == 0 || e.part.ready[0] != e:
		s.alone = nil
		return nil
	}
	return []*core.Delivery{s.handOutLocked(e)}
}

// How far beyond what is handed out a commit's mark is. A small distance makes few
// suspects, a larger one keeps quick jobs from waiting for commits, and commits rare: it is
// about what is handed out within two to four blockTimes, and twice that after a hand-out
// that has waited.
const (
	mostBlock = 4096
	blockTime = 25 * time.Millisecond
)

// sizeBlock is called by each commit. s.mu is held.
func (p *partition) sizeBlock(now time.Time) {
	used, over := p.high-p.from, now.Sub(p.sized) >= blockTime
	switch {
	case p.starved, !over && used > p.block/2:
		p.block = min(2*p.block, mostBlock)
	case over && used < p.block/4:
		p.block = max(p.block/2, p.member.source.leastBlock())
	case !over:
		return
	}
	p.sized, p.from, p.starved = now, p.high, false
}

// reserveLocked asks for a commit that allows an offset to be handed out, and makes the
// next ones allow more. s.mu is held.
func (p *partition) reserveLocked(offset int64) {
	if p.high < offset { // holes
		p.high = offset
	}
	p.starved = p.starved || p.found.RangeCount(offset) == 0
	p.member.commitSoonLocked(p)
}

// markAheadLocked is how far the next commit allows records to be handed out. What was
// found once becomes a suspect when it is found once more, and runs alone then, which
// takes its time: so few of such records are out at once, and few more are allowed. s.mu is
// held.
func (p *partition) markAheadLocked() int64 {
	return min(p.high+p.block, p.found.Next(p.high)+p.handful())
}

// mostFound is how many records that were found once are out at most: enough for all that
// can run at once.
func (s *source) mostFound() int { return max(s.binding.Concurrency, 8) }

// handful is a partition's share of that. s.mu is held.
func (p *partition) handful() int64 {
	s := p.member.source
	return int64(max(s.mostFound()/max(len(s.order), 1), 1))
}

// askLocked asks for a commit that says that jobs are out, as many as it has room for: of
// the due store all that are due, in strict order a few. s.mu is held.
func (p *partition) askLocked() {
	next := p.ready
	if p.strict {
		next = next[:min(int64(len(next)), p.member.source.leastBlock())]
	}
	for _, e := range next {
		if e.charged || !e.noted && !p.found.HasRoom(e.record.Offset, e.record.Offset == p.progress.Base) || e.found > 0 && len(p.asked) >= int(p.handful()) { // see markAheadLocked
			break
		}
		if !e.noted {
			e.noted = true
			p.found.SetInFlight(e.record.Offset, true)
			p.asked = append(p.asked, e)
		}
	}
	if len(p.asked) > 0 {
		p.member.commitSoonLocked(p)
	}
}

// PauseLanes implements core.LanePauser.
func (s *source) PauseLanes(lanes []core.Lane) { s.halt(lanes, true) }

// ResumeLanes implements core.LanePauser.
func (s *source) ResumeLanes(lanes []core.Lane) { s.halt(lanes, false) }

func (s *source) halt(lanes []core.Lane, halted bool) {
	s.mu.Lock()
	for _, p := range s.order {
		for _, lane := range lanes {
			if p.lane == lane {
				p.halted = halted
				if p.isChoked() {
					p.member.commitSoonLocked(p)
				}
			}
		}
	}
	s.mu.Unlock()
	wake(s.wake)
	wake(s.jobs.hungry)
}
