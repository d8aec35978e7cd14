package inspect

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// A delayed job waits in the topics of one group. If its publisher has the wrong group, or its process has got another
// one, nobody reads them.

// groupAndTier matches the name of a retry topic after the queue's part.
var groupAndTier = regexp.MustCompile(`^([\w-]+)\.retry\.(due|[0-9][0-9.hms]*)$`)

// retryTopics returns the retry topics of all groups of a queue, by their topics.Set.Prefix.
func retryTopics(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (map[string][]string, error) {
	own, err := cfg.Existing(ctx, adm, topics.Search{})
	if err != nil {
		return nil, err
	}
	start := cfg.QueuePrefix()
	names, err := adm.TopicsWithPrefix(ctx, start, own, topics.Periodic().TierAge)
	byPrefix := map[string][]string{}
	for _, name := range names {
		match := groupAndTier.FindStringSubmatch(strings.TrimPrefix(name, start))
		if match != nil {
			byPrefix[start+match[1]] = append(byPrefix[start+match[1]], name)
		}
	}
	return byPrefix, cluster.Wrap("list topics", err)
}

// groupsByPrefix returns the groups that the user may see, each under the prefix that it would have in this queue.
func groupsByPrefix(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (map[string]kadm.ListedGroup, error) {
	listed, err := adm.ListGroups(ctx)
	groups := map[string]kadm.ListedGroup{}
	set := cfg.Set
	for name, group := range listed {
		set.Group = name
		groups[set.Prefix()] = group
	}
	return groups, cluster.Wrap("list groups", err)
}

// hasNoCommit asks for a group by its name, because a list leaves out those that the user may not see.
func hasNoCommit(ctx context.Context, adm *cluster.Admin, group string) bool {
	commits, err := cluster.Commits(ctx, adm, group)
	return err == nil && len(commits) == 0
}

// GroupsInstead returns the groups that work on a queue if its own group certainly does not exist.
func GroupsInstead(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (others []string, _ error) {
	if !hasNoCommit(ctx, adm, cfg.Group) {
		return nil, nil
	}
	groups, err := groupsByPrefix(ctx, cfg, adm)
	if err != nil || groups[cfg.Prefix()].Group != "" {
		return nil, err
	}
	byPrefix, err := retryTopics(ctx, cfg, adm)
	for prefix := range byPrefix {
		if group, exists := groups[prefix]; exists {
			others = append(others, group.Group)
		}
	}
	slices.Sort(others)
	return others, err
}

// Stranded returns the groups of a queue that do not exist or have no members, although their retry topics have jobs.
// It leaves out those whose prefix is known.
func Stranded(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, known map[string]bool) (found []brokerops.UnservedQueue, _ error) {
	byPrefix, err := retryTopics(ctx, cfg, adm)
	maps.DeleteFunc(byPrefix, func(prefix string, _ []string) bool { return known[prefix] })
	if err != nil || len(byPrefix) == 0 {
		return nil, err
	}
	groups, err := groupsByPrefix(ctx, cfg, adm)
	if err != nil {
		return nil, err
	}
	for _, prefix := range slices.Sorted(maps.Keys(byPrefix)) {
		unserved := brokerops.UnservedQueue{Queue: cfg.Topic, Group: strings.TrimPrefix(prefix, cfg.QueuePrefix())}
		switch group, exists := groups[prefix]; {
		case group.State == "Empty":
			unserved, err = leftBy(ctx, cfg, adm, group)
		case !exists && hasNoCommit(ctx, adm, unserved.Group):
			unserved.Jobs, err = countRecords(ctx, adm, byPrefix[prefix])
		}
		if err != nil {
			return found, err
		}
		if unserved.Jobs > 0 {
			found = append(found, unserved)
		}
	}
	return found, nil
}

// leftBy describes the delayed jobs of another group of the queue, which has no members. It may be that of a
// subscriber that is restarting, so the result always has an age, which is 0 if no job is due.
func leftBy(ctx context.Context, own *queue.Config, adm *cluster.Admin, group kadm.ListedGroup) (brokerops.UnservedQueue, error) {
	cfg := *own
	cfg.Group = group.Group
	cfg.Share = strings.EqualFold(group.GroupType, "share")
	lag, err := readLag(ctx, &cfg, adm)
	if err != nil {
		return brokerops.UnservedQueue{}, err
	}
	var age time.Duration
	if due := readDue(ctx, &cfg, adm, lag); !due.earliest.IsZero() {
		age = time.Since(due.earliest)
	}
	return brokerops.UnservedQueue{Queue: cfg.Topic, Group: cfg.Group, Jobs: lag.retries, OldestSeconds: new(age.Seconds())}, nil
}

func countRecords(ctx context.Context, adm *cluster.Admin, names []string) (records int64, _ error) {
	starts, startErr := adm.ListStartOffsets(ctx, names...)
	ends, endErr := adm.ListEndOffsets(ctx, names...)
	for topic, partitions := range ends {
		for partition, end := range partitions {
			records += end.Offset - starts[topic][partition].Offset
		}
	}
	return records, cluster.Wrap("count the records of "+strings.Join(names, ", "), cmp.Or(startErr, endErr, starts.Error(), ends.Error()))
}
