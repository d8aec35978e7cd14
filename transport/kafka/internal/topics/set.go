// Package topics names, creates and checks the topics of a process.
package topics

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// The values of Set.Declare that differ from only checking the topics.
const (
	declareAuto = "auto"
	declareNone = "none"
)

// Set is the topics of one consumer group on one job topic.
type Set struct {
	Topic       string // the job topic
	Group       string
	Ladder      tier.Ladder
	Accept      []string // the process's accept list
	Declare     string   // auto, passive or none
	Partitions  int      // of a new job topic; 0 selects the broker's default
	Replication int      // of new topics; 0 selects up to 3
}

func (t Set) retryPrefix() string { return t.Topic + "." + t.Group + ".retry." }

// Due is the topic of jobs that are due within the smallest tier. They run from there.
func (t Set) Due() string { return t.retryPrefix() + "due" }

// Tier is the topic of jobs that wait for one step of the ladder.
func (t Set) Tier(step time.Duration) string { return t.retryPrefix() + tier.Name(step) }

// Dead is the dead-letter topic.
func (t Set) Dead() string { return t.Topic + "." + t.Group + ".dead" }

// DeadState is the compacted topic that records replayed and purged dead letters.
func (t Set) DeadState() string { return t.Dead() + ".state" }

// Tiers returns the topics of the ladder, shortest first.
func (t Set) Tiers() []string {
	var names []string
	for _, step := range t.Ladder.Steps() {
		names = append(names, t.Tier(step))
	}
	return names
}

// Retries returns the tier topics and the due topic.
func (t Set) Retries() []string { return append(t.Tiers(), t.Due()) }

// StepOf returns the waiting time of one of the group's tier topics, configured or not.
func (t Set) StepOf(topic string) (step time.Duration, ok bool) {
	name, ok := strings.CutPrefix(topic, t.retryPrefix())
	if !ok {
		return 0, false
	}
	step, err := time.ParseDuration(name)
	return step, err == nil && step > 0 && tier.Name(step) == name
}

// Reads reports whether the group consumes a topic.
func (t Set) Reads(topic string) bool {
	_, isTier := t.StepOf(topic)
	return topic == t.Topic || topic == t.Due() || isTier
}

// All returns every topic of the set.
func (t Set) All() []string {
	return append([]string{t.Topic, t.Dead(), t.DeadState()}, t.Retries()...)
}

// Consumed returns the job topic and then the retry topics, including existing tiers that
// are no longer configured.
func (t Set) Consumed(existing kadm.TopicDetails) []string {
	names := append([]string{t.Topic}, t.Retries()...)
	for name := range existing {
		if t.Reads(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// tierSlack is how much a tier may exceed the remaining delay. A delay of exactly one tier
// has shrunk by some milliseconds when it is routed, and would otherwise pass through all
// smaller tiers.
const tierSlack = 20 * time.Millisecond

// Route sets the topic and due time of a delayed record. left is the time until due.
func (t Set) Route(r *kgo.Record, due time.Time, left time.Duration) {
	t.RouteDue(r, due)
	if step := t.Ladder.Place(left + tierSlack); step > 0 {
		r.Topic = t.Tier(step)
	}
}

// RouteDue routes a record straight to the due topic. A crash during a move between tiers
// duplicates the record, which must not happen to a suspected poison job.
func (t Set) RouteDue(r *kgo.Record, due time.Time) {
	message.SetDue(r, due)
	r.Topic = t.Due()
}
