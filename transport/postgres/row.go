package postgres

import (
	"cmp"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// position orders a row among those of its queue and priority.
type position struct {
	due pgtype.Timestamptz // may be infinite
	id  int64
}

// front precedes every row.
var front = position{due: pgtype.Timestamptz{InfinityModifier: pgtype.NegativeInfinity, Valid: true}, id: math.MinInt64}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.due.InfinityModifier, other.due.InfinityModifier), p.due.Time.Compare(other.due.Time), cmp.Compare(p.id, other.id))
}

// rowColumns are what readRows scans.
const rowColumns = `id, due_at, priority, direct, finished, crashes, body`

// jobRow is a row of consumer_jobs.
type jobRow struct {
	position
	level    int16
	direct   bool
	finished bool
	crashes  int32
	body     []byte
}

func (r *jobRow) columns() []any {
	return []any{&r.id, &r.due, &r.level, &r.direct, &r.finished, &r.crashes, &r.body}
}

// readRows returns a statement that appends the rows of a result with rowColumns to rows.
func readRows(rows *[]jobRow, sql string, args ...any) pgsql.Statement {
	var r jobRow
	columns := r.columns()
	return query(func(result pgsql.Row) error {
		r.body = nil
		err := result.Scan(columns...)
		*rows = append(*rows, r)
		return err
	}, sql, args...)
}

// runOrder returns the order in which a process with this mode runs rows.
func runOrder(mode core.PriorityMode) func(a, b jobRow) int {
	if mode == core.PriorityLevels {
		return func(a, b jobRow) int { return cmp.Or(cmp.Compare(b.level, a.level), a.compare(b.position)) }
	}
	return func(a, b jobRow) int { return a.compare(b.position) }
}

// fill sets the fields of a delivery that depend only on the row.
func (r *jobRow) fill(d *core.Delivery, b *core.Binding) {
	d.Body = r.body
	d.Finished = r.finished
	d.Ref = "consumer_jobs/" + strconv.FormatInt(r.id, 10)
	if b.Content == core.ContentEnvelopes {
		return
	}
	d.Route = b.Queue
	d.Foreign = r.direct && b.Content == core.ContentForeign
	due := r.dueTime()
	if due.Year() >= 1970 && due.Year() <= 9999 {
		d.Timestamp = due
	}
}

// messageID identifies a job that has no jobId. The time tells rows apart whose ids are from different
// databases.
func (p position) messageID(queue string) string {
	return core.DeriveID(queue, []byte(strconv.FormatInt(p.id, 10)+" "+p.dueTime().UTC().Format(time.RFC3339Nano)))
}

// claimedRow is the Native of a delivery.
type claimedRow struct {
	// position includes the row's id.
	position
	driver *Driver
	lease  *lease // its id is the row's owner
	claim  int64
	level  int16
	// loseClaim closes Delivery.Lost, which the rows of a claim share.
	loseClaim func()
	marked    atomic.Bool // FinishIn has succeeded, in a transaction that may not have committed
	// progress is the argument of KeepProgress, or nil.
	progress atomic.Pointer[func() []byte]

	// These are set in a keyed queue, and ofKey only for an ordering key.
	key            keyID
	ofClaim, ofKey *unsettledRows

	// The engine has a delivery in only one Settle or Isolate at a time, which owns these fields.
	inDoubt bool // a settlement has failed in a way that leaves open whether it was applied
	locked  bool // another transaction had locked the row
}

var _ core.Identifier = (*claimedRow)(nil)

// JobID implements core.Identifier.
func (r *claimedRow) JobID() string { return r.messageID(r.lease.queue) }

func (r *claimedRow) isOrdered() bool { return r.ofKey != nil }

func rowOf(d *core.Delivery) *claimedRow { return d.Native.(*claimedRow) }

// keysOf returns the arguments $1 and $2 of isClaimed.
func keysOf(rows []*claimedRow) (ids, claims []int64) {
	ids = make([]int64, len(rows))
	claims = make([]int64, len(rows))
	for i, r := range rows {
		ids[i] = r.id
		claims[i] = r.claim
	}
	return ids, claims
}

// isClaimed selects the rows with the ids $1 that are still held under the claims $2. IS TRUE keeps the
// planner from making a join of it, for which it might read the whole table.
const isClaimed = `id = ANY ($1) AND owner <> 0 AND ((id, claim) IN (SELECT * FROM unnest($1::bigint[], $2::bigint[]))) IS TRUE`
