package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// This file handles the assignment, revocation and loss of partitions. The client runs these
// callbacks one at a time, concurrently with the poll loop.

// onOffsetsFetched keeps the committed offsets and their metadata for adjustFetchOffsets.
func (m *member) onOffsetsFetched(_ context.Context, _ *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
	committed := committedOffsets{}
	for _, g := range resp.Groups {
		for _, topic := range g.Topics {
			if topic.Topic == "" { // its partitions would look uncommitted and run again from the start
				return errors.New("the group coordinator returned offsets for an unknown topic id")
			}
			for _, p := range topic.Partitions {
				if p.ErrorCode != 0 || p.Offset < 0 {
					continue
				}
				c := kadm.Offset{At: p.Offset, LeaderEpoch: p.LeaderEpoch}
				if p.Metadata != nil {
					c.Metadata = *p.Metadata
				}
				committed[topicPartition{topic.Topic, p.Partition}] = c
			}
		}
	}
	m.source.mu.Lock()
	m.committed = committed
	m.source.mu.Unlock()
	return nil
}

// adjustFetchOffsets restores newly assigned partitions from their commits and returns the
// offsets to fetch from.
func (m *member) adjustFetchOffsets(ctx context.Context, assigned map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	if len(assigned) == 0 {
		return assigned, nil
	}
	s := m.source
	<-m.clientSet
	m.interruptPoll()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	s.mu.Lock()
	committed := m.committed
	s.mu.Unlock()
	logs, err := m.describeAssigned(ctx, assigned, committed)
	for err != nil { // a leader election may be in progress
		if !wait.Sleep(ctx, cluster.MetadataMinAge) {
			return nil, err
		}
		logs, err = m.describeAssigned(ctx, assigned, committed)
	}
	parts, err := m.restoreAll(ctx, logs, committed)
	if err != nil {
		return nil, err
	}
	for _, p := range parts {
		assigned[p.topic][p.number] = kgo.NewOffset().At(p.progress.Base)
		s.mu.Lock()
		p.assign()
		s.mu.Unlock()
	}
	m.interruptPoll() // an idle poll covers only the partitions that it began with
	notify.Wake(m.wakeCommit)
	notify.Wake(m.wakePoll)
	return assigned, nil
}

// describeAssigned is describeLogs for an assignment. It first removes the topics that the member
// does not subscribe to, such as a deleted one, which would hold up the others.
func (m *member) describeAssigned(ctx context.Context, assigned map[string]map[int32]kgo.Offset, committed committedOffsets) (map[topicPartition]logState, error) {
	subscribed := m.client.GetConsumeTopics()
	maps.DeleteFunc(assigned, func(topic string, _ map[int32]kgo.Offset) bool { return !slices.Contains(subscribed, topic) })
	if len(assigned) == 0 {
		return nil, nil
	}
	numbers := map[string][]int32{}
	for topic, parts := range assigned {
		numbers[topic] = slices.Collect(maps.Keys(parts))
	}
	return m.describeLogs(ctx, numbers, committed)
}

// onRevoked gives running jobs half of the rebalance timeout and then commits. Other records
// stay unfinished, and no crash is counted for them.
func (m *member) onRevoked(ctx context.Context, _ *kgo.Client, revoked map[string][]int32) {
	s := m.source
	m.interruptPoll()
	var lanes []core.Lane
	s.mu.Lock()
	parts := m.lookupLocked(revoked)
	for _, p := range parts {
		p.revoking = true
		p.endPostponement()
		p.discardBuffered()
		lanes = append(lanes, p.lane)
	}
	s.mu.Unlock()
	if len(parts) == 0 {
		return
	}
	m.client.ResumeFetchPartitions(revoked) // a pause would outlast the assignment
	timeout := s.drainTimeout()
	drained := s.notices.Revoking(lanes, time.Now().Add(timeout))
	notify.Wake(m.wakeCommit)
	draining, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	notify.Wait(draining, drained)
	awaitForwards(draining, parts)
	m.commitMu.Lock()
	defer m.commitMu.Unlock()
	_ = m.commitFinal(ctx, parts) // the next owner runs the uncommitted records
}

func (s *Source) drainTimeout() time.Duration { return s.cfg.RebalanceTimeout / 2 }

// revokeAll waits for pending produce requests and makes the final commit of every partition.
func (m *member) revokeAll(ctx context.Context) error {
	s := m.source
	if err := m.client.Flush(ctx); err != nil {
		s.log.Warn("kafka.flush", "error", err)
	}
	s.mu.Lock()
	parts := slices.Collect(m.partitionsLocked)
	for _, p := range parts {
		p.revoking = true
		p.discardBuffered()
	}
	s.mu.Unlock()
	awaitForwards(ctx, parts)
	m.commitMu.Lock()
	defer m.commitMu.Unlock()
	return m.commitFinal(ctx, parts)
}

// onLost drops partitions that cannot be committed any more.
func (m *member) onLost(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	s := m.source
	m.interruptPoll()
	s.mu.Lock()
	for _, p := range m.lookupLocked(lost) {
		p.unassign()
	}
	s.mu.Unlock()
	if len(lost) > 0 {
		m.client.ResumeFetchPartitions(lost)
	}
	s.health.SetJoined(m.role, false)
}

// lookupLocked returns those of the given partitions that are assigned.
func (m *member) lookupLocked(set map[string][]int32) (parts []*partition) {
	for topic, numbers := range set {
		for _, number := range numbers {
			if p := m.parts[topic][number]; p != nil {
				parts = append(parts, p)
			}
		}
	}
	return parts
}

// assign adds p to its member, positioned at its lowest unfinished offset. It replaces an
// earlier assignment of the same partition.
func (p *partition) assign() {
	m, base := p.member, p.progress.Base
	p.next = base
	p.dispatched = base
	p.dispatchedAtResize = base
	p.dispatchLimit = base
	if old := m.parts[p.topic][p.number]; old != nil {
		old.unassign()
	}
	if m.parts[p.topic] == nil {
		m.parts[p.topic] = map[int32]*partition{}
	}
	m.parts[p.topic][p.number] = p
	if p.kind != tierTopic {
		p.source.lanes = append(p.source.lanes, p)
	}
}

// unassign cancels the partition's handlers. Its pending and later settlements are stale.
func (p *partition) unassign() {
	if p.stale {
		return
	}
	s, m := p.source, p.member
	p.stale = true
	p.endPostponement()
	p.discardBuffered()
	if s.exclusive != nil && s.exclusive.part == p {
		s.exclusive = nil
	}
	s.inFlight -= p.inFlight
	s.crashedInFlight -= p.crashedInFlight
	delete(m.parts[p.topic], p.number)
	delete(s.unsaved, p.topicPartition)
	s.lanes = slices.DeleteFunc(s.lanes, func(q *partition) bool { return q == p })
	close(p.lost)
	for _, done := range p.callbacks {
		done(core.ErrStale)
	}
	p.callbacks = nil
	notify.Wake(s.wakeReceive)
	notify.Wake(m.wakePoll) // this partition may have filled the member's buffer
}

// discardBuffered drops the records that wait for dispatch or forwarding.
func (p *partition) discardBuffered() {
	s := p.source
	p.ready = nil
	p.fetched = nil
	p.toForward = nil
	s.delayed.Drop(func(e *entry) bool { return e.part == p })
	if s.exclusive != nil && s.exclusive.part == p && !s.exclusive.inFlight {
		s.exclusive = nil
	}
}
