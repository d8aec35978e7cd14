package group

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// Three limits bound a source's buffers. The job member stops polling while it has enough jobs
// to dispatch. A partition with a full window is paused. And a record is dispatched only if the
// commit metadata has room for its outcome.

const (
	// MaxWindow is the largest range of offsets that always fits commit metadata of the default size.
	MaxWindow = 16_000
	// maxDueRecords is the window that a source divides among its partitions of the due topic.
	maxDueRecords = 20_480
	// maxBlockedBytes limits the records of a partition that wait behind a retry outside its window.
	maxBlockedBytes = 8 << 20
	// pauseGrace lets quick jobs use up a fetch before their partition is paused. The client would
	// fetch only the other partitions, and if those are empty, that takes fetchMaxWait.
	pauseGrace = 100 * time.Millisecond
)

// awaitRoom blocks the job member until it needs more records. It returns false when the
// source closes.
func (m *member) awaitRoom() bool {
	if m.role != health.Jobs {
		return m.source.ctx.Err() == nil
	}
	grace, cancel := context.WithTimeout(m.source.ctx, pauseGrace)
	defer cancel()
	for m.source.ctx.Err() == nil {
		switch {
		case m.hasEnoughJobs():
			notify.Wait(m.source.ctx, m.wakePoll)
		case grace.Err() == nil && m.wouldPause():
			notify.Wait(grace, m.wakePoll)
		default:
			return true
		}
	}
	return false
}

// wouldPause reports whether pauseFull has anything to do.
func (m *member) wouldPause() bool {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	for p := range m.partitionsLocked {
		if p.mustPause() {
			return true
		}
	}
	return false
}

func (p *partition) mustPause() bool { return !p.fetchPaused && !p.resetting && p.isFull() }

// hasEnoughJobs counts only partitions that can dispatch, so a blocked one starves no other.
func (m *member) hasEnoughJobs() bool {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	records, size := 0, 0
	for p := range m.partitionsLocked {
		if !p.lanePaused && len(p.ready) > 0 && p.fitsMetadata(p.ready[0]) {
			records += len(p.ready) + len(p.fetched)
			size += p.readyBytes()
		}
	}
	return records >= max(4*m.source.latest().Binding.Concurrency, 512) || size >= FetchMaxBytes
}

// pauseFull pauses the partitions whose window is full. The client discards their prefetched
// records and fetches them again later.
func (m *member) pauseFull() {
	full := map[string][]int32{}
	m.source.mu.Lock()
	for p := range m.partitionsLocked {
		if p.mustPause() {
			p.fetchPaused = true
			full[p.topic] = append(full[p.topic], p.number)
		}
	}
	m.source.mu.Unlock()
	if len(full) > 0 {
		m.client.PauseFetchPartitions(full)
	}
}

func (p *partition) resumeIfRoom() {
	if p.fetchPaused && !p.stale && !p.resetting && p.hasRoom() {
		p.fetchPaused = false
		p.member.client.ResumeFetchPartitions(map[string][]int32{p.topic: {p.number}})
	}
}

// window returns the number of unfinished records at which the partition is paused.
func (p *partition) window() int {
	if p.kind != dueTopic {
		return p.source.latest().Window
	}
	assigned := max(len(p.member.parts[p.topic]), 1)
	return min(max(maxDueRecords/assigned, p.source.latest().Window), MaxWindow)
}

func (p *partition) buffered() int { return p.unfinished + len(p.fetched) }

// readyBytes estimates the size of the records that wait for dispatch.
func (p *partition) readyBytes() int {
	if len(p.ready) == 0 {
		return 0
	}
	return (len(p.ready) + len(p.fetched)) * len(p.ready[0].record.Value)
}

// readsPastBlocked reports whether the records that are blocked behind their key are outside the window. A retry
// can take hours, during which the other keys must go on.
func (p *partition) readsPastBlocked() bool {
	hasOtherKeys := p.source.cfg.Binding.Ordering == core.OrderingKey
	return hasOtherKeys && len(p.retries) > 0 && p.blocked < MaxWindow && p.blockedBytes < maxBlockedBytes
}

// dueSpan returns how many offsets a partition of the due topic has loaded from its commit on. It is 0 while a
// retry in place holds that commit back.
func (p *partition) dueSpan() int64 {
	if p.kind != dueTopic || len(p.retries) > 0 {
		return 0
	}
	return p.next - p.progress.Base
}

func (p *partition) isFull() bool {
	buffered := p.buffered()
	if p.readsPastBlocked() {
		buffered -= p.blocked
	}
	return buffered >= p.window() || p.readyBytes() >= FetchMaxBytes || p.dueSpan() >= MaxWindow
}

// hasRoom reports whether the partition is down to half of each limit. Records that are blocked
// behind their key are subtracted from the count, and from the window if they are in it.
func (p *partition) hasRoom() bool {
	window := p.window()
	if !p.readsPastBlocked() {
		window -= p.blocked
	}
	return p.buffered()-p.blocked <= window/2 && p.readyBytes() <= FetchMaxBytes/2 && p.dueSpan() <= MaxWindow/2
}

// fitsMetadata reports whether, with e dispatched too, the finished offsets fit a commit
// for every order of completion: as a bitmap, or with one more range per record in flight.
//
// This cannot block forever. The limit does not apply without records in flight or in-place
// retries, nor to the lowest unfinished offset, which closes a gap, nor to a retry, whose entry is
// larger than its outcome.
func (p *partition) fitsMetadata(e *entry) bool {
	offset := e.record.Offset
	isIdle := p.inFlight == 0 && len(p.retries) == 0
	if isIdle || offset == p.progress.Base || p.retries.Of(offset) != nil {
		return true
	}
	room := int64(p.metadataRoom(e))
	span := max(offset+1, p.progress.Top()) - p.progress.Base
	newRanges := int64(p.inFlight+1) * 2 * offsets.VarintSize(span)
	return !p.metadataFull && (span <= 8*room || p.progress.RangeBytes()+newRanges <= room)
}

// metadataRoom returns the bytes left for finished offsets. It assumes that every record in strict order
// is retried in place if it is in flight, or the next one.
func (p *partition) metadataRoom(next *entry) int {
	limit := p.source.metadataLimit
	room := limit.Packed() - offsets.HeaderBytes
	retries := len(p.retries) + p.keysInFlight
	if next.key != nil {
		retries++
	}
	offsetBytes := int(offsets.VarintSize(p.next - p.progress.Base))
	crashBytes := offsets.CrashRangeBytes*min(len(p.crashes.Ranges), offsets.MaxCrashRanges) + (offsetBytes+1)*len(p.crashes.Records)
	if p.kind == dueTopic {
		crashBytes = offsets.CrashRecordBytes * limit.CrashRecords()
	}
	return room - crashBytes - (offsetBytes+offsets.RetryBytes)*retries
}
