package cluster

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file finds topics whose names are not known in advance.

// listing is the last list of all topics.
type listing struct {
	lock  chan struct{} // cap 1; unlike a mutex, it can be awaited with a context
	asked time.Time
	names []string
}

// AllTopics returns the names of all topics that the user may describe, from a request that was sent
// at most maxAge before the call. That request grows with the cluster, so callers share it. They must
// not change the result.
func (a *Admin) AllTopics(ctx context.Context, maxAge time.Duration) ([]string, error) {
	l, oldest := &a.listing, time.Now().Add(-maxAge)
	select {
	case l.lock <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-l.lock }()
	if l.asked.After(oldest) {
		return l.names, nil
	}
	asked := time.Now()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, a.Raw)
	if err != nil {
		return nil, err
	}
	l.asked = asked
	l.names = nil
	for _, topic := range resp.Topics {
		if topic.Topic != nil && !topic.IsInternal {
			l.names = append(l.names, *topic.Topic)
		}
	}
	return l.names, nil
}

// TopicsWithPrefix returns the names of the topics that start with prefix. known has some of them,
// and may have others. Brokers before Kafka 3.8 cannot search by name, so there it uses AllTopics.
func (a *Admin) TopicsWithPrefix(ctx context.Context, prefix string, known kadm.TopicDetails, maxAge time.Duration) ([]string, error) {
	var expected []string
	pageSize := 1 // the partition after the expected ones shows whether more topics follow
	for name, detail := range known {
		if detail.Err == nil && strings.HasPrefix(name, prefix) {
			expected = append(expected, name)
			pageSize += len(detail.Partitions)
		}
	}
	found, ok := a.scanTopics(ctx, prefix, pageSize)
	isMissing := func(name string) bool { return !slices.Contains(found, name) }
	if ok && !slices.ContainsFunc(expected, isMissing) { // other implementations of Kafka may page differently
		return found, nil
	}
	all, err := a.AllTopics(ctx, maxAge)
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return !strings.HasPrefix(name, prefix) }), err
}

// scanTopics pages through the topics in the order of their names, from prefix to the first name
// without it. pageSize counts partitions.
func (a *Admin) scanTopics(ctx context.Context, prefix string, pageSize int) (names []string, ok bool) {
	// No character of a topic name sorts before this one.
	const lowestCharacter = "-"
	for from := prefix; ; {
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: from}
		req.ResponsePartitionLimit = int32(pageSize)
		resp, err := req.RequestWith(ctx, a.Raw)
		if err != nil {
			return nil, false
		}
		for _, topic := range resp.Topics {
			if topic.Topic == nil || *topic.Topic < from {
				return nil, false
			}
			if !strings.HasPrefix(*topic.Topic, prefix) {
				return names, true
			}
			names = append(names, *topic.Topic)
			from = *topic.Topic + lowestCharacter
		}
		if resp.NextCursor == nil || len(resp.Topics) == 0 {
			return names, resp.NextCursor == nil
		}
	}
}
