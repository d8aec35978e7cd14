package topics

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// This file keeps the process's own topics apart from those of other programs.

// CheckOwnership refuses an existing topic that has one of the process's own names, unless the process has
// created its topics before. A topic names no owner, but only this driver has a due topic and a state topic.
func (t Set) CheckOwnership(ctx context.Context, adm *cluster.Admin, existing kadm.TopicDetails) error {
	hasOwnPrefix := t.OwnPrefix != "" && t.OwnPrefix != t.Topic
	hasOwnNames := t.OwnsJobTopic() || hasOwnPrefix
	if hasOwnNames || t.Declare == DeclareNone || existing.Has(t.Due()) || existing.Has(t.DeadState()) {
		return nil
	}
	doubtful := slices.DeleteFunc(append(t.Retries(), t.Dead()), func(name string) bool { return !existing.Has(name) })
	if len(doubtful) == 0 {
		return nil
	}
	if t.OwnPrefix == "" {
		return t.notOurs(doubtful[0])
	}
	return t.checkUnused(ctx, adm, doubtful)
}

// checkUnused lets an own_prefix that is the topic's name claim the topics that an administrator has created.
// They must never have had a record, because that could be another team's.
func (t Set) checkUnused(ctx context.Context, adm *cluster.Admin, names []string) error {
	ends, err := adm.ListEndOffsets(ctx, names...)
	err = cmp.Or(err, ends.Error())
	if err != nil {
		return fmt.Errorf("read the offsets of %s: %w", strings.Join(names, ", "), err)
	}
	for _, name := range names {
		for _, end := range ends[name] {
			if end.Offset > 0 {
				return t.notOurs(name)
			}
		}
	}
	return nil
}

func (t Set) notOurs(name string) error {
	remedy := "set own_prefix to a name that nobody uses"
	if t.OwnPrefix == "" {
		remedy += "; if it was created for this process, set own_prefix: " + t.Topic
	}
	return core.Setupf("topic %s exists and may belong to somebody else: %s", name, remedy)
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
		isAbove := name == first || strings.HasPrefix(name, first+".")
		if isAbove && !t.isFormerInbox(name) {
			return "topic " + name
		}
	}
	return ""
}
