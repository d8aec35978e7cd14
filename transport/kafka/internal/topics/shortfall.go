package topics

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/brokerops"
)

// A topic keeps the partitions of whoever has created it, and the driver never adds any: that would move keys.

// Shortfalls returns the topic if it has fewer partitions than its options ask for.
func (e Event) Shortfalls(existing kadm.TopicDetails) []brokerops.Shortfall {
	has := len(existing[e.Name].Partitions)
	if !existing.Has(e.Name) || has == 0 || has >= e.Partitions {
		return nil
	}
	return []brokerops.Shortfall{{
		Topic:   e.Name,
		Problem: fmt.Sprintf("the partition count of topic %s is %d, but kafka.partitions is %d", e.Name, has, e.Partitions),
		Fix:     AddPartitionsAdvice(e.Name, e.Partitions),
	}}
}

// Shortfalls is Event.Shortfalls for the process's own job topic and the topics that it subscribes to.
func (t Set) Shortfalls(existing kadm.TopicDetails) (all []brokerops.Shortfall) {
	for _, e := range t.Sized() {
		all = append(all, e.Shortfalls(existing)...)
	}
	return all
}

// Sized returns the job topics for which options name a partition count.
func (t Set) Sized() (sized []Event) {
	if t.OwnsJobTopic() && t.Partitions > 0 {
		sized = append(sized, Event{Name: t.Topic, Partitions: t.Partitions})
	}
	for _, e := range t.Subscribed {
		if e.Partitions > 0 {
			sized = append(sized, e)
		}
	}
	return sized
}

// AddPartitionsAdvice has the command that gives a job topic n partitions.
func AddPartitionsAdvice(topic string, n int) string {
	return fmt.Sprintf("run kafka-topics.sh --bootstrap-server HOST:PORT --alter --topic %s --partitions %d, while no ordered jobs wait: keys then change their partitions", topic, n)
}
