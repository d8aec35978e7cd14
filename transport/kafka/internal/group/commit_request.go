package group

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/fault"
)

// CommitTimeout limits one OffsetCommit request.
const CommitTimeout = 2500 * time.Millisecond

// sendCommit sends one OffsetCommit request. It returns the error of the request and stores
// partition errors in their snapshots.
func (m *member) sendCommit(ctx context.Context, snaps snapshots) error {
	ctx, cancel := context.WithTimeout(ctx, CommitTimeout)
	defer cancel()
	if err := fault.At(fault.KafkaCommitAsked); err != nil {
		return err
	}
	send := m.commitClassic
	if m.source.cfg.NextProtocol {
		send = m.commitNext
	}
	if err := send(ctx, snaps); err != nil {
		return err
	}
	return fault.At(fault.KafkaCommitted)
}

// commitClassic bypasses the client's commit logic, which blocks during a rebalance. A rebalance
// can wait a whole session for a crashed member, and the coordinator accepts commits meanwhile.
func (m *member) commitClassic(ctx context.Context, snaps snapshots) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = m.source.cfg.ConsumerGroup()
	req.MemberID, req.Generation = m.client.GroupMetadata()
	if m.instanceID != "" {
		req.InstanceID = &m.instanceID
	}
	if req.MemberID == "" || m.anyLost(snaps) {
		return kerr.RebalanceInProgress
	}
	return snaps.send(ctx, m.client, req)
}

// send adds the snapshots to req and sends it.
func (snaps snapshots) send(ctx context.Context, client *kgo.Client, req *kmsg.OffsetCommitRequest) error {
	for name, parts := range snaps.offsets() {
		topic := kmsg.NewOffsetCommitRequestTopic()
		for number, at := range parts {
			snap, p := snaps[topicPartition{name, number}], kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition = number
			p.Offset = at.Offset
			p.LeaderEpoch = at.Epoch
			p.Metadata = &snap.metadata
			topic.Topic = name
			topic.TopicID = snap.part.topicID
			topic.Partitions = append(topic.Partitions, p)
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		snaps.setErrors(req, resp)
	}
	return err
}

// commitNext commits through the client, which handles KIP-848 member epoch changes.
func (m *member) commitNext(ctx context.Context, snaps snapshots) (result error) {
	ctx = kgo.PreCommitFnContext(ctx, func(req *kmsg.OffsetCommitRequest) error {
		if m.anyLost(snaps) {
			return kerr.RebalanceInProgress
		}
		for _, topic := range req.Topics {
			for i, p := range topic.Partitions {
				topic.Partitions[i].Metadata = &snaps[topicPartition{topic.Topic, p.Partition}].metadata
			}
		}
		return nil
	})
	m.client.CommitOffsetsSync(ctx, snaps.offsets(), func(_ *kgo.Client, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		result = err
		if err == nil {
			snaps.setErrors(req, resp)
		}
	})
	return result
}

// anyLost reports whether a partition was lost after its snapshot. Such a commit must not be sent:
//
//  1. The snapshot is taken.
//  2. The member loses the partition, and the next owner commits.
//  3. The member joins again, and the request gets the new generation.
//  4. The coordinator accepts it, and the outdated offsets replace the next owner's.
//
// Callers check after the request has its generation, so a later loss cannot give it a newer one.
func (m *member) anyLost(snaps snapshots) bool {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	for _, snap := range snaps {
		if snap.part.stale && !snap.final {
			return true
		}
	}
	return false
}

func (snaps snapshots) offsets() map[string]map[int32]kgo.EpochOffset {
	byTopic := map[string]map[int32]kgo.EpochOffset{}
	for tp, snap := range snaps {
		if byTopic[tp.topic] == nil {
			byTopic[tp.topic] = map[int32]kgo.EpochOffset{}
		}
		byTopic[tp.topic][tp.number] = snap.offset
	}
	return byTopic
}

func (snaps snapshots) setErrors(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse) {
	names := map[[16]byte]string{} // newer responses have only topic ids
	for _, topic := range req.Topics {
		names[topic.TopicID] = topic.Topic
	}
	for _, topic := range resp.Topics {
		name := cmp.Or(topic.Topic, names[topic.TopicID])
		for _, p := range topic.Partitions {
			if snap := snaps[topicPartition{name, p.Partition}]; snap != nil && p.ErrorCode != 0 {
				snap.err = kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
}
