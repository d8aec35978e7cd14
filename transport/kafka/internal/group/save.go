package group

import (
	"cmp"
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
)

// Kafka forgets the commits of a group that has had no member for offsets.retention.minutes. So they are copied to
// the state topic: once in refreshInterval if they have changed, and when a source closes. The copy is never ahead of
// the commit, and is read only for a partition that has none.

func (snap *snapshot) position() saved.Position {
	p := snap.part
	return saved.Position{
		Topic: p.topic, TopicID: p.topicID, Partition: p.number,
		Offset: snap.offset.Offset, LeaderEpoch: snap.offset.Epoch, Metadata: snap.metadata,
	}
}

// notePositionLocked follows a successful commit.
func (s *Source) notePositionLocked(snap *snapshot) {
	p, position := snap.part, snap.position()
	// A late copy could overwrite that of the next owner. A source that closes saves before it leaves the group.
	isClosing := snap.final && s.closed.Load()
	hasNextOwner := p.stale && !isClosing
	isUnused := p.kind != jobTopic && p.next == 0
	if hasNextOwner || isUnused || (position == p.position && !isClosing) {
		return
	}
	p.position = position
	s.unsaved[p.topicPartition] = position
}

// saveLoop saves until the source closes.
func (s *Source) saveLoop() {
	for running := true; running; running = wait.Sleep(s.ctx, refreshInterval) {
		s.save(s.ctx)
	}
}

// save writes what the state topic lacks. After an error, the next call repeats it.
func (s *Source) save(ctx context.Context) {
	select {
	case s.saving <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-s.saving }()
	var records []*kgo.Record
	cfg := s.latest()
	if s.savedOwner != cfg {
		records = append(records, cfg.Owner().Record(cfg.State()))
	}
	s.mu.Lock()
	positions := maps.Clone(s.unsaved)
	s.mu.Unlock()
	for _, position := range positions {
		records = append(records, position.Record(s.cfg.State()))
	}
	err := cmp.Or(s.sender.SendAll(ctx, records)...)
	if err != nil && !s.saveFailed && s.ctx.Err() == nil {
		s.log.Warn("kafka.state", "error", err, "hint", "if Kafka forgets the offsets of group "+s.cfg.Group+", the jobs since the last save run again")
	}
	s.saveFailed = err != nil
	if err != nil {
		return
	}
	s.savedOwner = cfg
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.unsaved, func(tp topicPartition, position saved.Position) bool { return positions[tp] == position })
}

// savePositions follows a commit without a worker. A group that only an earlier release has run has no state topic.
func (o *offline) savePositions(ctx context.Context, snaps snapshots) error {
	topic := o.source.cfg.State()
	if !o.existing.Has(topic) {
		return nil
	}
	var records []*kgo.Record
	for _, snap := range snaps {
		records = append(records, snap.position().Record(topic))
	}
	return cluster.WrapNeeding("WRITE", "copy the offsets to topic "+topic, o.client.ProduceSync(ctx, records...).FirstErr())
}
