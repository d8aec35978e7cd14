package saved

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"
)

const ownerKind = "owner"

// Owner describes the process that has last started in a group. See core.Subscriber.
type Owner struct {
	Group string `json:"group"`
	// Topic is the job topic, unless the process has a list or a pattern.
	Topic    string   `json:"topic,omitempty"`
	Handlers []string `json:"handlers,omitempty"`
	Peers    []string `json:"peers,omitempty"`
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
