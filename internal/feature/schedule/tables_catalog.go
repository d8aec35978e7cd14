package schedule

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// A lane's lock covers its row and the progress of its schedules. Paused schedules are in the lane "".
// The catalog's lock comes after those. Changes of definitions take it, and publishing seldom does.
var (
	scheduleRows      = table.New[scheduleRow]("consumer_schedules")
	schedulesByNumber = scheduleRows.By("number")
	contentRows       = table.New[contentRow]("consumer_schedule_contents")
	progressRows      = table.New[progressRow]("consumer_schedule_progress")
	progressByDue     = progressRows.By("lane", "due_at")
	laneRows          = table.New[laneRow]("consumer_schedule_lanes")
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
	Lane       string    `db:"lane"`
	Position   time.Time `db:"position"`
	LastRunAt  time.Time `db:"last_run_at"`
	DueAt      time.Time `db:"due_at"`
	LeaseOwner string    `db:"lease_owner"`
	Error      string    `db:"error"`
}

type laneRow struct {
	Lane  string    `db:"lane,key"`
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
	// lanes includes the lanes of the named schedules, as far as the caller knows them.
	lanes []string
	// names are the names of schedules.
	names   []string
	catalog bool
}

// change calls rules once it has locked the lanes that the schedules are in. If one has moved to
// another lane, it starts again, because taking that lock later could deadlock.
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
		s.lanes = slices.Concat(s.lanes, unlocked)
	}
}

func (s scope) lock(tx *table.Tx) (unlocked []string) {
	laneRows.Lock(tx, s.lanes...)
	if s.catalog {
		catalogRows.Lock(tx, "")
		catalogRows.Load(tx, catalogRow{})
	}
	for _, lane := range s.lanes {
		laneRows.Load(tx, laneRow{Lane: lane})
	}
	for _, name := range s.names {
		progressRows.Load(tx, progressRow{Name: name})
	}
	for _, name := range s.names {
		row, found := progressRows.Get(tx, progressRow{Name: name})
		if found && !slices.Contains(s.lanes, row.Lane) {
			unlocked = append(unlocked, row.Lane)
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
func (t tables) changeDefinition(ctx context.Context, name string, lanes []string, rules func(*table.Tx) error) error {
	var refused error
	err := t.change(ctx, scope{lanes: lanes, names: []string{name}, catalog: true}, func(tx *table.Tx) { refused = rules(tx) })
	if err != nil {
		return err
	}
	return refused
}

func (t tables) save(ctx context.Context, r revision) error {
	return t.changeDefinition(ctx, r.name, []string{r.oldLane, r.lane}, func(tx *table.Tx) error {
		row, exists := progressRows.Get(tx, progressRow{Name: r.name})
		all, _ := catalogRows.Get(tx, catalogRow{})
		_, hasLane := laneRows.Get(tx, laneRow{Lane: r.lane})
		switch {
		case row.Revision == r.id: // the call is resent, and its revision is already stored
			return nil
		case row.Revision != r.expected:
			return errConflict
		case !exists && all.Schedules >= r.maxSchedules:
			return errTooManySchedules
		case r.lane != "" && !hasLane && laneRows.Count(tx, table.Range{}) >= r.maxLanes:
			return errTooManyLanes
		}
		saveDefinition(tx, r, &all)
		saveProgress(tx, r, row, &all)
		catalogRows.Put(tx, all)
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

// saveProgress keeps a lease in the same lane, so that a change does not repeat a tick.
func saveProgress(tx *table.Tx, r revision, row progressRow, all *catalogRow) {
	oldLane := row.Lane
	if r.lane != oldLane {
		row.Lane = r.lane
		row.LeaseOwner = ""
		row.DueAt = time.Time{}
	}
	row.Revision = r.id
	row.Position = later(row.Position, fromMillis(toMillis(r.position)))
	row.Error = ""
	if r.lane != "" && row.LeaseOwner == "" {
		row.DueAt = dueTime(r.due)
		lane, exists := laneRows.Get(tx, laneRow{Lane: r.lane})
		if !exists || row.DueAt.Before(lane.DueAt) {
			lane.DueAt = row.DueAt
			laneRows.Put(tx, lane)
		}
	}
	progressRows.Put(tx, row)
	all.Clock = later(all.Clock, row.Position)
	if r.lane != oldLane {
		dropLaneIfEmpty(tx, oldLane, all)
	}
}

// dueTime is never the zero time, which would leave a schedule out of its lane.
func dueTime(at time.Time) time.Time { return time.UnixMilli(toMillis(at)) }

func dropLaneIfEmpty(tx *table.Tx, name string, all *catalogRow) {
	if name == "" {
		return
	}
	_, hasSchedules := progressByDue.First(tx, table.Of(name))
	if !hasSchedules {
		lane, _ := laneRows.Get(tx, laneRow{Lane: name})
		all.Clock = later(all.Clock, lane.Clock)
		laneRows.Delete(tx, lane)
	}
}

func (t tables) delete(ctx context.Context, old *record) error {
	return t.changeDefinition(ctx, old.name, []string{activeLane(old)}, func(tx *table.Tx) error {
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
		dropLaneIfEmpty(tx, row.Lane, &all)
		all.Schedules--
		if all.Schedules > 0 {
			catalogRows.Put(tx, all)
		} else {
			catalogRows.Delete(tx, all)
		}
		return nil
	})
}
