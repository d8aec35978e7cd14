package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// shared is what the broker tells of how far a share group has come in its topic.
type shared struct {
	offsets map[int32]kadm.ShareOffset
	untold  bool
}

// sharedOf asks for it. A group that does not exist yet has come nowhere; a user or a
// broker that cannot tell is no error.
func (t topology) sharedOf(ctx context.Context, adm *kadm.Client) shared {
	offsets, err := t.sharedOffsets(ctx, adm)
	return shared{offsets: offsets[t.Topic], untold: err != nil}
}

// sharedOffsets are what the group's coordinator knows of its partitions; nil of a group
// that does not exist.
func (t topology) sharedOffsets(ctx context.Context, adm *kadm.Client) (kadm.ShareOffsets, error) {
	var group kadm.DescribedShareGroupOffsets
	err := cluster.RetryCoordinator(ctx, func() error {
		groups, err := adm.DescribeShareGroupOffsets(ctx, t.Group)
		group = groups[t.Group]
		return cmp.Or(err, group.Err)
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	return group.Offsets, err
}

// left is how much of a partition that ends at end is unfinished; all of it where the
// group has not begun.
func (s shared) left(partition int32, end, all int64) int64 {
	switch of, known := s.offsets[partition]; {
	case !known || of.Err != nil || of.StartOffset < 0:
		return all
	case of.Lag >= 0: // without what is finished out of order
		return of.Lag
	default:
		return max(end-of.StartOffset, 0)
	}
}
