package group

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// rewind has the partitions of one job topic that have finished records from a time on.
type rewind struct {
	topic string
	parts map[int32]*partition
	// from is the first offset to run again, and end follows the last finished one.
	from, end map[int32]int64
}

// CountFinished returns the number of finished offsets from a time on. No member of the group may read these topics.
func CountFinished(ctx context.Context, cfg *queue.Config, since time.Time) (count int64, err error) {
	err = cfg.UseAdmin(func(adm *cluster.Admin) error {
		_, count, err = newOffline(cfg, adm).planRewind(ctx, since)
		return err
	})
	return count, err
}

// Rewind commits offsets that make those records unfinished. It first passes them to prepare, unless that is nil.
func Rewind(ctx context.Context, cfg *queue.Config, to time.Time, prepare func([]transport.StoredJob) error) (int64, error) {
	adm, release, err := cfg.Shared.Admin.Use()
	if err != nil {
		return 0, err
	}
	defer release()
	o := newOffline(cfg, adm)
	defer o.close(ctx)
	plan, count, err := o.planRewind(ctx, to)
	if err != nil || count == 0 {
		return 0, err
	}
	snaps := snapshots{}
	for _, r := range plan {
		err = o.readFinished(ctx, r, prepare)
		if err != nil {
			return 0, err
		}
		for number, p := range r.parts {
			snaps[p.topicPartition] = p.rewoundTo(r.from[number])
		}
	}
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	err = o.commitSnapshots(ctx, snaps)
	if err != nil {
		return 0, cluster.WrapNeeding("READ", "commit the offsets of group "+cfg.Group, err)
	}
	return count, nil
}

func (o *offline) planRewind(ctx context.Context, to time.Time) (plan []rewind, count int64, err error) {
	err = RequireUnread(ctx, o.source.cfg, o.adm)
	if err == nil {
		err = o.describe(ctx)
	}
	if err != nil {
		return nil, 0, err
	}
	if len(o.positions) == 0 {
		return nil, 0, fmt.Errorf("group %s has no offsets to rewind: set kafka.start to the time", o.source.cfg.Group)
	}
	for _, name := range o.source.cfg.JobTopics(o.existing) {
		r, err := o.rewindOf(ctx, name, to)
		if err != nil {
			return nil, 0, err
		}
		for number, p := range r.parts {
			count += p.progress.CountFrom(r.from[number])
		}
		plan = append(plan, r)
	}
	return plan, count, nil
}

func (o *offline) rewindOf(ctx context.Context, topic string, to time.Time) (rewind, error) {
	r := rewind{topic: topic, parts: map[int32]*partition{}, from: map[int32]int64{}, end: map[int32]int64{}}
	b, err := o.backlogOf(ctx, topic)
	if err != nil || len(b.parts) == 0 {
		return r, err
	}
	targets, err := cluster.OffsetsAt(ctx, o.adm, to, topic)
	for number, p := range b.parts {
		target, isListed := targets[topic][number]
		if isListed && target.Offset < p.progress.Top() {
			r.parts[number] = p
			r.from[number] = target.Offset
			r.end[number] = p.progress.Top()
		}
	}
	return r, err
}

func (o *offline) readFinished(ctx context.Context, r rewind, visit func([]transport.StoredJob) error) error {
	reader := o.adm.NewReader(r.topic, r.from, r.end)
	for visit != nil && len(reader.Next) > 0 {
		records, err := reader.Read(ctx)
		if err != nil {
			return err
		}
		var jobs []transport.StoredJob
		for _, record := range records {
			p := r.parts[record.Partition]
			if p.progress.IsFinished(record.Offset) {
				e := &entry{part: p, record: record}
				p.admit(e)
				jobs = append(jobs, e.stored())
			}
		}
		err = visit(jobs)
		if err != nil {
			return err
		}
	}
	return nil
}

// rewoundTo returns the commit that forgets all that is known about the offsets from a position on. A later
// record that waits for a strict retry then starts again behind the earlier ones of its key.
func (p *partition) rewoundTo(offset int64) *snapshot {
	p.progress.Truncate(offset)
	p.retries = p.retries.Below(offset)
	p.crashes = p.crashes.Below(offset)
	p.leaderEpoch = -1
	return p.snapshot(true)
}
