package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// Inspect implements core.Inspector: what the group has not finished of its topics, by
// its commits, or by what the broker tells of a share group. What is in flight counts as
// ready, but for what this driver's own sources have. What is held in its place until it is
// due is delayed, and lag, too.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	var stats core.QueueStats
	t, err := d.topologyOf(b)
	if err != nil {
		return stats, err
	}
	client, err := d.openClient(b, "inspector")
	if err != nil {
		return stats, err
	}
	defer client.Close()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	adm := kadm.NewClient(client)
	existing, err := adm.ListTopics(ctx)
	if err != nil {
		return stats, cluster.Wrap("look at the topics of the cluster", err)
	}
	// Before the ends: a job that moves on meanwhile counts twice, and not never.
	commits, err := cluster.Commits(ctx, adm, t.ownerGroup())
	if err != nil {
		return stats, cluster.Wrap("read the commits of group "+t.ownerGroup(), err)
	}
	var shared shared
	if t.options.Mode == ModeShare {
		shared = t.sharedOf(ctx, adm)
	}
	names := t.Consumed(existing)
	starts, err := adm.ListStartOffsets(ctx, names...)
	if err != nil {
		return stats, cluster.Wrap("look at the beginning of topics", err)
	}
	ends, err := adm.ListEndOffsets(ctx, names...)
	if err != nil {
		return stats, cluster.Wrap("look at the end of topics", err)
	}
	dead, err := d.deadLetterStore(b, t).CountWith(ctx, adm)
	if err != nil {
		return stats, err
	}
	var ready, delayed, held int64
	starts.Each(func(start kadm.ListedOffset) {
		end, known := ends.Lookup(start.Topic, start.Partition)
		if !known || start.Err != nil || end.Err != nil {
			return
		}
		left := end.Offset - start.Offset
		if commit, has := commits.Lookup(start.Topic, start.Partition); has && commit.At >= start.Offset {
			left = max(end.Offset-commit.At, 0)
			if meta, err := offsets.Decode(commit.Metadata, commit.At); err == nil {
				for _, r := range meta.Finished {
					left -= r.To - r.From
				}
				held += int64(meta.Holds.Waiting(time.Now()))
			}
		}
		switch {
		case start.Topic != t.Topic:
			delayed += left
		case t.options.Mode == ModeShare:
			ready += shared.left(start.Partition, end.Offset, left)
		default:
			ready += left
		}
	})
	lag := ready
	ready, delayed = ready-held, delayed+held
	if n, known := d.inFlight(t); known {
		ready = max(ready-n, 0)
		stats.InFlight = &n
	}
	stats.Delayed, stats.Dead = &delayed, &dead
	if !shared.untold {
		stats.Ready, stats.Lag = &ready, &lag
	}
	if ready > 0 {
		stats.OldestSeconds = d.oldestSeconds(ctx, b, t, adm)
	}
	return stats, nil
}
