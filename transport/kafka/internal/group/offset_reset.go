package group

import (
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// resetBackoff precedes each request for the log bounds during an offset reset.
const resetBackoff = 100 * time.Millisecond

// startOffsetReset finds a new fetch position in the background, after OFFSET_OUT_OF_RANGE or a
// log truncation. truncatedAt is math.MaxInt64 if unknown.
func (m *member) startOffsetReset(topic string, number int32, truncatedAt int64, cause error) {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	if p := m.parts[topic][number]; p != nil && !p.resetting {
		p.resetting = true
		m.source.tasks.Go(func() { m.resetOffset(p, truncatedAt, cause) })
	}
}

// resetOffset requests the log bounds until the leader responds, and then seeks.
func (m *member) resetOffset(p *partition, truncatedAt int64, cause error) {
	s := m.source
	for wait.Sleep(s.ctx, resetBackoff) {
		s.mu.Lock()
		stale, epoch := p.stale, p.leaderEpoch
		s.mu.Unlock()
		if stale {
			return
		}
		ctx, cancel := cluster.WithTimeout(s.ctx)
		logs, err := m.describeLogs(ctx, map[string][]int32{p.topic: {p.number}}, committedOffsets{p.topicPartition: {LeaderEpoch: epoch}})
		cancel()
		s.health.ReportFor(m.role, err, 2*cluster.AdminTimeout)
		if err == nil {
			log := logs[p.topicPartition]
			m.seek(p, log.start, min(truncatedAt, log.epochEnd, log.end), cause)
			return
		}
	}
}

// seek moves the fetch position into a log that is valid from start to end. The partition is
// paused meanwhile: the offsets below a record from the wrong position would look like a gap.
func (m *member) seek(p *partition, start, end int64, cause error) {
	s, set := m.source, map[string][]int32{p.topic: {p.number}}
	m.client.PauseFetchPartitions(set)
	m.interruptPoll()
	s.mu.Lock()
	p.loadFetched(math.MaxInt) // records that are already fetched must not count as deleted
	active, level, problem := p.active(), slog.LevelError, ""
	// A partition that is being given up is left alone. Its next owner validates its own position.
	if active {
		switch {
		case end < p.next:
			problem = fmt.Sprintf("the log was truncated at offset %d, below the fetch position %d: all records from %[1]d on will run, and unfinished ones below it run again", end, p.next)
			p = p.reassignTruncated(start, end)
		case p.next < start:
			problem = fmt.Sprintf("retention deleted %d records before they were fetched: "+retentionFix, start-p.next)
			p.finish(p.next, start)
			p.next = start
		default:
			level, problem = slog.LevelWarn, fmt.Sprintf("the leader briefly reported offset %d as out of range", p.next)
		}
	}
	position := p.next
	s.mu.Unlock()
	if active {
		s.log.Log(s.ctx, level, "kafka.offset", "topic", p.topic, "partition", p.number,
			"log_start", start, "log_end", end, "goes_on_at", position, "error", fmt.Sprintf("%s (%v)", problem, cause))
		m.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{p.topic: {p.number: {Epoch: -1, Offset: position}}})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.resetting = false
	if current := m.parts[p.topic][p.number]; current != nil {
		current.fetchPaused = false
	}
	m.client.ResumeFetchPartitions(set)
	notify.Wake(m.wakeCommit)
}

// reassignTruncated replaces p with a new assignment for the log [start, end). All unfinished
// records are fetched again, and those in flight become stale.
func (p *partition) reassignTruncated(start, end int64) *partition {
	p.uncountCrashes()
	delete(p.member.trimOffsets, p) // new records may reuse those offsets
	q := newPartition(p.member, p.topicPartition, p.topicID)
	q.resetting = true
	q.dirty = true
	q.progress = p.progress
	q.retries = p.retries.Below(end)
	q.checkpoints = p.checkpoints
	q.crashes = p.crashes.Below(end)
	q.progress.Truncate(end)
	q.progress.Finish(q.progress.Base, start)
	q.assign()
	return q
}
