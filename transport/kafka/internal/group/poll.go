package group

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// pollLoop fetches records into the partitions' buffers until the source closes.
func (m *member) pollLoop() {
	for m.awaitRoom() {
		m.pauseFull()
		fetches := m.poll(m.beginPoll())
		if !fetches.IsClientClosed() {
			// Errors are handled first, because the records may follow a truncation of the log.
			fetches.EachError(m.onPollError)
			m.buffer(fetches)
		}
		m.endPoll()
		m.resizeFetches()
	}
}

func (m *member) beginPoll() (ctx context.Context) {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	ctx, m.cancelPoll = context.WithCancel(m.source.ctx)
	return ctx
}

func (m *member) endPoll() {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	m.cancelPoll()
	close(m.pollDone)
	m.cancelPoll = nil
	m.pollDone = make(chan struct{})
}

// interruptPoll cancels the running poll and waits until its records are buffered. Without that wait,
// jobs could be lost:
//
//  1. A poll returns records of a partition.
//  2. The partition is revoked and assigned again, at its lower committed offset.
//  3. The old records are buffered for the new assignment.
//  4. partition.load takes the offsets below them for a gap in the log, and finishes them.
//
// Each change of an assignment calls interruptPoll first, so step 3 comes before step 2.
func (m *member) interruptPoll() {
	m.source.mu.Lock()
	cancel, done := m.cancelPoll, m.pollDone
	m.source.mu.Unlock()
	if cancel != nil {
		cancel()
		<-done
	}
}

func (m *member) buffer(fetches kgo.Fetches) {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		p := m.parts[f.Topic][f.Partition]
		if p == nil || p.revoking || p.resetting || len(f.Records) == 0 {
			return
		}
		p.buffer(f.Records)
	})
}

func (p *partition) buffer(records []*kgo.Record) {
	p.fetched = append(p.fetched, records...)
	p.leaderEpoch = records[len(records)-1].LeaderEpoch
	p.loadFetched(p.loadBatch())
	notify.Wake(p.source.wakeReceive)
	notify.Wake(p.member.wakeCommit)
}

func (m *member) onPollError(topic string, number int32, err error) {
	if cluster.IsAny(err, context.Canceled, kgo.ErrClientClosed, cluster.ErrDecodeBudget) {
		return
	}
	var truncation *kgo.ErrDataLoss
	switch {
	case errors.As(err, &truncation):
		m.startOffsetReset(topic, number, truncation.ResetTo, err)
	case errors.Is(err, kerr.OffsetOutOfRange):
		m.startOffsetReset(topic, number, math.MaxInt64, err)
	default:
		m.health.PollError(topic, err)
	}
}
