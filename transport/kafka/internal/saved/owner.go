package saved

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/base/slicex"
)

const ownerKind = "owner"

// Owner describes the process that has last started in a group. See core.Subscriber.
type Owner struct {
	Group string `json:"group"`
	// Topic is the job topic, unless the process has a list or a pattern.
	Topic    string   `json:"topic,omitempty"`
	Handlers []string `json:"handlers,omitempty"`
	Peers    []string `json:"peers,omitempty"`
	// Topics has the topics of events that the process subscribes to, each with the Peers that do so too.
	Topics map[string][]string `json:"topics,omitempty"`
}

// Names reports whether a topic is the process's job topic, or one that it subscribes to.
func (o Owner) Names(topic string) bool {
	_, subscribes := o.Topics[topic]
	return subscribes || topic == o.Topic
}

// PeersOn returns the Peers that may read one of the process's topics. A subscriber reads only the topics that list it.
func (o Owner) PeersOn(topic string) []string {
	subscribers := slices.Concat(slices.Collect(maps.Values(o.Topics))...)
	return slicex.Filter(o.Peers, func(peer string) bool {
		return slices.Contains(o.Topics[topic], peer) || !slices.Contains(subscribers, peer)
	})
}

// Record returns the record that stores o in a state topic.
func (o Owner) Record(topic string) *kgo.Record {
	value, _ := json.Marshal(o) // It has only strings.
	return &kgo.Record{Topic: topic, Key: []byte(ownerKind), Value: value}
}

func (s *State) applyOwner(r *kgo.Record) error {
	s.Owner = &Owner{}
	return json.Unmarshal(r.Value, s.Owner)
}
