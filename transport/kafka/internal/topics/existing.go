package topics

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Search says how to look for topics that are not configured by name.
type Search struct {
	Tiers bool // find the tiers that are not configured
	// MatchAge and TierAge are how old a list of all topics may be. Matches of a pattern always come
	// from one, and tiers only on old brokers.
	MatchAge, TierAge time.Duration
}

// Periodic is the Search of a request that is repeated.
func Periodic() Search { return Search{Tiers: true, MatchAge: time.Second, TierAge: 30 * time.Second} }

// Existing describes the topics of the set. It asks by name, so that a missing permission is an
// error and does not look like a missing topic.
func (t Set) Existing(ctx context.Context, adm *cluster.Admin, search Search) (kadm.TopicDetails, error) {
	names := t.Owned()
	for _, name := range t.Named() {
		if t.OnlyReads(name) {
			names = append(names, name)
		}
	}
	return t.Find(ctx, adm, names, search)
}

// Find describes the named topics, the matches of the pattern, and the tiers that search asks for.
func (t Set) Find(ctx context.Context, adm *cluster.Admin, names []string, search Search) (kadm.TopicDetails, error) {
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	existing, err := t.describe(ctx, adm, names)
	if err != nil {
		return nil, err
	}
	found, err := t.search(ctx, adm, existing, search)
	if err != nil {
		return nil, cluster.Wrap("list topics", err)
	}
	isDescribed := func(name string) bool { return existing[name].Topic != "" }
	more, err := adm.DescribeTopics(ctx, slices.DeleteFunc(found, isDescribed)...)
	if err != nil {
		return nil, cluster.WrapNeeding("DESCRIBE", "describe the topics of "+t.Topic, err)
	}
	maps.Copy(existing, more)
	return existing, nil
}

func (t Set) describe(ctx context.Context, adm *cluster.Admin, names []string) (kadm.TopicDetails, error) {
	existing, err := adm.DescribeTopics(ctx, names...)
	if err != nil {
		return nil, cluster.WrapNeeding("DESCRIBE", "describe the topics of "+t.Topic, err)
	}
	for name, detail := range existing {
		if detail.Err != nil && !errors.Is(detail.Err, kerr.UnknownTopicOrPartition) {
			return nil, cluster.WrapNeeding("DESCRIBE", "describe topic "+name, detail.Err)
		}
	}
	return existing, nil
}

// search returns the names of the pattern's matches and of the tiers.
func (t Set) search(ctx context.Context, adm *cluster.Admin, known kadm.TopicDetails, search Search) (names []string, err error) {
	switch {
	case t.Pattern != nil:
		names, err = adm.AllTopics(ctx, search.MatchAge)
	case search.Tiers:
		names, err = adm.TopicsWithPrefix(ctx, t.retryPrefix(), known, search.TierAge)
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !t.Consumes(name) }), err
}
