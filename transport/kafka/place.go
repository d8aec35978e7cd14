package kafka

import (
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// placePause is how long is waited before a look at the log of a partition whose place is
// lost.
const placePause = 100 * time.Millisecond

// misplace looks for where a partition goes on whose log is not what was read of it: cut
// is where it is known to end. What comes of it meanwhile is ignored.
func (m *member) misplace(topic string, number int32, cut int64, cause error) {
	s := m.source
	s.mu.Lock()
	p := m.parts[topic][number]
	first := p != nil && !p.misplaced
	if first {
		p.misplaced = true
	}
	s.mu.Unlock()
	if first {
		s.tasks.Go(func() { m.findPlace(p, cut, cause) })
	}
}

// findPlace asks for the log of a partition until it is told, and goes on with it.
func (m *member) findPlace(p *partition, cut int64, cause error) {
	s := m.source
	for cluster.Sleep(s.quit, placePause) {
		s.mu.Lock()
		gone, epoch := p.gone, p.epoch
		s.mu.Unlock()
		if gone {
			return
		}
		ctx, cancel := cluster.WithTimeout(s.quit)
		logs, err := m.lookAtLogs(ctx, map[string]map[int32]kgo.Offset{p.topic: {p.number: {}}},
			map[string]map[int32]committed{p.topic: {p.number: {epoch: epoch}}})
		cancel()
		s.health.report(m.part, err)
		if err == nil {
			log := logs.of(p.topic, p.number)
			m.goOn(p, log.start, min(cut, log.epochEnd, log.end), cause)
			return
		}
	}
}

// goOn reads a partition from where its log, from start to end, has what is next. Nothing
// of it is read until then: what lies before the first record of a wrong place would be
// taken for a hole.
func (m *member) goOn(old *partition, start, end int64, cause error) {
	s, part := m.source, map[string][]int32{old.topic: {old.number}}
	m.client.PauseFetchPartitions(part)
	m.barrier()
	s.mu.Lock()
	old.readOnLocked(math.MaxInt) // else what was polled would pass for deleted before anybody read it
	p, at, level := old, old.next, slog.LevelError
	what := fmt.Sprintf("the leader of the log did not know offset %d for a moment", at)
	switch {
	case old.gone || old.revoking:
		at = -1 // who owns it next looks for itself
	case end < old.next:
		what = fmt.Sprintf("the log was cut at offset %d, below what was read (%d): what is there from %d on is run, and what is unfinished below it again", end, at, end)
		p = old.cutLocked(start, end)
		at = p.next
	case old.next < start:
		what = fmt.Sprintf("the broker has deleted %d records that had not been read (retention): set the topic's retention longer than the group's backlog", start-at)
		p.finish(p.next, start)
		p.next, at = start, start
	default:
		level = slog.LevelWarn
	}
	s.mu.Unlock()
	if at >= 0 {
		s.binding.Logger.Log(s.quit, level, "kafka.offset", "topic", p.topic, "partition", p.number,
			"log_start", start, "log_end", end, "goes_on_at", at, "error", fmt.Sprintf("%s (%v)", what, cause))
		m.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{p.topic: {p.number: {Epoch: -1, Offset: at}}})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.misplaced = false
	if now := m.parts[p.topic][p.number]; now != nil {
		now.paused = false
	}
	m.client.ResumeFetchPartitions(part) // the client's lock for this is never held while it calls us
	m.nudge()
}

// cutLocked begins the ownership of a partition anew whose log goes from start to end
// now: all that is unfinished is read again, and results of what was handed out are stale.
// s.mu is held.
func (p *partition) cutLocked(start, end int64) *partition {
	p.unchargeLocked()
	delete(p.member.spent, p) // other records may be there now
	q := newPartition(p.member, p.topic, p.number)
	q.topicID, q.misplaced, q.changed = p.topicID, true, true
	q.progress, q.holds, q.found = p.progress, p.holds.Below(end), p.found.Below(end)
	q.progress.Truncate(end)
	q.progress.Finish(q.progress.Base, start)
	q.next, q.high, q.from, q.mark = q.progress.Base, q.progress.Base, q.progress.Base, q.progress.Base
	p.member.ownLocked(q)
	return q
}
