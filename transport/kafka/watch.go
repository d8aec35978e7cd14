package kafka

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// A source looks at its own topics often, and for those of other tiers less often.
const (
	watchInterval = 3 * time.Second
	watchAll      = 10 // intervals
)

// watchTopics says when the jobs' topic is gone, or partitions of it have no leader, of
// which the client says nothing. A topic that was made again, which the client would not
// read, is read anew; and the topics of tiers, too, that another process has made since
// the source was opened.
func (s *source) watchTopics(known []string, partitions int) {
	adm := kadm.NewClient(s.retries.client)
	ids := map[string]kadm.TopicID{}
	for n := 1; ; n++ {
		names := known
		if n%watchAll == 0 {
			names = nil
		}
		ctx, cancel := cluster.WithTimeout(s.quit)
		existing, err := adm.ListTopics(ctx, names...)
		cancel()
		if err == nil { // a broker that cannot be reached is known elsewhere
			s.health.report(partTopic, unreadable(existing, s.topology.Topic))
			s.readRemade(ids, existing)
			if n := len(existing[s.topology.Topic].Partitions); n > partitions {
				if partitions > 0 { // else they were made just now
					s.shareOut()
				}
				partitions = n
			}
			for _, name := range s.topology.Consumed(existing) {
				if !slices.Contains(known, name) {
					known = append(known, name)
					s.retries.client.AddConsumeTopics(name)
				}
			}
		}
		if !cluster.Sleep(s.quit, watchInterval) {
			return
		}
	}
}

// shareOut lets the group share out partitions that were added. By themselves clients look for
// some every five minutes, and the leader of a group, which may be any member, for those of its own
// topics alone.
func (s *source) shareOut() {
	s.reader.ForceMetadataRefresh()
	for _, m := range s.members() {
		m.client.ForceMetadataRefresh()
		m.client.ForceRebalance()
	}
}

// readRemade reads topics anew whose ids are others than when they were seen last.
func (s *source) readRemade(ids map[string]kadm.TopicID, existing kadm.TopicDetails) {
	for name, detail := range existing {
		if detail.Err != nil || !s.topology.Reads(name) {
			continue
		}
		old, seen := ids[name]
		if ids[name] = detail.ID; !seen || old == detail.ID {
			continue
		}
		s.binding.Logger.Error("kafka.offset", "topic", name, "error", "the topic was deleted and made again: all that is in it is run")
		reader := s.retries.client
		if name == s.topology.Topic {
			reader = s.reader
		}
		reader.PurgeTopicsFromConsuming(name)
		reader.AddConsumeTopics(name)
	}
}

// unreadable is why not all of a topic can be read; nil when it can.
func unreadable(existing kadm.TopicDetails, topic string) error {
	if !existing.Has(topic) {
		return errors.New("the topic does not exist: create it")
	}
	var headless []int32
	for number, p := range existing[topic].Partitions {
		if p.Leader < 0 {
			headless = append(headless, number)
		}
	}
	if len(headless) == 0 {
		return nil
	}
	slices.Sort(headless)
	return fmt.Errorf("partitions %v have no leader: the brokers that have them are away", headless)
}
