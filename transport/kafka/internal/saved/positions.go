package saved

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const positionKind = "position"

// Position is a copy of a group's commit for one partition. Kafka forgets the commit some time after the last
// member has left.
type Position struct {
	Topic       string       `json:"topic"`
	TopicID     kadm.TopicID `json:"-"` // The copy does not apply to a recreated topic.
	Partition   int32        `json:"partition"`
	Offset      int64        `json:"offset"`
	LeaderEpoch int32        `json:"leader_epoch"`
	Metadata    string       `json:"metadata"`
}

func positionKey(topic string, id kadm.TopicID, partition int32) string {
	return fmt.Sprintf("%s/%s/%x/%d", positionKind, topic, id[:], partition)
}

// Record returns the record that stores p in a state topic.
func (p Position) Record(topic string) *kgo.Record {
	value, _ := json.Marshal(p) // It has only strings and numbers.
	return &kgo.Record{Topic: topic, Key: []byte(positionKey(p.Topic, p.TopicID, p.Partition)), Value: value}
}

// Commit returns the copy of a partition's commit, if there is one.
func (s *State) Commit(topic string, id kadm.TopicID, partition int32) (_ kadm.Offset, isSaved bool) {
	p, isSaved := s.positions[positionKey(topic, id, partition)]
	return kadm.Offset{Topic: topic, Partition: partition, At: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata}, isSaved
}

// Topics returns the topics for which there is a position, some of them several times.
func (s *State) Topics() (names []string) {
	for _, p := range s.positions {
		names = append(names, p.Topic)
	}
	return names
}

func (s *State) applyPosition(r *kgo.Record) error {
	var p Position
	err := json.Unmarshal(r.Value, &p)
	s.positions[string(r.Key)] = p
	return err
}
