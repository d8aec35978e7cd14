package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
)

// Drain passes up to limit unfinished jobs to store, or all if limit is 0, and commits each stored
// batch. No member of the group may read these topics.
func Drain(ctx context.Context, cfg *queue.Config, limit int, store func([]transport.StoredJob) error) error {
	adm, release, err := cfg.Shared.Admin.Use()
	if err != nil {
		return err
	}
	defer release()
	o := newOffline(cfg, adm)
	defer o.close(ctx)
	run := &drain{offline: o, store: store, left: cmp.Or(limit, math.MaxInt)}
	// This check precedes the read of the offsets. Otherwise a worker that is stopping could commit after that read.
	if err := RequireUnread(ctx, cfg, adm); err != nil {
		return err
	}
	err = run.describe(ctx)
	if err == nil {
		o.state, err = saved.Read(ctx, adm, cfg.State())
	}
	for _, name := range cfg.Consumed(o.existing) {
		if err == nil && run.left > 0 {
			err = run.drainTopic(ctx, name)
		}
	}
	run.trim(ctx)
	return err
}

// drain is one call of Drain.
type drain struct {
	*offline
	store func([]transport.StoredJob) error
	left  int
}

// drainTopic moves the unfinished records that a topic has now.
func (d *drain) drainTopic(ctx context.Context, name string) error {
	b, err := d.backlogOf(ctx, name)
	if err != nil {
		return err
	}
	parts := b.parts
	reader := d.newReader(b)
	for len(reader.Next) > 0 && d.left > 0 {
		records, err := reader.Read(ctx)
		if err == nil {
			err = d.storeBatch(ctx, parts, records)
		}
		if err != nil {
			return err
		}
	}
	for number, p := range parts {
		end := b.End[number]
		if d.left > 0 && p.next < end {
			// The remaining offsets hold no jobs, only transaction markers.
			p.finish(p.next, end)
		}
	}
	return d.commitOffsets(ctx, parts)
}

// storeBatch stores the unfinished records and then commits them.
func (d *drain) storeBatch(ctx context.Context, parts map[int32]*partition, records []*kgo.Record) error {
	var entries []*entry
	var jobs []transport.StoredJob
	for _, r := range records {
		if len(jobs) == d.left {
			break
		}
		e := parts[r.Partition].load(r)
		if e != nil {
			entries = append(entries, e)
			jobs = append(jobs, e.movable())
		}
	}
	if len(jobs) == 0 {
		return nil
	}
	if err := d.secureAccess(ctx); err != nil {
		return err
	}
	refusal := d.store(jobs)
	entries = brokerops.StoredOf(entries, refusal)
	if len(entries) == 0 {
		return refusal
	}
	for _, e := range entries {
		e.part.leaderEpoch = max(e.part.leaderEpoch, e.record.LeaderEpoch)
		e.part.finish(e.record.Offset, e.record.Offset+1)
	}
	d.left -= len(entries)
	return errors.Join(refusal, d.commitOffsets(ctx, parts))
}

// movable is stored for a job that leaves its partition. A retry in place is ready, because the later jobs of its key
// would overtake a delayed one.
func (e *entry) movable() transport.StoredJob {
	job := e.stored()
	job.Returned = e.mayHaveRun || e.crashes > 0 || e.retry != nil
	if e.retry != nil {
		job.Due = time.Time{}
	}
	return job
}

// commitOffsets ignores cancellation, which would duplicate a batch that is stored.
func (d *drain) commitOffsets(ctx context.Context, parts map[int32]*partition) error {
	ctx, cancel := cluster.WithTimeout(context.WithoutCancel(ctx))
	defer cancel()
	if !slices.ContainsFunc(slices.Collect(maps.Values(parts)), func(p *partition) bool { return p.dirty }) {
		return nil
	}
	snaps := snapshots{}
	for _, p := range parts {
		// Like a worker, a drain leaves no partition without an offset, which would look expired.
		_, hasOffset := d.committed[p.topicPartition]
		if p.dirty || !hasOffset {
			snaps[p.topicPartition] = p.snapshot(true)
			d.committed[p.topicPartition] = kadm.Offset{At: p.progress.Base}
		}
	}
	if err := d.commitSnapshots(ctx, snaps); err != nil {
		return cluster.WrapNeeding("READ", "commit the moved jobs of group "+d.source.cfg.Group, err)
	}
	for _, p := range parts {
		if p.kind != jobTopic {
			d.trimOffsets[p] = p.progress.Base
		}
	}
	return nil
}
