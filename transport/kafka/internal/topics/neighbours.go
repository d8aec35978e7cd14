package topics

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
)

// This file keeps the process's own topics apart from those of other programs.

// CheckOwnership refuses an existing topic that has one of the process's own names, unless the process has
// created its topics before. A topic names no owner, but only this driver has a due topic and a state topic.
func (t Set) CheckOwnership(existing kadm.TopicDetails) error {
	hasOwnNames := t.OwnsJobTopic() || t.OwnPrefix != ""
	if hasOwnNames || t.Declare == DeclareNone || existing.Has(t.Due()) || existing.Has(t.DeadState()) {
		return nil
	}
	names := append(t.Retries(), t.Dead())
	if i := slices.IndexFunc(names, existing.Has); i >= 0 {
		const remedy = "set own_prefix to a name that nobody uses; if it was created for this process, set own_prefix: "
		return core.Setupf("topic %s exists and may belong to somebody else: %s%s", names[i], remedy, t.Topic)
	}
	return nil
}

// ProducerAbove returns the name or pattern of another program that the process's own names lie under, or "".
func (t Set) ProducerAbove(existing kadm.TopicDetails) string {
	if t.OwnsJobTopic() {
		return ""
	}
	if t.Pattern != nil && t.Pattern.MatchString(t.Due()) {
		return "pattern " + t.expression()
	}
	first, _, _ := strings.Cut(t.Prefix(), ".")
	for _, name := range append(t.JobTopics(existing), t.Named()...) {
		if name == first || strings.HasPrefix(name, first+".") {
			return "topic " + name
		}
	}
	return ""
}
