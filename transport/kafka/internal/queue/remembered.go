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

// addRemembered gives the partitions that have no commit their remembered one.
func (c *Config) addRemembered(ctx context.Context, adm *cluster.Admin, commits *kadm.OffsetResponses) error {
	existing, err := adm.DescribeTopics(ctx, slices.Collect(maps.Keys(c.Remembered))...)
	if err != nil {
		return err
	}
	for name, topic := range c.Remembered {
		if err := existing[name].Err; err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		if topic.ID != existing[name].ID.String() {
			continue
		}
		for number, at := range topic.Offsets {
			if !hasCommit(*commits, name, number) {
				offset := kadm.Offset{Topic: name, Partition: number, At: at, LeaderEpoch: -1, Metadata: topic.Metadata[number]}
				commits.Add(kadm.OffsetResponse{Offset: offset})
			}
		}
	}
	return nil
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
