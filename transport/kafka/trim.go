package kafka

import (
	"context"
	"errors"
	"iter"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// trimInterval is how often what is finished is deleted from the retry topics.
const trimInterval = time.Minute

// trimLoop deletes what is finished until the source closes. Retry topics have no retention
// limit and would grow for ever; and brokers forget the offsets of a group that has had no
// members for a week (offsets.retention.minutes), after which all that is there runs again.
func (m *member) trimLoop() {
	for cluster.Sleep(m.source.quit, trimInterval) {
		if !m.trim(m.source.quit) {
			return
		}
	}
}

// trim deletes what lies below the commits of the retry topics that this member made since
// the last time. false: the broker does not allow it.
func (m *member) trim(ctx context.Context) bool {
	s := m.source
	s.mu.Lock()
	spent := m.spent
	m.spent = map[*partition]int64{}
	s.mu.Unlock()
	below := kadm.Offsets{}
	for p, at := range spent {
		below.AddOffset(p.topic, p.number, at, -1)
	}
	if len(below) == 0 {
		return true
	}
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	ids, err := m.idsOf(ctx, maps.Keys(below))
	for p := range spent {
		if err != nil || ids[p.topic] != p.topicID { // made again: what is there has not run
			delete(below, p.topic)
		}
	}
	if len(below) == 0 {
		return true
	}
	deleted, err := kadm.NewClient(m.client).DeleteRecords(ctx, below)
	if err == nil {
		err = deleted.Error()
	}
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return true // what is left goes with the next commit
	}
	s.binding.Logger.Warn("kafka.trim", "group", s.topology.ownerGroup(),
		"hint", "what is finished stays in the retry topics, and runs again should the group have no members for longer than the brokers' offsets.retention.minutes: grant the user DELETE on them", "error", err)
	return false
}

// idsOf are the ids that topics have this moment; what the client remembers may be of before.
func (m *member) idsOf(ctx context.Context, topics iter.Seq[string]) (map[string]kadm.TopicID, error) {
	req := kmsg.NewPtrMetadataRequest()
	for name := range topics {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &name
		req.Topics = append(req.Topics, topic)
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
