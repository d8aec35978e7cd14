package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The methods in this file replace those of kadm.Client. If none of the named topics exists, that
// sends an empty request, for which the client reads the metadata of all topics of the cluster.

type offsetLister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// ListStartOffsets returns the first offset of each partition of the named topics.
func (a *Admin) ListStartOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	return a.listOffsets(ctx, a.Client.ListStartOffsets, topics)
}

// ListEndOffsets returns the high watermark of each partition of the named topics.
func (a *Admin) ListEndOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	return a.listOffsets(ctx, a.Client.ListEndOffsets, topics)
}

// ListCommittedOffsets returns the last stable offset of each partition of the named topics.
func (a *Admin) ListCommittedOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	return a.listOffsets(ctx, a.Client.ListCommittedOffsets, topics)
}

// listOffsets reports a topic's error as partition -1, as kadm does.
func (a *Admin) listOffsets(ctx context.Context, list offsetLister, topics []string) (kadm.ListedOffsets, error) {
	failed := kadm.ListedOffsets{}
	if len(topics) == 0 {
		return failed, nil
	}
	// This request fills the client's cache, so list need not repeat it.
	described, err := a.ListTopics(ctx, topics...)
	if err != nil {
		return nil, err
	}
	for name, topic := range described {
		if topic.Err == nil {
			return list(ctx, topics...)
		}
		failed[name] = map[int32]kadm.ListedOffset{-1: {Topic: name, Partition: -1, Err: topic.Err}}
	}
	return failed, nil
}

// OffsetsAt returns the first offset of each partition whose record is not older than a time, or else its end.
func OffsetsAt(ctx context.Context, adm *Admin, at time.Time, topics ...string) (kadm.ListedOffsets, error) {
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	list := func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return adm.ListOffsetsAfterMilli(ctx, max(at.UnixMilli(), 0), topics...) // Negative times are special values.
	}
	listed, err := adm.listOffsets(ctx, list, topics)
	return listed, Wrap("find the offsets of "+at.UTC().Format(time.RFC3339), cmp.Or(err, listed.Error()))
}
