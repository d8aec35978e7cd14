package schedule

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// A shard's lock covers its row and the progress of its schedules. Paused schedules are in the shard "".
// The catalog's lock comes after those. Changes of definitions take it, and publishing seldom does.
var (
	scheduleRows      = table.New[scheduleRow]("consumer_schedules")
	schedulesByNumber = scheduleRows.By("number")
	contentRows       = table.New[contentRow]("consumer_schedule_contents")
	progressRows      = table.New[progressRow]("consumer_schedule_progress")
	progressByDue     = progressRows.By("lane", "due_at")
	shardRows         = table.New[shardRow]("consumer_schedule_lanes")
	catalogRows       = table.New[catalogRow]("consumer_schedule_catalog")
)

type scheduleRow struct {
	Name    string `db:"name,key"`
	Number  int64  `db:"number"`
	Summary string `db:"summary"`
}

type contentRow struct {
	Name    string `db:"name,key"`
	Content string `db:"content"`
}

type progressRow struct {
	Name       string    `db:"name,key"`
	Revision   string    `db:"revision"`
	Shard      string    `db:"lane"`
	Position   time.Time `db:"position"`
	LastRunAt  time.Time `db:"last_run_at"`
	DueAt      time.Time `db:"due_at"`
	LeaseOwner string    `db:"lease_owner"`
	Error      string    `db:"error"`
}

// shardRow has the first due time and the clock of a shard, which its table calls a lane.
type shardRow struct {
	Shard string    `db:"lane,key"`
	DueAt time.Time `db:"due_at"`
	Clock time.Time `db:"clock"`
}

type catalogRow struct {
	ID         int       `db:"id,key"` // always 0
	Schedules  int       `db:"schedules"`
	LastNumber int64     `db:"last_number"`
	Clock      time.Time `db:"clock"`
}

// scope is what a transaction locks.
type scope struct {
	// shards includes the shards of the named schedules, as far as the caller knows them.
	shards []string
	// names are the names of schedules.
	names   []string
	catalog bool
}

// change calls rules once it has locked the shards that the schedules are in. If one has moved to
// another shard, it starts again, because taking that lock later could deadlock.
func (t tables) change(ctx context.Context, s scope, rules func(*table.Tx)) error {
	for {
		unlocked, err := state.Query(ctx, t.Store, func(tx *table.Tx) []string {
			unlocked := s.lock(tx)
			if len(unlocked) == 0 {
				rules(tx)
			}
			return unlocked
		})
		if len(unlocked) == 0 {
			return err
		}
		s.shards = slices.Concat(s.shards, unlocked)
	}
}

func (s scope) lock(tx *table.Tx) (unlocked []string) {
	shardRows.Lock(tx, s.shards...)
	if s.catalog {
		catalogRows.Lock(tx, "")
		catalogRows.Load(tx, catalogRow{})
	}
	for _, shard := range s.shards {
		shardRows.Load(tx, shardRow{Shard: shard})
	}
	for _, name := range s.names {
		progressRows.Load(tx, progressRow{Name: name})
	}
	for _, name := range s.names {
		row, found := progressRows.Get(tx, progressRow{Name: name})
		if found && !slices.Contains(s.shards, row.Shard) {
			unlocked = append(unlocked, row.Shard)
		}
	}
	return unlocked
}

// load takes no lock. It reads the progress first, so a definition is never older than the revision
// that comes with it, and a change that is based on a mixture fails with errConflict.
func (t tables) load(ctx context.Context, names ...string) (found []record, now time.Time, err error) {
	err = t.Update(ctx, func(tx *table.Tx) {
		for _, name := range names {
			progressRows.Load(tx, progressRow{Name: name})
		}
		var rows []progressRow
		for _, name := range names {
			row, exists := progressRows.Get(tx, progressRow{Name: name})
			if exists {
				rows = append(rows, row)
			}
		}
		loadDefinitions(tx, rows)
		found, now = recordsOf(tx, rows), nowOf(tx)
	})
	if err != nil {
		return nil, time.Time{}, err
	}
	return found, now, nil
}

func loadDefinitions(tx *table.Tx, rows []progressRow) {
	for _, row := range rows {
		scheduleRows.Load(tx, scheduleRow{Name: row.Name})
		contentRows.Load(tx, contentRow{Name: row.Name})
	}
}

// recordsOf leaves out the schedules that have been deleted since their progress was read.
func recordsOf(tx *table.Tx, rows []progressRow) (records []record) {
	for _, row := range rows {
		listed, hasSummary := scheduleRows.Get(tx, scheduleRow{Name: row.Name})
		content, hasContent := contentRows.Get(tx, contentRow{Name: row.Name})
		if hasSummary && hasContent {
			p := progress{revision: row.Revision, position: toMillis(row.Position), lastRun: toMillis(row.LastRunAt), failure: row.Error}
			records = append(records, decodeRecord(row.Name, listed.Summary, content.Content, p))
		}
	}
	return records
}

func (t tables) scan(ctx context.Context, after int64, limit int) (found []listing, err error) {
	rows, err := state.Query(ctx, t.Store, func(tx *table.Tx) []scheduleRow {
		return schedulesByNumber.Scan(tx, table.Range{After: after, Limit: limit})
	})
	for _, row := range rows {
		found = append(found, decodeListing(row.Name, row.Number, row.Summary))
	}
	return found, err
}

// changeDefinition returns the error of the store, or else that of the rules.
func (t tables) changeDefinition(ctx context.Context, name string, shards []string, rules func(*table.Tx) error) error {
	var refused error
	err := t.change(ctx, scope{shards: shards, names: []string{name}, catalog: true}, func(tx *table.Tx) { refused = rules(tx) })
	if err != nil {
		return err
	}
	return refused
}

func (t tables) save(ctx context.Context, r revision) error {
	return t.changeDefinition(ctx, r.name, []string{r.oldShard, r.shard}, func(tx *table.Tx) error {
		row, exists := progressRows.Get(tx, progressRow{Name: r.name})
		all, hasCatalog := catalogRows.Get(tx, catalogRow{})
		_, hasShard := shardRows.Get(tx, shardRow{Shard: r.shard})
		switch {
		case row.Revision == r.id: // the call is resent, and its revision is already stored
			return nil
		case row.Revision != r.expected:
			return errConflict
		case !exists && all.Schedules >= r.maxSchedules:
			return errTooManySchedules
		case r.shard != "" && !hasShard && shardRows.Count(tx, table.Range{}) >= r.maxShards:
			return errTooManyShards
		}
		saveDefinition(tx, r, &all)
		saveProgress(tx, r, row, &all)
		catalogRows.Put(tx, all)
		if !hasCatalog { // Hosts poll for schedules from now on.
			tx.Announce()
		}
		return nil
	})
}

func saveDefinition(tx *table.Tx, r revision, all *catalogRow) {
	listed, exists := scheduleRows.Get(tx, scheduleRow{Name: r.name})
	if !exists {
		all.Schedules++
		all.LastNumber++
		listed.Number = all.LastNumber
	}
	listed.Summary = r.summary
	scheduleRows.Put(tx, listed)
	contentRows.Put(tx, contentRow{Name: r.name, Content: r.content})
}

// saveProgress keeps a lease in the same shard, so that a change does not repeat a tick.
func saveProgress(tx *table.Tx, r revision, row progressRow, all *catalogRow) {
	oldShard := row.Shard
	if r.shard != oldShard {
		row.Shard = r.shard
		row.LeaseOwner = ""
		row.DueAt = time.Time{}
	}
	row.Revision = r.id
	row.Position = later(row.Position, fromMillis(toMillis(r.position)))
	row.Error = ""
	if r.shard != "" && row.LeaseOwner == "" {
		row.DueAt = dueTime(r.due)
		shard, exists := shardRows.Get(tx, shardRow{Shard: r.shard})
		if !exists || row.DueAt.Before(shard.DueAt) {
			shard.DueAt = row.DueAt
			shardRows.Put(tx, shard)
		}
	}
	progressRows.Put(tx, row)
	all.Clock = later(all.Clock, row.Position)
	if r.shard != oldShard {
		dropShardIfEmpty(tx, oldShard, all)
	}
}

// dueTime is never the zero time, which would leave a schedule out of its shard.
func dueTime(at time.Time) time.Time { return time.UnixMilli(toMillis(at)) }

func dropShardIfEmpty(tx *table.Tx, name string, all *catalogRow) {
	if name == "" {
		return
	}
	_, hasSchedules := progressByDue.First(tx, table.Of(name))
	if !hasSchedules {
		shard, _ := shardRows.Get(tx, shardRow{Shard: name})
		all.Clock = later(all.Clock, shard.Clock)
		shardRows.Delete(tx, shard)
	}
}

func (t tables) delete(ctx context.Context, old *record) error {
	return t.changeDefinition(ctx, old.name, []string{activeShard(old)}, func(tx *table.Tx) error {
		row, exists := progressRows.Get(tx, progressRow{Name: old.name})
		if !exists {
			return nil
		}
		if row.Revision != old.revision {
			return errConflict
		}
		progressRows.Delete(tx, row)
		scheduleRows.Delete(tx, scheduleRow{Name: row.Name})
		contentRows.Delete(tx, contentRow{Name: row.Name})
		all, _ := catalogRows.Get(tx, catalogRow{})
		dropShardIfEmpty(tx, row.Shard, &all)
		all.Schedules--
		if all.Schedules > 0 {
			catalogRows.Put(tx, all)
		} else {
			catalogRows.Delete(tx, all)
		}
		return nil
	})
}
