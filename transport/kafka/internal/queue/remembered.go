package queue

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// Remembered is a copy of a group's commits by topic. Kafka expires the offsets of a topic that no member reads, one
// partition at a time, and keeps the finished records. The state store keeps this copy, so its names must stay.
type Remembered map[string]RememberedTopic

// RememberedTopic has the commits of one topic by partition.
type RememberedTopic struct {
	ID      string // The commits do not apply to a recreated topic.
	Offsets map[int32]int64
	// Metadata has only the texts that list finished offsets or retries.
	Metadata map[int32]string `json:",omitempty"`
}

// Commits returns the offsets of the consumer group. For a partition that has none, it uses the remembered one.
func (c *Config) Commits(ctx context.Context, adm *cluster.Admin) (kadm.OffsetResponses, error) {
	commits, err := cluster.Commits(ctx, adm, c.ConsumerGroup())
	if err != nil || len(c.Remembered) == 0 {
		return commits, err
	}
	existing, err := adm.DescribeTopics(ctx, slices.Collect(maps.Keys(c.Remembered))...)
	if err != nil {
		return nil, err
	}
	for name, topic := range c.Remembered {
		if err := existing[name].Err; err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, err
		}
		if topic.ID != existing[name].ID.String() {
			continue
		}
		for number, at := range topic.Offsets {
			commit, isStored := commits.Lookup(name, number)
			if !isStored || commit.At < 0 {
				offset := kadm.Offset{Topic: name, Partition: number, At: at, LeaderEpoch: -1, Metadata: topic.Metadata[number]}
				commits.Add(kadm.OffsetResponse{Offset: offset})
			}
		}
	}
	return commits, nil
}

// With returns a copy in which the topics of a result of Config.Positions are replaced.
func (r Remembered) With(positions kadm.Offsets, existing kadm.TopicDetails) Remembered {
	all := Remembered{}
	maps.Copy(all, r)
	for name, commits := range positions {
		topic := RememberedTopic{ID: existing[name].ID.String(), Offsets: map[int32]int64{}, Metadata: map[int32]string{}}
		for number, commit := range commits {
			topic.Offsets[number] = commit.At
			meta, err := offsets.Decode(commit.Metadata, commit.At)
			if err == nil && len(meta.Finished)+len(meta.Retries) > 0 {
				topic.Metadata[number] = commit.Metadata
			}
		}
		all[name] = topic
	}
	return all
}
