package inspect

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// offsetsLifetime is the default of the brokers' offsets.retention.minutes.
const offsetsLifetime = 7 * 24 * time.Hour

// Progress describes the offsets of a group.
type Progress struct {
	Remembered queue.Remembered
	// Unplaced counts the records in the partitions that have no offset, unless kafka.start skips them.
	Unplaced int64
	// MayHaveExpired is set if such a partition's topic has other offsets, or a job that is older than offsets last.
	MayHaveExpired bool
}

// ReadProgress judges each partition by itself, because its offset expires by itself.
func ReadProgress(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (progress Progress, _ error) {
	positions, err := cfg.Positions(ctx, adm)
	if err != nil {
		return progress, cluster.Wrap("fetch the offsets of group "+cfg.Group, err)
	}
	existing, err := cfg.Existing(ctx, adm, topics.Periodic())
	if err != nil {
		return progress, err
	}
	progress.Remembered = cfg.Remembered.With(positions, existing)
	incomplete := slices.DeleteFunc(cfg.Consumed(existing), func(name string) bool {
		return len(positions[name]) >= len(existing[name].Partitions) || cfg.StartsLate(name, positions)
	})
	for _, name := range incomplete {
		unplaced, err := countUnplaced(ctx, adm, name, positions[name])
		if err != nil {
			return progress, err
		}
		progress.Unplaced += unplaced
		if unplaced > 0 && !progress.MayHaveExpired {
			progress.MayHaveExpired, err = mayHaveExpired(ctx, cfg, adm, name, positions[name])
		}
		if err != nil {
			return progress, err
		}
	}
	return progress, nil
}

func countUnplaced(ctx context.Context, adm *cluster.Admin, topic string, commits map[int32]kadm.Offset) (records int64, _ error) {
	bounds, err := cluster.BoundsOf(ctx, adm, topic)
	for number, end := range bounds.End {
		if _, isPlaced := commits[number]; !isPlaced {
			records += end - bounds.Start[number]
		}
	}
	return records, err
}

func mayHaveExpired(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, topic string, commits map[int32]kadm.Offset) (bool, error) {
	if len(commits) > 0 || !cfg.IsJobTopic(topic) {
		return len(commits) > 0, nil
	}
	age, err := oldestUnfinished(ctx, adm, topic, nil)
	return time.Since(cmp.Or(age.produced, time.Now())) > offsetsLifetime, err
}
