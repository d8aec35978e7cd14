package queue

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Positions returns the offsets that the group has stored for its topics, in either mode.
func (c *Config) Positions(ctx context.Context, adm *cluster.Admin) (kadm.Offsets, error) {
	commits, err := c.Commits(ctx, adm)
	err = cmp.Or(err, commits.Error())
	if err != nil {
		return nil, err
	}
	positions := commits.Offsets()
	if c.Share {
		shared, err := cluster.ShareOffsets(ctx, adm, c.Group)
		if err != nil {
			return nil, err
		}
		for topic, parts := range shared {
			for number, o := range parts {
				positions.AddOffset(topic, number, o.StartOffset, -1)
			}
		}
	}
	positions.KeepFunc(func(o kadm.Offset) bool { return o.At >= 0 && c.Consumes(o.Topic) })
	return positions, nil
}

// SkipsPast reports whether kafka.start is later than the beginning.
func (c *Config) SkipsPast() bool { return c.StartLatest || c.StartTime != nil }

// StartOffsets returns the positions of kafka.start. SkipsPast must be true.
func (c *Config) StartOffsets(ctx context.Context, adm *cluster.Admin, names ...string) (kadm.ListedOffsets, error) {
	if c.StartTime != nil {
		return cluster.OffsetsAt(ctx, adm, c.StartTime(), names...)
	}
	ends, err := adm.ListEndOffsets(ctx, names...)
	return ends, cmp.Or(err, ends.Error())
}

// StartsLate reports whether a worker that starts now skips the first records of a topic, given the
// group's Positions. kafka.start applies to each named topic that has no offset. With a pattern it
// applies only to a new group, because a topic may have been created while no worker ran. So it does
// with a share group, which has one setting for all topics.
func (c *Config) StartsLate(topic string, positions kadm.Offsets) bool {
	switch {
	case !c.SkipsPast() || !c.IsJobTopic(topic):
		return false
	case c.Pattern != nil || c.Share:
		return len(positions) == 0
	}
	return len(positions[topic]) == 0
}

// WarnSkipped logs the number of records that the group skips by starting at ends.
func (c *Config) WarnSkipped(ctx context.Context, adm *cluster.Admin, ends kadm.Offsets) error {
	starts, err := adm.ListStartOffsets(ctx, ends.TopicsSet().Topics()...)
	err = cmp.Or(err, starts.Error())
	if err != nil {
		return err
	}
	for topic, parts := range ends {
		var skipped int64
		for number, end := range parts {
			skipped += max(end.At-starts[topic][number].Offset, 0)
		}
		if skipped > 0 {
			c.Binding.Logger.Warn("kafka.skipped", "topic", topic, "group", c.Group, "skipped", skipped,
				"hint", "the group is new to the topic, and kafka.start skips these records; to run them, use consumer rewind")
		}
	}
	return nil
}
