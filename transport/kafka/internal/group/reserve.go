package group

import (
	"slices"
	"time"
)

// Consumer groups have no delivery count. To detect jobs that crash their worker, a record is
// reserved in the commit metadata before it is dispatched, and the next owner counts a crash for
// each record that is reserved and unfinished. A dispatch limit reserves all the records below it that are
// dispatched in offset order. The others are listed singly.

// isReservedSingly reports whether the record may be dispatched out of offset order.
func (e *entry) isReservedSingly() bool { return e.part.kind == dueTopic || e.key != nil }

// The lookahead is the distance from the last dispatched record to the next dispatch limit. A
// small one blames few jobs for a crash. A large one needs fewer commits, so fast jobs do not
// wait. It follows the number of dispatches in two to four intervals, and doubles after a wait.
const (
	maxLookahead      = 4096
	lookaheadInterval = 25 * time.Millisecond
)

func (s *Source) minLookahead() int64 { return int64(2 * max(s.latest().Binding.Concurrency, 8)) }

// resizeLookahead runs before each commit.
func (p *partition) resizeLookahead(now time.Time) {
	used, elapsed := p.dispatched-p.dispatchedAtResize, now.Sub(p.resizedAt) >= lookaheadInterval
	switch {
	case p.starved, !elapsed && used > p.lookahead/2:
		p.lookahead = min(2*p.lookahead, maxLookahead)
	case elapsed && used < p.lookahead/4:
		p.lookahead = max(p.lookahead/2, p.source.minLookahead())
	case !elapsed:
		return
	}
	p.resizedAt = now
	p.dispatchedAtResize = p.dispatched
	p.starved = false
}

// raiseDispatchLimit requests a commit whose limit is above offset.
func (p *partition) raiseDispatchLimit(offset int64) {
	p.dispatched = max(p.dispatched, offset) // skips a gap in the log
	p.starved = p.starved || p.crashes.RangeCount(offset) == 0
	p.requestCommit()
}

func (p *partition) nextDispatchLimit() int64 {
	return min(p.dispatched+p.lookahead, p.crashes.Next(p.dispatched)+p.maxCrashedReserved())
}

// maxCrashedInFlight limits the records in flight that already have a crash count. After another
// crash, each of them must run alone, which is slow. The limit still fills every slot.
func (s *Source) maxCrashedInFlight() int { return max(s.latest().Binding.Concurrency, 8) }

// maxCrashedReserved limits how many such records one commit reserves, for the same reason.
func (p *partition) maxCrashedReserved() int64 {
	return int64(max(p.source.maxCrashedInFlight()/max(len(p.source.lanes), 1), 1))
}

// reserveRecords requests a commit that lists the ready records from first on as in flight: as many as fit for the
// due topic, and up to minLookahead in strict order.
func (p *partition) reserveRecords(first *entry) {
	candidates := p.ready[slices.Index(p.ready, first):]
	if p.strict {
		candidates = candidates[:min(int64(len(candidates)), p.source.minLookahead())]
	}
	for _, e := range candidates {
		if !e.isReservedSingly() {
			continue
		}
		offset := e.record.Offset
		noRoom := !e.reserved && !p.crashes.HasRoom(offset, offset == p.progress.Base, p.source.metadataLimit)
		if e.isolated || noRoom || (e.crashes > 0 && len(p.reserved) >= int(p.maxCrashedReserved())) {
			break
		}
		if !e.reserved {
			e.reserved = true
			p.crashes.SetInFlight(offset, true)
			p.reserved = append(p.reserved, e)
		}
	}
	if len(p.reserved) > 0 {
		p.requestCommit()
	}
}
