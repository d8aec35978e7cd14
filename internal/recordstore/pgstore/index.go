package pgstore

import (
	"context"
	_ "embed"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
)

// A writer does not update the counts. It adds a row to consumer_tracking_changes, which Store.collect later moves into
// consumer_tracking_counts. So a current count is the stored count plus the changes that are not collected yet.
// selectCounts and selectWorkTime take uncollectedXID as $1 to find those changes.

//go:embed sql/counts.sql
var selectCounts string

var (
	currentCounts = "(" + selectCounts + ") counts"
	// selectedCounts takes filterArguments. Its $1 is inside selectCounts.
	selectedCounts = currentCounts + " WHERE $2::text IN ('', process) AND $3::text IN ('', type) AND state = ANY ($4::text[])"
)

// uncollectedXID returns a transaction id below which all changes are collected. It lets a query skip their dead rows.
func (s *Store) uncollectedXID() string { return s.log.get().xidText() }

func (s *Store) filterArguments(f recordstore.Filter) []any {
	return []any{s.uncollectedXID(), pgrecord.Name(f.Process), pgrecord.Name(f.Type), f.States}
}

// Counts implements recordstore.Backend.
func (s *Store) Counts(ctx context.Context, f recordstore.Filter) (map[string]int64, error) {
	counts := map[string]int64{}
	var state string
	var jobs int64
	query := pgsql.Exec("SELECT state, sum(jobs)::bigint FROM "+selectedCounts+" GROUP BY state", s.filterArguments(f)...)
	err := pgsql.Read(ctx, s.db, eachRow(query, []any{&state, &jobs}, func() { counts[state] = jobs }))
	return counts, err
}

// Processes implements recordstore.Backend.
func (s *Store) Processes(ctx context.Context) ([]string, error) { return s.distinct(ctx, "process") }

// Types implements recordstore.Backend.
func (s *Store) Types(ctx context.Context) ([]string, error) { return s.distinct(ctx, "type") }

func (s *Store) distinct(ctx context.Context, column string) ([]string, error) {
	names := []string{}
	err := pgsql.Read(ctx, s.db, pgsql.Column(&names, "SELECT DISTINCT "+column+" FROM "+currentCounts, s.uncollectedXID()))
	return fromTexts(names), err
}

const selectWorkTime = `SELECT coalesce((SELECT total_worked_micros FROM ` + lastEvents + `), 0)
	+ coalesce((SELECT sum(worked_micros) FROM {schema}.consumer_tracking_changes WHERE xid >= $1::text::xid8), 0)::bigint`

// WorkTime implements recordstore.Backend.
func (s *Store) WorkTime(ctx context.Context) (time.Duration, error) {
	var micros int64
	err := pgsql.Read(ctx, s.db, pgsql.Exec(selectWorkTime, s.uncollectedXID()).Into(&micros))
	return time.Duration(micros) * time.Microsecond, err
}

// Scan implements recordstore.Backend.
func (s *Store) Scan(ctx context.Context, r recordstore.Range) (found []recordstore.Listed, err error) {
	q := &query{Range: r}
	lists, condition := s.listsOf(q)
	offset := q.argument(int64(min(r.Offset, recordstore.MaxSeq))) + "::bigint"
	limit := q.argument(int64(r.Limit)) + "::bigint"
	sql := "SELECT listed.* FROM " + lists + ", LATERAL (" + q.rows("", condition, offset+" + "+limit) + ") listed" +
		q.order() + " OFFSET " + offset + " LIMIT " + limit
	var id string
	var slot int32
	var seq int64
	err = pgsql.Read(ctx, s.db, eachRow(pgsql.Exec(sql, q.args...), []any{&id, &slot, &seq}, func() {
		found = append(found, recordstore.Listed{Key: keyOf(id, slot), Seq: seq})
	}))
	return found, err
}

// listsOf returns a FROM item named list, and the condition for the records of one of its rows. Each of
// those is one range of an index. The caller merges them. The query must have no arguments yet.
func (s *Store) listsOf(q *query) (lists, condition string) {
	if q.Process == "" && q.Type == "" && len(q.States) > 1 {
		// "(SELECT)" is one row without columns, so there is a single range. seq > 0 repeats the condition of the
		// partial index consumer_tracking_records_seq, which lets the planner use that index.
		return "(SELECT) list", "seq > 0 AND state = ANY (" + q.argument(q.States) + "::text[])"
	}
	q.args = s.filterArguments(q.Filter)
	condition = "process = list.process AND state = list.state"
	if q.Type != "" {
		condition += " AND type = $3"
	}
	return "(SELECT DISTINCT process, state FROM " + selectedCounts + ") list", condition
}
