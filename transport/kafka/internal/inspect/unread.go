package inspect

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/base/shellword"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// Unread returns the topics in which the group has offsets and unfinished records, although neither a member nor a
// configured process reads them.
func Unread(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, isConfigured func(topic string) bool) (found []brokerops.Unread, _ error) {
	commits, err := cluster.Commits(ctx, adm, cfg.Group)
	if err != nil {
		return nil, cluster.Wrap("fetch the offsets of group "+cfg.Group, err)
	}
	for _, name := range slices.Sorted(maps.Keys(commits)) {
		if isConfigured(name) || topics.IsOwnOfAny(name) {
			continue
		}
		// The topic of an earlier queue belongs to a previous address, from which jobs can be moved.
		earlier := cfg.Set
		earlier.Topic = name
		existing, err := adm.DescribeTopics(ctx, name, earlier.Due())
		if err != nil {
			return found, cluster.Wrap("describe topic "+name, err)
		}
		if !existing.Has(name) || existing.Has(earlier.Due()) || countReaders(ctx, cfg, adm, func(topic string) bool { return topic == name }) > 0 {
			continue
		}
		records, err := countUnfinished(ctx, adm, commits, name)
		if err != nil {
			return found, err
		}
		if records > 0 {
			forget := fmt.Sprintf("kafka-consumer-groups.sh --bootstrap-server HOST:PORT --delete-offsets --group %s --topic %s", shellword.Quote(cfg.Group), name)
			found = append(found, brokerops.Unread{Topic: name, Records: records, Forget: forget})
		}
	}
	return found, nil
}

// countUnfinished counts the records from the commit of each partition, or else from its start.
func countUnfinished(ctx context.Context, adm *cluster.Admin, commits kadm.OffsetResponses, topic string) (records int64, _ error) {
	starts, startErr := adm.ListStartOffsets(ctx, topic)
	ends, endErr := adm.ListEndOffsets(ctx, topic)
	for number, end := range ends[topic] {
		records += max(end.Offset-max(starts[topic][number].Offset, commits[topic][number].At), 0)
	}
	return records, cluster.Wrap("count the records of "+topic, cmp.Or(startErr, endErr, starts.Error(), ends.Error()))
}
