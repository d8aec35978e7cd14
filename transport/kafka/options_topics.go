package kafka

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// This file checks Options.Topics and Options.TopicPattern, for Go programs and for the config file.

var topicName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,249}$`)

func isTopicName(name string) bool { return topicName.MatchString(name) && name != "." && name != ".." }

// topicsProblem returns a config key and what is wrong with it, as the rest of a sentence.
func (o Options) topicsProblem() (key, problem string, found bool) {
	for i, name := range o.Topics {
		if !isTopicName(name) {
			return "kafka.topics", fmt.Sprintf("has %q, which is not a Kafka topic name: use up to 249 letters, digits, dots, _ and -, or set kafka.topic_pattern", name), true
		}
		if slices.Contains(o.Topics[:i], name) {
			return "kafka.topics", "has " + name + " twice: remove one", true
		}
	}
	_, err := topics.CompilePattern(o.TopicPattern)
	switch {
	case o.TopicPattern == "":
		return "", "", false
	case err != nil:
		problem = fmt.Sprintf(`is not a regular expression (%v): write it like shop\..*`, err)
	case !o.isStored && o.TopicPattern != topics.NoTopic && !topics.CanMatch(o.TopicPattern):
		problem = `can match no topic, whose name has only letters, digits, dots, _ and -, and does not start with _: write it like shop\..*`
	case len(o.Topics) > 0:
		problem = "cannot be combined with kafka.topics: remove one, or add the names to the pattern with |"
	case o.Mode == ModeShare:
		problem = "cannot be used with kafka.mode: share: list the topics in kafka.topics, or use mode: group"
	}
	return "kafka.topic_pattern", problem, problem != ""
}

const ownTopicProblem = "has a retry or dead-letter topic of this process: remove it"

// namesProblem is topicsProblem for the names of the process's own topics.
func namesProblem(t topics.Set) (key, problem string, found bool) {
	switch {
	case t.Topic == "." || t.Topic == "..":
		return "queue", "cannot be . or .., which are not valid Kafka topic names: choose another", true
	case len(t.Prefix()) > maxPrefixLength:
		const text = "and kafka.group %s have %d characters together: shorten them to %d, since topics are named after both"
		excess := len(t.Prefix()) - maxPrefixLength
		length := len(t.Topic) + len(t.Group)
		return "queue", fmt.Sprintf(text, t.Group, length, length-excess), true
	case slices.ContainsFunc(t.Topics, t.IsOwn):
		return "kafka.topics", ownTopicProblem, true
	case slices.ContainsFunc(t.Named(), t.IsOwn):
		return "queue", "gives a retry or dead-letter topic the name of a topic that the process subscribes to: choose another", true
	}
	return "", "", false
}
