package manifest

import (
	"cmp"
	"slices"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// eventTopic is the stored form of a worker's topic.
type eventTopic struct {
	Name         string       `json:"name"`
	NameAtBroker string       `json:"name_at_broker"`
	Topic        config.Topic `json:"topic"`
	// OtherBroker is as in a queue.
	OtherBroker string `json:"other_broker,omitempty"`
}

func (f *Feature) describeTopic(t *config.Process) eventTopic {
	return eventTopic{Name: t.Name, NameAtBroker: t.Queue, Topic: *t.Topic, OtherBroker: f.otherBroker(t)}
}

// addTopics expects the newest manifest first. A topic gets the subscribers of all workers, because each may list only its own.
//
// It leaves out a topic whose events the broker copies, because its driver options may choose the partitions. Its subscribers are still bound to it.
func (v *View) addTopics(f *Feature, stored []state.Report[manifest]) {
	all := &config.Config{}
	for _, report := range stored {
		for _, t := range report.Value.Topics {
			known := all.Topic(t.Name)
			if known == nil {
				all.Topics = append(all.Topics, config.NewTopic(t.Name, cmp.Or(t.OtherBroker, storeTransport), t.NameAtBroker, t.Topic))
				continue
			}
			known.Topic.Processes = slices.Compact(slices.Sorted(slices.Values(append(known.Topic.Processes, t.Topic.Processes...))))
		}
	}
	for _, p := range v.Config.Processes {
		_ = all.Subscribe(p) // Its worker has checked the format.
	}
	for _, t := range all.Topics {
		_, hasURL := host.FindEndpoint(f.Config(), t.Transport)
		if hasURL && t.Topic.SendsCopies() && v.Config.Process(t.Name) == nil {
			v.Config.Topics = append(v.Config.Topics, t)
		}
	}
}
