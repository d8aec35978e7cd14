package schedule

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// poll reads every shard. They are few, and without an index their many updates stay cheap.
func (t tables) poll(ctx context.Context, within time.Duration) (*agenda, error) {
	return state.Query(ctx, t.Store, func(tx *table.Tx) *agenda {
		catalogRows.Load(tx, catalogRow{})
		shards := shardRows.Scan(tx, table.Range{})
		all, exists := catalogRows.Get(tx, catalogRow{})
		if !exists {
			return nil
		}
		smallsort.Stable(shards, func(a, b shardRow) int { return a.DueAt.Compare(b.DueAt) })
		a, clock, now := &agenda{}, all.Clock, nowOf(tx)
		for _, shard := range shards {
			clock = later(clock, shard.Clock)
			wait := shard.DueAt.Sub(now)
			if wait <= within {
				a.shards = append(a.shards, dueShard{name: shard.Shard, wait: wait})
			}
		}
		a.clockBack = dueTime(clock).Sub(now)
		return a
	})
}

func dueRows(tx *table.Tx, shard string, late time.Duration, limit int) []progressRow {
	return progressByDue.Scan(tx, table.Range{Equal: []any{shard}, To: nowOf(tx).Add(-late), Limit: limit})
}

func (t tables) overdue(ctx context.Context, shard string, late time.Duration, limit int) ([]string, error) {
	return state.Query(ctx, t.Store, func(tx *table.Tx) (names []string) {
		for _, row := range dueRows(tx, shard, late, limit) {
			names = append(names, row.Name)
		}
		return names
	})
}

// lease postpones the schedules, so those of a reply that is lost wait for that time.
func (t tables) lease(ctx context.Context, l lease, limit int) (leased []record, now time.Time, err error) {
	err = t.change(ctx, scope{shards: []string{l.shard}}, func(tx *table.Tx) {
		rows := dueRows(tx, l.shard, 0, limit)
		now = nowOf(tx)
		wasDue := map[string]int64{}
		for _, row := range rows {
			wasDue[row.Name] = toMillis(row.DueAt)
			row.LeaseOwner = l.owner
			row.DueAt = now.Add(l.duration)
			progressRows.Put(tx, row)
		}
		loadDefinitions(tx, rows)
		reindex(tx, l.shard)
		leased = recordsOf(tx, rows)
		for i := range leased {
			leased[i].wasDue = wasDue[leased[i].name]
		}
		if len(rows) > 0 {
			noteTime(tx, l.shard, now)
		}
	})
	if err != nil {
		return nil, time.Time{}, err
	}
	return leased, now, nil
}

func (l lease) isHeldIn(row progressRow) bool {
	return row.LeaseOwner == l.owner && row.Shard == l.shard
}

func (t tables) renew(ctx context.Context, l lease, names []string) error {
	return t.change(ctx, scope{shards: []string{l.shard}, names: names}, func(tx *table.Tx) {
		for _, name := range names {
			row, _ := progressRows.Get(tx, progressRow{Name: name})
			if l.isHeldIn(row) {
				row.DueAt = nowOf(tx).Add(l.duration)
				progressRows.Put(tx, row)
				noteTime(tx, l.shard, nowOf(tx))
			}
		}
	})
}

func (t tables) finish(ctx context.Context, l lease, outcomes []outcome) error {
	names := make([]string, len(outcomes))
	for i, o := range outcomes {
		names[i] = o.name
	}
	return t.change(ctx, scope{shards: []string{l.shard}, names: names}, func(tx *table.Tx) {
		var latest time.Time
		for _, o := range outcomes {
			row, exists := progressRows.Get(tx, progressRow{Name: o.name})
			if !exists {
				continue
			}
			row.Position = later(row.Position, fromMillis(o.position))
			row.LastRunAt = later(row.LastRunAt, fromMillis(o.lastRun))
			latest = later(latest, row.Position)
			if l.isHeldIn(row) {
				row.LeaseOwner = ""
				if row.Revision == o.revision {
					row.DueAt = dueTime(o.due)
					row.Error = o.failure
				} else {
					// The schedule has changed meanwhile, so its next tick must be computed again.
					row.DueAt = nowOf(tx)
				}
			}
			progressRows.Put(tx, row)
		}
		reindex(tx, l.shard)
		if !latest.IsZero() {
			noteTime(tx, l.shard, latest)
		}
	})
}

// reindex gives a shard the due time of its first schedule.
func reindex(tx *table.Tx, name string) {
	first, hasSchedules := progressByDue.First(tx, table.Of(name))
	shard, _ := shardRows.Get(tx, shardRow{Shard: name})
	if hasSchedules && !first.DueAt.Equal(shard.DueAt) {
		shard.DueAt = first.DueAt
		shardRows.Put(tx, shard)
	}
}

// noteTime remembers the latest time in use, which shows later that the clock has gone back. Each
// shard has its own, so that shards do not wait for each other.
func noteTime(tx *table.Tx, name string, at time.Time) {
	shard, exists := shardRows.Get(tx, shardRow{Shard: name})
	if exists {
		shard.Clock = later(shard.Clock, at)
		shardRows.Put(tx, shard)
		return
	}
	// The shard is gone, because its last schedule has left it during a publish.
	catalogRows.Lock(tx, "")
	all, exists := catalogRows.Get(tx, catalogRow{})
	if exists {
		all.Clock = later(all.Clock, at)
		catalogRows.Put(tx, all)
	}
}

func (t tables) rewind(ctx context.Context, shard string, names []string) error {
	return t.change(ctx, scope{shards: []string{shard}, names: names}, func(tx *table.Tx) {
		isDueEarlier := false
		for _, name := range names {
			row, _ := progressRows.Get(tx, progressRow{Name: name})
			stored := row
			if isAhead(tx, row.Position) {
				row.Position = nowOf(tx)
			}
			if row.Shard == shard && isAhead(tx, row.DueAt) {
				row.DueAt = nowOf(tx)
				isDueEarlier = true
			}
			if row != stored {
				progressRows.Put(tx, row)
			}
		}
		if isDueEarlier {
			reindex(tx, shard)
		}
	})
}

// endRewind leaves out a shard that is made meanwhile, which has used only the present clock.
func (t tables) endRewind(ctx context.Context) error {
	return t.Update(ctx, func(tx *table.Tx) {
		locked := scope{catalog: true}
		for _, shard := range shardRows.Scan(tx, table.Range{}) {
			locked.shards = append(locked.shards, shard.Shard)
		}
		locked.lock(tx)
		for _, name := range locked.shards {
			shard, exists := shardRows.Get(tx, shardRow{Shard: name})
			if exists {
				shard.Clock = time.Time{}
				shardRows.Put(tx, shard)
			}
		}
		all, exists := catalogRows.Get(tx, catalogRow{})
		if exists {
			all.Clock = nowOf(tx)
			catalogRows.Put(tx, all)
		}
	})
}
