package group

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// A member that gets no records leaves the fetching to the driver's idle.Fetcher. All of that happens
// within one poll, so whatever interrupts a poll also ends it. The client keeps its own position and
// later fetches the same records again, which partition.load skips.

// idleAfter is how long a member fetches without a result before it counts as idle.
const idleAfter = 3 * time.Second

// poll waits for records or errors. It may return without either.
func (m *member) poll(ctx context.Context) kgo.Fetches {
	own, cancel := context.WithTimeout(ctx, idleAfter)
	defer cancel()
	fetches := m.client.PollFetches(own)
	if !endedBy(own, fetches) {
		return fetches
	}
	if ctx.Err() != nil {
		return nil
	}
	return m.pollIdle(ctx)
}

// endedBy reports whether a poll has nothing but the error of its context.
func endedBy(ctx context.Context, fetches kgo.Fetches) bool {
	return ctx.Err() != nil && len(fetches) == 1 && errors.Is(fetches.Err0(), ctx.Err()) && fetches[0].Topics[0].Topic == ""
}

// pollIdle waits for both the client and the shared fetcher. The client stops fetching only once the
// shared fetcher has all partitions, so no record waits for the change.
func (m *member) pollIdle(ctx context.Context) kgo.Fetches {
	positions := m.idlePositions()
	if len(positions) == 0 {
		return nil
	}
	names := slicex.Map(positions, func(at cluster.Position) string { return at.Topic })
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch := m.source.idle.Watch(positions, func() { m.client.PauseFetchTopics(names...) }, cancel)
	fetches := m.client.PollFetches(ctx)
	results := watch.Stop()
	m.client.ResumeFetchTopics(names...)
	if !endedBy(ctx, fetches) {
		return fetches
	}
	decompressor := cluster.NewDecompressor()
	for _, result := range results {
		records, _, err := result.Decode(result.Fetched, decompressor)
		// An error is ignored here, because the member's own client gets it too and handles it.
		if err == nil && len(records) > 0 {
			m.bufferIdle(result.Position, records)
		}
	}
	return nil
}

// idlePositions returns the fetch position of every partition, or nil if one of them is not simply
// waiting for new records.
func (m *member) idlePositions() (positions []cluster.Position) {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	for p := range m.partitionsLocked {
		leader, epoch, err := m.client.PartitionLeader(p.topic, p.number)
		if err != nil || leader < 0 || p.fetchPaused || !p.isCaughtUp() {
			return nil
		}
		positions = append(positions, cluster.Position{Topic: p.topic, TopicID: p.topicID, Partition: p.number, Leader: leader, Epoch: epoch, Offset: p.next})
	}
	return positions
}

// isCaughtUp reports whether p.next is the offset to fetch next.
func (p *partition) isCaughtUp() bool { return p.active() && !p.resetting && len(p.fetched) == 0 }

// bufferIdle buffers the records of the shared fetcher if they continue their partition. A new leader
// epoch is left to the client, which checks it for a truncated log.
func (m *member) bufferIdle(at cluster.Position, records []*kgo.Record) {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	p := m.parts[at.Topic][at.Partition]
	if p == nil || !p.isCaughtUp() || p.topicID != at.TopicID || p.next != at.Offset {
		return
	}
	if p.leaderEpoch < 0 || p.leaderEpoch == records[0].LeaderEpoch {
		p.buffer(records)
	}
}
