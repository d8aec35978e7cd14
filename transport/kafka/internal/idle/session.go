package idle

import (
	"cmp"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// session mirrors a broker's fetch session (KIP-227). The broker remembers the positions, so a request
// lists only changes, and a response only partitions with news. The zero value is no session.
type session struct {
	id, epoch int32
	positions map[key]cluster.Position
	names     map[[16]byte]string // newer responses have only topic ids
}

type key struct {
	topic     string
	partition int32
}

func keyOf(at cluster.Position) key { return key{at.Topic, at.Partition} }

// request returns the request after which the broker has the wanted positions. changed is false if
// they are those of the last call.
func (s *session) request(want map[key]*wanted, changed bool) *kmsg.FetchRequest {
	if s.id == 0 || (changed && s.hasReplacedTopic(want)) {
		s.epoch = 0 // epoch 0 starts a new session
		s.positions = map[key]cluster.Position{}
		s.names = map[[16]byte]string{}
	}
	var added []cluster.Position
	var forgotten []kmsg.FetchRequestForgottenTopic
	if changed || s.epoch == 0 {
		added, forgotten = s.add(want), s.forget(want)
	}
	req := cluster.NewFetch(added)
	req.SessionID = s.id
	req.SessionEpoch = s.epoch
	req.ForgottenTopics = forgotten
	return req
}

// hasReplacedTopic reports whether a topic was recreated. A broker would keep both in the session.
func (s *session) hasReplacedTopic(want map[key]*wanted) bool {
	for k, entry := range want {
		if old, ok := s.positions[k]; ok && old.TopicID != entry.TopicID {
			return true
		}
	}
	return false
}

func (s *session) add(want map[key]*wanted) (added []cluster.Position) {
	for k, entry := range want {
		if s.positions[k] != entry.Position {
			s.positions[k] = entry.Position
			s.names[entry.TopicID] = entry.Topic
			added = append(added, entry.Position)
		}
	}
	return added
}

func (s *session) forget(want map[key]*wanted) (forgotten []kmsg.FetchRequestForgottenTopic) {
	for k, at := range s.positions {
		if want[k] == nil {
			delete(s.positions, k)
			forgotten = append(forgotten, kmsg.FetchRequestForgottenTopic{Topic: at.Topic, TopicID: at.TopicID, Partitions: []int32{at.Partition}})
		}
	}
	return forgotten
}

// advance follows a successful response. id is 0 if the broker has no room for a session.
func (s *session) advance(id int32) {
	s.id = id
	s.epoch = s.epoch%math.MaxInt32 + 1
}

// positionOf returns the position that a part of a response belongs to, or the zero value.
func (s *session) positionOf(topic kmsg.FetchResponseTopic, partition int32) cluster.Position {
	name := cmp.Or(topic.Topic, s.names[topic.TopicID])
	return s.positions[key{name, partition}]
}
