package group

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// Peek returns up to limit of the next unfinished jobs that are due, spread over topics and
// partitions. For a topic that a worker would start to read at its end, it returns the newest ones.
// It neither joins the group nor commits.
func Peek(ctx context.Context, cfg *queue.Config, limit int) ([]transport.StoredJob, error) {
	return peek(ctx, cfg, limit, func(o *offline, b *backlog) error {
		if cfg.StartLatest && cfg.StartsLate(b.topic, o.positions) {
			return o.showNewest(ctx, b)
		}
		return nil
	})
}

// PeekSince is Peek for the first records of the job topics from a time on, whether or not they are finished.
// With the zero time it returns the newest ones.
func PeekSince(ctx context.Context, cfg *queue.Config, since time.Time, limit int) ([]transport.StoredJob, error) {
	return peek(ctx, cfg, limit, func(o *offline, b *backlog) error {
		if b.topic == cfg.Due() || len(b.parts) == 0 {
			clear(b.parts)
			return nil
		}
		if since.IsZero() {
			return o.showNewest(ctx, b)
		}
		starts, err := cluster.OffsetsAt(ctx, o.adm, since, b.topic)
		b.moveTo(starts[b.topic])
		return err
	})
}

func (o *offline) showNewest(ctx context.Context, b *backlog) error {
	starts, err := o.adm.ListStartOffsets(ctx, b.topic)
	b.moveTo(starts[b.topic])
	b.newest = true
	return cluster.Wrap("list the start offsets of topic "+b.topic, err)
}

// peek lets position change where each topic is read.
func peek(ctx context.Context, cfg *queue.Config, limit int, position func(*offline, *backlog) error) ([]transport.StoredJob, error) {
	adm, release, err := cfg.Shared.Admin.Use()
	if err != nil {
		return nil, err
	}
	defer release()
	o := newOffline(cfg, adm)
	if err := o.describe(ctx); err != nil {
		return nil, err
	}
	var backlogs []*backlog
	for _, name := range append(cfg.JobTopics(o.existing), cfg.Due()) {
		b, err := o.backlogOf(ctx, name)
		if err == nil {
			err = position(o, b)
		}
		if err != nil {
			return nil, err
		}
		if b.size() > 0 {
			backlogs = append(backlogs, b)
		}
	}
	// What a topic leaves of its share goes to the later ones. So small topics come first, and the
	// due topic, of which nothing may be due yet.
	expected := func(b *backlog) int64 {
		if b.topic == cfg.Due() {
			return 0
		}
		return b.size()
	}
	slices.SortStableFunc(backlogs, func(a, b *backlog) int { return cmp.Compare(expected(a), expected(b)) })
	var jobs []transport.StoredJob
	for i := 0; i < len(backlogs) && len(jobs) < limit; i++ {
		share := (limit-len(jobs)-1)/(len(backlogs)-i) + 1
		more, err := o.peekTopic(ctx, backlogs[i], share)
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, more...)
	}
	return jobs, nil
}

// size returns an upper bound on the number of records.
func (b *backlog) size() (n int64) {
	for number := range b.parts {
		n += max(b.End[number]-b.Start[number], 0)
	}
	return n
}

// newestSlack is how many more offsets than records are read at the end of a partition. Transaction
// markers and aborted records have offsets too.
const newestSlack = 64

// peekTopic returns up to n jobs, taking equally many from each partition that has enough.
func (o *offline) peekTopic(ctx context.Context, b *backlog, n int) ([]transport.StoredJob, error) {
	n = int(min(int64(n), b.size()))
	newest := b.newest
	if newest {
		for number := range b.parts {
			b.Start[number] = max(b.Start[number], b.End[number]-2*int64(n)-newestSlack)
		}
	}
	found, err := o.readDue(ctx, b, func(count int) bool { return !newest && count >= n })
	if err != nil {
		return nil, err
	}
	numbers := slices.Sorted(maps.Keys(found))
	taken := map[int32]int{}
	for round, left := 0, n; round < n && left > 0; round++ {
		for _, number := range numbers {
			if left > 0 && round < len(found[number]) {
				taken[number]++
				left--
			}
		}
	}
	var jobs []transport.StoredJob
	for _, number := range numbers {
		entries := found[number]
		if newest {
			entries = entries[len(entries)-taken[number]:]
		}
		for _, e := range entries[:taken[number]] {
			jobs = append(jobs, e.stored())
		}
	}
	return jobs, nil
}

// readDue reads the due entries of each partition, until its end or until it has enough.
func (o *offline) readDue(ctx context.Context, b *backlog, enough func(count int) bool) (map[int32][]*entry, error) {
	reader := o.newReader(b)
	found := map[int32][]*entry{}
	for len(reader.Next) > 0 {
		records, err := reader.Read(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			e := b.parts[r.Partition].load(r)
			if e == nil || e.due().After(time.Now()) || enough(len(found[r.Partition])) {
				continue
			}
			e.detach()
			found[r.Partition] = append(found[r.Partition], e)
			if enough(len(found[r.Partition])) {
				reader.Drop(r.Partition)
			}
		}
	}
	return found, nil
}
