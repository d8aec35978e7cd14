package group

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/retention"
)

const trimInterval = time.Minute

// trimLoop deletes committed records from the retry topics until the source closes. These topics
// have no retention limit, so they would grow forever.
func (m *member) trimLoop() {
	for wait.Sleep(m.source.ctx, trimInterval) && m.trim(m.source.ctx) {
	}
}

// retentionLoop applies package retention until the source closes. One source of the group does that: the owner of
// the first partition of the due topic.
func (s *Source) retentionLoop() {
	for pause := metadataInterval; wait.Sleep(s.ctx, pause); {
		s.mu.Lock()
		isOwner := s.retryMember.parts[s.cfg.Due()][0] != nil
		s.mu.Unlock()
		pause = metadataInterval
		if isOwner {
			pause = retention.Try(s.ctx, s.latest())
		}
	}
}

// trim sends DeleteRecords for the offsets committed since the last call. It returns false if
// the brokers refuse that request. After other errors, the next commit covers the same records.
func (m *member) trim(ctx context.Context) bool {
	s := m.source
	s.mu.Lock()
	committed := m.trimOffsets
	m.trimOffsets = map[*partition]int64{}
	s.mu.Unlock()
	if len(committed) == 0 {
		return true
	}
	below := kadm.Offsets{}
	for p, offset := range committed {
		below.AddOffset(p.topic, p.number, offset, -1)
	}
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	ids, err := m.currentTopicIDs(ctx, maps.Keys(below))
	for p := range committed {
		if err != nil || ids[p.topic] != p.topicID { // the records of a recreated topic have not run
			delete(below, p.topic)
		}
	}
	if len(below) == 0 {
		return true
	}
	deleted, err := kadm.NewClient(m.client).DeleteRecords(ctx, below)
	err = cmp.Or(err, deleted.Error())
	if !cluster.IsAny(err, kerr.TopicAuthorizationFailed, kerr.PolicyViolation, kerr.UnsupportedVersion, kerr.InvalidRequest) {
		return true
	}
	s.log.Warn("kafka.trim", "group", s.cfg.ConsumerGroup(),
		"hint", "finished jobs stay in the retry topics: grant the user DELETE on these topics, and give them cleanup.policy=delete", "error", err)
	return false
}

// currentTopicIDs bypasses the client's metadata cache, which may be out of date.
func (m *member) currentTopicIDs(ctx context.Context, names iter.Seq[string]) (map[string]kadm.TopicID, error) {
	req := kmsg.NewPtrMetadataRequest()
	for name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, m.client)
	if err != nil {
		return nil, err
	}
	ids := map[string]kadm.TopicID{}
	for _, topic := range resp.Topics {
		if topic.Topic != nil {
			ids[*topic.Topic] = topic.TopicID
		}
	}
	return ids, nil
}
