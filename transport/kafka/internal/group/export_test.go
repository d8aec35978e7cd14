package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// Tests on a real broker open sources through package kafka, so they are in package group_test.
// This file gives them access to internal state.

const (
	IdleCommitInterval     = idleCommitInterval
	MaxUncommittedForwards = maxUncommittedForwards
)

func RecordOf(d *core.Delivery) *kgo.Record { return d.Native.(*entry).record }

func (s *Source) ID() [8]byte { return offsets.WithLogIDs(s.id) }

func (s *Source) MaxCrashedInFlight() int { return s.maxCrashedInFlight() }

func (s *Source) FetchPaused() bool { return len(s.jobClient.PauseFetchPartitions(nil)) > 0 }

func (s *Source) InjectFetchError(err error) { s.jobMember.onPollError(s.cfg.Topic, 0, err) }

func (s *Source) Joining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.jobMember.joining
}

// Assigned returns the source's partitions of a topic.
func (s *Source) Assigned(topic string) (numbers []int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.members() {
		numbers = append(numbers, slices.Sorted(maps.Keys(m.parts[topic]))...)
	}
	return numbers
}

// withPartition calls f under the lock with partition 0 of the job topic, if it is assigned.
func (s *Source) withPartition(f func(*partition)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.jobMember.parts[s.cfg.Topic][0]; p != nil {
		f(p)
	}
}

type PartitionState struct {
	Next                                int64
	Unfinished, Blocked, FinishedRanges int
	HasRoom                             bool
	Crashes                             []offsets.CrashRange
}

// State describes partition 0 of the job topic.
func (s *Source) State() (state PartitionState) {
	s.withPartition(func(p *partition) {
		state = PartitionState{p.next, p.unfinished, p.blocked, len(p.progress.Finished), p.hasRoom(), slices.Clone(p.crashes.Ranges)}
	})
	return state
}

// MaximizeLookahead has the effect of many fast jobs.
func (s *Source) MaximizeLookahead() {
	s.withPartition(func(p *partition) { p.lookahead = maxLookahead })
}

// MakeRetriesDue changes the due times that the next commit stores.
func (s *Source) MakeRetriesDue() {
	s.withPartition(func(p *partition) {
		for i := range p.retries {
			p.retries[i].Due = time.Now().UnixMilli()
		}
	})
}

// FailCommit simulates a failed commit and blocks further ones until resume is called.
func (s *Source) FailCommit() (resume func()) {
	s.jobMember.commitMu.Lock()
	var snap *snapshot
	s.withPartition(func(p *partition) { snap = p.snapshot(false) })
	snap.err = errors.New("no response")
	s.jobMember.applyCommit(snap)
	return s.jobMember.commitMu.Unlock
}

// ConfirmWithFinalCommit makes confirmAssigned wait for a commit, and then sends the final one.
func (s *Source) ConfirmWithFinalCommit(ctx context.Context, d *core.Delivery, result func(error)) error {
	m, p := s.jobMember, d.Native.(*entry).part
	m.commitMu.Lock()
	defer m.commitMu.Unlock()
	s.mu.Lock()
	m.lastContact = time.Time{}
	s.mu.Unlock()
	s.confirmAssigned(p, result)
	return m.commitFinal(ctx, []*partition{p})
}

// ExpireDelays ends the wait of all delayed records and returns their number.
func (s *Source) ExpireDelays() int {
	var waiting []*entry
	s.delayed.Drop(func(e *entry) bool {
		waiting = append(waiting, e)
		return true
	})
	s.onDue(waiting)
	return len(waiting)
}

func (s *Source) RevokeRetryTopic(ctx context.Context, topic string) {
	s.retryMember.onRevoked(ctx, nil, map[string][]int32{topic: {0}})
}

func (s *Source) RevokeAllRetryTopics(ctx context.Context) error { return s.retryMember.revokeAll(ctx) }

// Trim trims as if offset had been committed for partition 0 of the topic with this id.
func (s *Source) Trim(ctx context.Context, topic string, id [16]byte, offset int64) (goesOn bool) {
	s.mu.Lock()
	s.retryMember.trimOffsets = map[*partition]int64{newPartition(s.retryMember, topicPartition{topic, 0}, id): offset}
	s.mu.Unlock()
	return s.retryMember.trim(ctx)
}

// Idle reports whether both members leave the fetching to the shared fetcher.
func (s *Source) Idle() bool {
	return !slices.ContainsFunc(s.members(), func(m *member) bool { return len(m.client.PauseFetchTopics()) == 0 })
}

// BlockOwnFetches stops the job member's client from fetching partition 0.
func (s *Source) BlockOwnFetches() {
	s.jobClient.PauseFetchPartitions(map[string][]int32{s.cfg.Topic: {0}})
}

// IdleFetch describes one record from the shared fetcher.
type IdleFetch struct {
	cluster.Position
	RecordEpoch int32
}

// InjectIdleFetch delivers the next record of partition 0, as modified by change.
func (s *Source) InjectIdleFetch(change func(*IdleFetch)) {
	var f IdleFetch
	s.withPartition(func(p *partition) {
		f = IdleFetch{cluster.Position{Topic: p.topic, TopicID: p.topicID, Offset: p.next}, p.leaderEpoch}
	})
	change(&f)
	s.jobMember.bufferIdle(f.Position, []*kgo.Record{{Topic: f.Topic, Offset: f.Offset, LeaderEpoch: f.RecordEpoch}})
}

// RefuseMetadata has the effect of a broker that refuses metadata of this length.
func (s *Source) RefuseMetadata(length int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.metadataLimit.Refuse(length)
}

// Refresh commits as if refreshInterval had passed.
func (s *Source) Refresh() (err error) {
	for _, m := range s.members() {
		s.mu.Lock()
		m.lastRefresh = time.Time{}
		s.mu.Unlock()
		err = errors.Join(err, m.commitDirty())
	}
	return err
}
