// Package topics names, creates and checks the topics of a process.
package topics

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
)

// The values of Set.Declare.
const (
	DeclareAuto    = "auto"
	DeclarePassive = "passive"
	DeclareNone    = "none"
)

// Set is the topics of one process: its job topics, and the group's own retry and dead-letter topics.
type Set struct {
	Topic   string         // the queue: it names the group's own topics, and is the default job topic
	Topics  []string       // the job topics, instead of Topic
	Pattern *regexp.Regexp // matches the job topics, instead of Topic; see CompilePattern
	Foreign bool           // the job topics hold other programs' messages; see IsForeign
	// Subscribed are further job topics, which the process never writes.
	Subscribed []Event
	Group      string
	// OwnPrefix is the optional own_prefix; see Prefix.
	OwnPrefix string
	Ladder    tier.Ladder
	Accept    []string // the process's accept list
	Declare   string   // auto, passive or none
	// Partitions is the partition count of new job and retry topics. 0 selects the broker's default.
	Partitions int
	// Replication is the replication factor of new topics. 0 selects 3, or the number of brokers if that is lower.
	Replication int
	// OmitsState leaves State out of the topics that must exist. Only workers need it.
	OmitsState bool
}

// Prefix starts the names of the process's own topics. It has the queue and the group, so no two processes share it.
func (t Set) Prefix() string { return t.QueuePrefix() + groupInName(t.Group) }

// QueuePrefix is the part of Prefix that all groups of the queue share.
func (t Set) QueuePrefix() string { return ownprefix.Name(t.OwnPrefix, t.Topic) + "." }

// groupInName returns any group id as one part of a topic's name. A hash keeps different ids apart.
func groupInName(group string) string {
	const maxPlain, maxReadable = 120, 40
	isPlain := func(r rune) bool {
		return r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' || r == '-')
	}
	if len(group) <= maxPlain && !strings.ContainsFunc(group, func(r rune) bool { return !isPlain(r) }) {
		return group
	}
	readable := strings.Join(strings.FieldsFunc(group, func(r rune) bool { return !isPlain(r) }), "-")
	sum := sha256.Sum256([]byte(group))
	return readable[:min(len(readable), maxReadable)] + "-" + hex.EncodeToString(sum[:4])
}

func (t Set) retryPrefix() string { return t.Prefix() + ".retry." }

// Due is the topic of jobs that are due within the smallest tier. They run from there.
func (t Set) Due() string { return t.retryPrefix() + "due" }

// IsOthersDue reports whether a topic is the Due of another process.
func (t Set) IsOthersDue(topic string) bool {
	return strings.HasSuffix(topic, ".retry.due") && topic != t.Due()
}

// Tier is the topic of jobs that wait for the given delay tier.
func (t Set) Tier(step time.Duration) string { return t.retryPrefix() + units.FormatDuration(step) }

// State is the compacted topic of package saved. Its name lets the ACLs of the retry topics cover it.
func (t Set) State() string { return t.Prefix() + StateSuffix }

// StateSuffix ends the name of each Set.State.
const StateSuffix = ".retry.state"

// isCompacted reports whether a topic is one of the two with state.
func (t Set) isCompacted(topic string) bool { return topic == t.DeadState() || topic == t.State() }

// Dead is the dead-letter topic.
func (t Set) Dead() string { return t.Prefix() + ".dead" }

// DeadState is the compacted topic that records replayed and purged dead letters.
func (t Set) DeadState() string { return t.Dead() + ".state" }

// Retries returns the tier topics, shortest delay first, and then the due topic.
func (t Set) Retries() (names []string) {
	names = slicex.Map(t.Ladder.Steps(), t.Tier)
	return append(names, t.Due())
}

// TierDelay returns the waiting time of one of the group's tier topics, configured or not.
func (t Set) TierDelay(topic string) (step time.Duration, ok bool) {
	name, ok := strings.CutPrefix(topic, t.retryPrefix())
	if !ok {
		return 0, false
	}
	step, err := time.ParseDuration(name)
	return step, err == nil && step > 0 && units.FormatDuration(step) == name
}

// IsRetry reports whether a topic is the due topic or a tier topic, configured or not.
func (t Set) IsRetry(topic string) bool {
	_, isTier := t.TierDelay(topic)
	return isTier || topic == t.Due()
}

// IsOwn reports whether a topic is one for the process's retries or dead letters.
func (t Set) IsOwn(topic string) bool {
	return t.IsRetry(topic) || topic == t.Dead() || t.isCompacted(topic)
}

// Consumes reports whether the group consumes a topic.
func (t Set) Consumes(topic string) bool { return t.IsJobTopic(topic) || t.IsRetry(topic) }

// Owned returns the topics that the process creates.
func (t Set) Owned() []string {
	names := append([]string{t.Dead(), t.DeadState()}, t.Retries()...)
	if !t.OmitsState {
		names = append(names, t.State())
	}
	if t.OwnsJobTopic() {
		return append([]string{t.Topic}, names...)
	}
	return names
}

// RetriesIn returns Retries and the existing tiers that are not configured.
func (t Set) RetriesIn(existing kadm.TopicDetails) []string {
	names := t.Retries()
	for name := range existing {
		if t.IsRetry(name) && existing.Has(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Consumed returns the job topics and then the retry topics.
func (t Set) Consumed(existing kadm.TopicDetails) []string {
	return append(t.JobTopics(existing), t.RetriesIn(existing)...)
}
