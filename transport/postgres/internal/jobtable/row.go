package jobtable

import (
	"cmp"
	"math"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

// Position orders a row among those of its queue and priority.
type Position struct {
	Due pgtype.Timestamptz // may be infinite
	ID  int64
}

// Front precedes every row.
var Front = Position{Due: pgtype.Timestamptz{InfinityModifier: pgtype.NegativeInfinity, Valid: true}, ID: math.MinInt64}

// Compare orders positions by due time, and then by id.
func (p Position) Compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Due.InfinityModifier, other.Due.InfinityModifier), p.Due.Time.Compare(other.Due.Time), cmp.Compare(p.ID, other.ID))
}

// RowColumns are what ReadRows scans.
const RowColumns = `id, due_at, priority, direct, finished, crashes, body`

// Row is a row of consumer_jobs.
type Row struct {
	Position
	Level    int16
	direct   bool
	finished bool
	Crashes  int32
	Body     []byte
}

// Columns returns the scan targets for RowColumns.
func (r *Row) Columns() []any {
	return []any{&r.ID, &r.Due, &r.Level, &r.direct, &r.finished, &r.Crashes, &r.Body}
}

// ReadRows returns a statement that appends the rows of a result with RowColumns to rows.
func ReadRows(rows *[]Row, sql string, args ...any) pgsql.Statement {
	var r Row
	columns := r.Columns()
	return broker.Query(func(result pgsql.Row) error {
		r.Body = nil
		err := result.Scan(columns...)
		*rows = append(*rows, r)
		return err
	}, sql, args...)
}

// RunOrder returns the order in which a process with this mode runs rows.
func RunOrder(mode core.PriorityMode) func(a, b Row) int {
	if mode == core.PriorityLevels {
		return func(a, b Row) int { return cmp.Or(cmp.Compare(b.Level, a.Level), a.Compare(b.Position)) }
	}
	return func(a, b Row) int { return a.Compare(b.Position) }
}

// Fill sets the fields of a delivery that depend only on the row.
func (r *Row) Fill(d *core.Delivery, b *core.Binding) {
	d.Body = r.Body
	d.Finished = r.finished
	d.Ref = "consumer_jobs/" + strconv.FormatInt(r.ID, 10)
	if b.Content == core.ContentEnvelopes {
		return
	}
	d.Route = b.Queue
	d.Foreign = r.direct && b.Content == core.ContentForeign
	due := r.DueTime()
	if due.Year() >= 1970 && due.Year() <= 9999 {
		d.Timestamp = due
	}
}

// MessageID identifies a job that has no jobId. The time tells rows apart whose ids are from different
// databases.
func (p Position) MessageID(queue string) string {
	return jobid.Derive(queue, []byte(strconv.FormatInt(p.ID, 10)+" "+p.DueTime().UTC().Format(time.RFC3339Nano)))
}
