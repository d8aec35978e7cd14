package inspect

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// A group has the name of its process by default. So a renamed process is a new group, which would run all the
// records that the topic has kept. And two teams' subscribers of one name would each get only some of the events.

// FindRename returns nil if the user has chosen the group. Otherwise it finds another subscriber that has the group,
// or another group that seems to be the earlier name of a new one.
func FindRename(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (*address.Rename, error) {
	if !cfg.GroupIsDefault || !cfg.Binding.Subscriber.MayBeRenamed {
		return nil, nil
	}
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	isTaken, err := isGroupTaken(ctx, cfg, adm)
	if err != nil {
		return nil, err
	}
	if isTaken {
		return &address.Rename{
			Problem: fmt.Sprintf("process %s would join group %q, which reads its events for another queue than %s", cfg.Binding.Process, cfg.Group, cfg.Topic),
			Choices: fmt.Sprintf("if that is another subscriber, set kafka.group to a new name; if you have changed the queue or own_prefix, "+
				"set kafka.group: %q to resume there, and take over the old queue's jobs and retries with consumer move", cfg.Group),
		}, nil
	}
	positions, err := cfg.Positions(ctx, adm)
	if err != nil || len(positions) > 0 {
		return nil, cluster.Wrap("fetch the offsets of group "+cfg.Group, err)
	}
	earlier, err := findEarlierGroup(ctx, cfg, adm)
	if err != nil || earlier == "" {
		return nil, err
	}
	return &address.Rename{
		Problem: fmt.Sprintf("process %s would start the new group %q, although group %q has run the same messages with one of its handlers", cfg.Binding.Process, cfg.Group, earlier),
		Choices: fmt.Sprintf("if you have renamed the process, set kafka.group: %q to resume there; if it is a new subscriber, set kafka.group: %q to read from kafka.start", earlier, cfg.Group),
	}, nil
}

// findEarlierGroup returns "" if there is none. A group that the user may not read is another team's.
func findEarlierGroup(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (string, error) {
	byPrefix, err := retryTopics(ctx, cfg, adm)
	if err == nil && len(cfg.Subscribed) > 0 {
		err = addAllPrefixes(ctx, adm, byPrefix)
	}
	delete(byPrefix, cfg.Prefix())
	if err != nil || len(byPrefix) == 0 {
		return "", err
	}
	groups, err := groupsByPrefix(ctx, cfg, adm)
	if err != nil {
		return "", err
	}
	for _, prefix := range slices.Sorted(maps.Keys(byPrefix)) {
		name, err := earlierGroupAt(ctx, cfg, adm, prefix, groups[prefix])
		if err != nil && !secret.IsDenied(err) {
			return "", err
		}
		if name != "" && !slices.Contains(cfg.Binding.Subscriber.Peers, name) {
			return name, nil
		}
	}
	return "", nil
}

// addAllPrefixes adds those of the other queues. A subscriber gets the same events under any queue's name.
func addAllPrefixes(ctx context.Context, adm *cluster.Admin, byPrefix map[string][]string) error {
	names, err := adm.AllTopics(ctx, 0)
	for _, name := range names {
		if prefix, isState := strings.CutSuffix(name, topics.StateSuffix); isState && byPrefix[prefix] == nil {
			byPrefix[prefix] = []string{name}
		}
	}
	return cluster.Wrap("list topics", err)
}

// earlierGroupAt returns the group whose topics have a prefix, if it has read one of the process's topics with one of
// its handlers. An earlier release has not saved its handlers, so there it goes by whether the group has stopped.
func earlierGroupAt(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, prefix string, listed kadm.ListedGroup) (string, error) {
	state, err := saved.Read(ctx, adm, prefix+topics.StateSuffix)
	if err != nil {
		return "", err
	}
	name, isSame, read := listed.Group, strings.EqualFold(listed.State, "Empty"), state.Topics()
	if owner := state.Owner; owner != nil {
		name = owner.Group
		isSame = slices.ContainsFunc(owner.Handlers, func(h string) bool { return slices.Contains(cfg.Binding.Subscriber.Handlers, h) })
		read = append(read, owner.Topic)
	}
	if !isSame {
		return "", nil
	}
	commits, err := cluster.Commits(ctx, adm, name)
	if !slices.ContainsFunc(slices.AppendSeq(read, maps.Keys(commits)), cfg.IsJobTopic) {
		return "", cluster.Wrap("fetch the offsets of group "+name, err)
	}
	return name, nil
}
