package pgstore

import (
	"cmp"
	_ "embed"
	"slices"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
)

// accepted is false for the entries of a write that have met a conflict. Its statements are sent
// together, so the first two tell the others through a setting.
const accepted = "entry <> ALL ((SELECT string_to_array(current_setting('consumer.conflicts'), ','))::int[])"

var (
	//go:embed sql/insert.sql
	insertSQL string
	//go:embed sql/update.sql
	updateSQL string
	//go:embed sql/upsert_others.sql
	upsertOthersSQL string

	insertFirsts = pgrecord.NewWrite(insertSQL, 1)
	updateFirsts = pgrecord.NewWrite(updateSQL, 3)
	upsertOthers = pgrecord.NewWrite(withAccepted(upsertOthersSQL), 1)
)

func withAccepted(sql string) string { return strings.ReplaceAll(sql, "{accepted}", accepted) }

const (
	// The LIMIT forces one index lookup for each key. A join could read the whole table instead.
	atKeys = " WHERE ctid = ANY (ARRAY(SELECT found.ctid FROM " + acceptedKeys +
		", LATERAL (SELECT ctid FROM {schema}.consumer_tracking_records WHERE id = k.id AND slot = k.slot LIMIT 1) found))"

	renumberRows = "UPDATE {schema}.consumer_tracking_records SET seq = DEFAULT" + atKeys
	deleteRows   = "DELETE FROM {schema}.consumer_tracking_records" + atKeys
)

// write is one transaction. It numbers its entries from 1.
type write struct {
	changes []recordstore.Change

	inserted, updated, others rowGroup
	// renumbered has one element for each new record that is not inserted as the first row of its id.
	renumbered []rowKeys
	// deleted rows are first marked as removed, so that the trigger does not count them a second time.
	deleted rowKeys

	summary changeRow
	logs    logChanges
	stale   staleChanges

	// conflicts has the numbers of entries, separated by commas.
	conflicts string
}

// rowGroup has the arguments of one statement.
type rowGroup struct {
	entries  []int32
	rows     []pgrecord.Row
	ctids    []string
	versions []uint32
}

func (g *rowGroup) add(entry int32, row *pgrecord.Row) {
	g.entries = append(g.entries, entry)
	g.rows = append(g.rows, *row)
}

// statementsFor returns one transaction for some changes. After its commit, conflicts returns the ids that it has left out.
func statementsFor(changes []recordstore.Change, versions []version) (statements []pgsql.Statement, conflicts func() []string) {
	if len(changes) == 1 && changes[0].IsFirstPublish {
		return insertOne(&changes[0])
	}
	w := newWrite(changes, versions)
	return w.statements(), w.conflictingIDs
}

// newWrite takes the versions by Change.Position.
func newWrite(changes []recordstore.Change, versions []version) *write {
	w := &write{changes: changes}
	var known []int
	var rows []pgrecord.Row
	for i := range changes {
		if versions[changes[i].Position].exists() {
			known = append(known, i)
		}
	}
	// All writers lock known rows in one order. New ones keep that of the batch, which gives their numbers.
	slices.SortFunc(known, func(a, b int) int { return cmp.Compare(changes[a].ID, changes[b].ID) })
	w.updated.rows = make([]pgrecord.Row, 0, len(known))
	w.inserted.rows = make([]pgrecord.Row, 0, len(changes)-len(known))
	order := known
	for i := range changes {
		w.summary.add(&changes[i])
		if !versions[changes[i].Position].exists() {
			order = append(order, i)
		}
	}
	for _, i := range order {
		rows = appendRows(rows[:0], &changes[i])
		w.add(int32(i+1), rows, versions[changes[i].Position])
	}
	return w
}

// appendRows adds the rows of an entry. Those that are to be deleted have no state.
func appendRows(rows []pgrecord.Row, change *recordstore.Change) []pgrecord.Row {
	entry := pgrecord.Entry{ID: change.ID, Marker: change.Marker, RecheckAt: change.Due}
	rows = entry.AppendRows(rows, change.Entry)
	for i := range change.Rows {
		changed := &change.Rows[i]
		slot := slotOf(changed.Key)
		at := slices.IndexFunc(rows, func(row pgrecord.Row) bool { return row.Slot == slot })
		if at < 0 {
			rows = append(rows, entry.Placeholder(slot))
		} else if !isGone(changed) {
			rows[at].SetJob(changed.Envelope)
		}
	}
	return rows
}

func (w *write) add(entry int32, rows []pgrecord.Row, read version) {
	change := &w.changes[entry-1]
	for i := range rows {
		row := &rows[i]
		isInserted := i == 0 && !read.exists()
		switch {
		case isInserted:
			w.inserted.add(entry, row)
		case i == 0:
			w.updated.add(entry, row)
			w.updated.ctids = append(w.updated.ctids, read.ctid)
			w.updated.versions = append(w.updated.versions, read.xmin)
		default:
			w.others.add(entry, row)
		}
		if row.State == "" && (i > 0 || change.Entry == nil) {
			w.deleted.add(entry, row.ID, row.Slot)
		}
		if row.State != "" && row.Seq == 0 && !isInserted {
			var key rowKeys
			key.add(entry, row.ID, row.Slot)
			w.renumbered = append(w.renumbered, key)
		}
	}
	for i := range change.Rows {
		w.logs.add(entry, rows[0].ID, &change.Rows[i])
	}
	w.stale.add(entry, change)
}

func (w *write) statements() (statements []pgsql.Statement) {
	if len(w.updated.rows) > 0 {
		update := updateFirsts.Of(w.updated.rows, w.updated.entries, w.updated.ctids, w.updated.versions)
		update.DeadRows = len(w.updated.rows)
		statements = append(statements, update.Into(&w.conflicts))
	}
	if len(w.inserted.rows) > 0 {
		statements = append(statements, insertFirsts.Of(w.inserted.rows, w.inserted.entries).Into(&w.conflicts))
	}
	if len(w.others.rows) > 0 {
		statements = append(statements, upsertOthers.Of(w.others.rows, w.others.entries))
	}
	for _, key := range w.renumbered {
		statements = append(statements, key.statement(renumberRows))
	}
	if !w.deleted.isEmpty() {
		statements = append(statements, w.deleted.statement(deleteRows))
	}
	return slices.Concat(statements, w.logs.statements(), w.stale.statements(), []pgsql.Statement{w.summary.statement()})
}

// conflictingIDs returns those whose changes a committed write has left out, in the order of the batch.
func (w *write) conflictingIDs() (ids []string) {
	if w.conflicts == "" {
		return nil
	}
	hasConflict := make([]bool, len(w.changes)+1)
	for number := range strings.SplitSeq(w.conflicts, ",") {
		entry, _ := strconv.Atoi(number) // The statements have written it.
		hasConflict[entry] = true
	}
	for i := range w.changes {
		if hasConflict[i+1] {
			ids = append(ids, w.changes[i].ID)
		}
	}
	return ids
}

// isGone reports whether a record loses its envelope and log.
func isGone(record *recordstore.Row) bool { return record.Removed || record.Deleted }
