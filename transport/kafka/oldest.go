package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// backlogAge describes the first unfinished records of the job topic's partitions. The
// times are zero if there is no such record.
type backlogAge struct {
	produced time.Time // earliest record timestamp, from which retention counts
	due      time.Time // earliest due time; later than produced for a retry held in place
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// oldestUnfinished reads the first unfinished record of each partition of the job topic.
func (d *Driver) oldestUnfinished(ctx context.Context, b core.Binding, t topology, adm *kadm.Client) (age backlogAge, err error) {
	bounds, err := cluster.BoundsOf(ctx, adm, t.Topic)
	if err != nil {
		return age, err
	}
	commits, err := t.positions(ctx, adm)
	if err != nil || len(commits) == 0 && t.options.Start == StartLatest {
		return age, cluster.Wrap("read the offsets of group "+t.Group, err)
	}
	for number, commit := range commits {
		bounds.Start[number] = max(bounds.Start[number], commit.At)
	}
	reader, err := d.clusterOf(b).OpenReader(b, t.Topic, bounds.Start, bounds.End)
	if err != nil {
		return age, err
	}
	defer reader.Close()
	heads, err := reader.Heads(ctx)
	for number, r := range heads {
		if r.Timestamp.UnixMilli() <= 0 { // the producer set none
			continue
		}
		due := r.Timestamp
		if meta, err := offsets.Decode(commits[number].Metadata, commits[number].At); err == nil {
			if hold := meta.Holds.Of(r.Offset); hold != nil {
				due = time.UnixMilli(hold.Due)
			}
		}
		age = backlogAge{earliest(age.produced, r.Timestamp), earliest(age.due, due)}
	}
	return age, err
}

// positions returns the group's offsets in the job topic, by partition.
func (t topology) positions(ctx context.Context, adm *kadm.Client) (map[int32]kadm.Offset, error) {
	if t.options.Mode != ModeShare {
		commits, err := cluster.Commits(ctx, adm, t.Group)
		return commits.Offsets()[t.Topic], err
	}
	shared, err := t.sharedOffsets(ctx, adm)
	positions := map[int32]kadm.Offset{}
	for number, offset := range shared[t.Topic] {
		positions[number] = kadm.Offset{At: offset.StartOffset}
	}
	return positions, err
}

// oldestSeconds returns how long the oldest unfinished job has been due, or nil if that
// is unknown, for example without READ permission. It uses half of ctx's remaining time
// at most, so that the counts are still returned.
func (d *Driver) oldestSeconds(ctx context.Context, b core.Binding, t topology, adm *kadm.Client) *float64 {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	age, err := d.oldestUnfinished(ctx, b, t, adm)
	if err != nil || age.due.IsZero() {
		return nil
	}
	return new(max(time.Since(age.due).Seconds(), 0))
}
