package topics

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// This file selects the job topics: the queue's own topic, a list, or the matches of a pattern, and the topics of
// events that the process subscribes to.

// ownTopic matches the retry and dead-letter topics of any process.
var ownTopic = regexp.MustCompile(`^.+\.[\w-]+\.(dead|dead\.state|retry\.due|retry\.state|retry\.[0-9][0-9.hms]*[hms])$`)

// IsOwnOfAny reports whether a name is that of a retry or dead-letter topic of any process.
func IsOwnOfAny(name string) bool { return ownTopic.MatchString(name) }

// CompilePattern compiles an expression so that it matches whole names.
func CompilePattern(expression string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(expression); err != nil { // the added group could balance a stray parenthesis
		return nil, err
	}
	return regexp.Compile(patternStart + expression + patternEnd)
}

const patternStart, patternEnd = `^(?:`, `)$`

// expression returns the argument of CompilePattern.
func (t Set) expression() string {
	return strings.TrimSuffix(strings.TrimPrefix(t.Pattern.String(), patternStart), patternEnd)
}

// OwnsJobTopic reports whether the process may create the queue's topic and publish to it.
func (t Set) OwnsJobTopic() bool { return !t.Foreign && !t.HasSeveral() && !t.Subscribes(t.Topic) }

// OnlyReads reports whether a topic is a job topic that is not the process's own. Those may come and go.
func (t Set) OnlyReads(name string) bool {
	return t.IsJobTopic(name) && (name != t.Topic || !t.OwnsJobTopic())
}

// Subscribes reports whether a topic is among Subscribed.
func (t Set) Subscribes(name string) bool {
	return slices.ContainsFunc(t.Subscribed, func(e Event) bool { return e.Name == name })
}

// isFormerInbox reports whether a topic is that of the queue, in a process that no longer writes to it because of the
// format of its events. It need not exist, but may still have jobs from before the process has subscribed.
func (t Set) isFormerInbox(name string) bool {
	return name == t.Topic && t.Foreign && len(t.Subscribed) > 0 && !t.HasSeveral() && !t.Subscribes(name)
}

// IsForeign reports whether no record of a job topic is taken for an envelope.
func (t Set) IsForeign(name string) bool { return t.Foreign && !t.isFormerInbox(name) }

// Inbox is the topic that receives published jobs without a delay.
func (t Set) Inbox() string {
	if t.OwnsJobTopic() {
		return t.Topic
	}
	return t.Due()
}

// HasSeveral reports whether a list or a pattern selects the job topics.
func (t Set) HasSeveral() bool { return len(t.Topics) > 0 || t.Pattern != nil }

// Named returns the job topics whose names are configured.
func (t Set) Named() []string {
	names := []string{t.Topic}
	if t.HasSeveral() {
		names = slices.Clone(t.Topics)
	}
	for _, e := range t.Subscribed {
		if !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
	}
	return names
}

// IsJobTopic reports whether a topic is one of the job topics. A pattern never matches a name that
// starts with an underscore, as those of Kafka and its tools do.
func (t Set) IsJobTopic(name string) bool {
	switch {
	case t.Subscribes(name):
		return true
	case t.Pattern != nil:
		return t.Pattern.MatchString(name) && !strings.HasPrefix(name, "_") && !ownTopic.MatchString(name) && !t.IsOwn(name)
	case len(t.Topics) > 0:
		return slices.Contains(t.Topics, name)
	}
	return name == t.Topic
}

// JobTopics returns the job topics to read, sorted. The process's own counts even if it is missing.
func (t Set) JobTopics(existing kadm.TopicDetails) []string {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(existing)), func(name string) bool { return !existing.Has(name) || !t.OnlyReads(name) })
	if t.OwnsJobTopic() {
		names = append(names, t.Topic)
	}
	slices.Sort(names)
	return names
}

// MissingWarnings describes the job topics that the process has to wait for.
func (t Set) MissingWarnings(existing kadm.TopicDetails) (warnings []string) {
	if t.Pattern != nil && !slices.ContainsFunc(t.JobTopics(existing), t.Pattern.MatchString) {
		warnings = append(warnings, "no topic matches kafka.topic_pattern yet")
	}
	for _, name := range t.Named() {
		if t.OnlyReads(name) && !existing.Has(name) && !t.isFormerInbox(name) && !t.creates(name) {
			warnings = append(warnings, "topic "+name+" does not exist yet: it is read once its producer has created it")
		}
	}
	return warnings
}

// creates reports whether a starting process creates a missing topic of Subscribed.
func (t Set) creates(name string) bool {
	return t.Declare == DeclareAuto && slices.ContainsFunc(t.Subscribed, func(e Event) bool { return e.Name == name && e.Declare == DeclareAuto })
}

// CheckJobTopics returns an error if there is no job topic, or one has partitions without a leader.
func (t Set) CheckJobTopics(existing kadm.TopicDetails) error {
	names := t.JobTopics(existing)
	if len(names) == 0 {
		switch {
		case t.Pattern != nil:
			return errors.New("no topic matches kafka.topic_pattern: waiting for one")
		case t.HasSeveral():
			return errors.New("none of kafka.topics exists: waiting for their producers to create them")
		default:
			return errors.New("the topic does not exist: waiting for its producer to create it")
		}
	}
	for _, name := range names {
		err := CheckAvailable(existing, name)
		if err != nil && (t.HasSeveral() || name != t.Topic) {
			return fmt.Errorf("topic %s: %w", name, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Subject names the queue at the start of a message.
func (t Set) Subject() string {
	if t.HasSeveral() || len(t.Subscribed) > 0 {
		return "queue " + t.Topic
	}
	return "topic " + t.Topic
}
