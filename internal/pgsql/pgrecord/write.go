package pgrecord

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// Table is the name of the table of records.
const Table = "consumer_tracking_records"

// column is one of Table, as an argument of a statement that writes many rows.
type column struct {
	name string
	kind
	// values returns nil if no row has one. That is so for most columns, and saves both sides their encoding.
	values func([]Row) any
}

// kind says how an array becomes a column.
type kind struct {
	element string
	// expression turns the element %s, which may be NULL, into the column's value.
	expression string
}

var (
	asText    = kind{"text", "coalesce(%s, '')"}
	asInt     = kind{"int", "coalesce(%s, 0)"}
	asBigint  = kind{"bigint", "coalesce(%s, 0)"}
	asBool    = kind{"boolean", "coalesce(%s, false)"}
	asBytes   = kind{"bytea", "%s"}
	textOrNil = kind{"text", "nullif(%s, '')"}
	jsonOrNil = kind{"text", "nullif(%s, '')::json"}
	timeOrNil = kind{"timestamptz", "nullif(%s, 'epoch')"}
)

var columns = []column{
	columnOf("id", asText, func(r *Row) string { return r.ID }),
	columnOf("slot", asInt, func(r *Row) int32 { return r.Slot }),
	columnOf("seq", asBigint, func(r *Row) int64 { return r.Seq }),
	columnOf("long_id", textOrNil, func(r *Row) string { return r.LongID }),
	columnOf("process", asText, func(r *Row) string { return r.Process }),
	columnOf("type", asText, func(r *Row) string { return r.Type }),
	columnOf("state", asText, func(r *Row) string { return r.State }),
	columnOf("priority", asInt, func(r *Row) int32 { return r.Priority }),
	columnOf("attempt", asBigint, func(r *Row) int64 { return r.Attempt }),
	columnOf("max_attempts", asBigint, func(r *Row) int64 { return r.MaxAttempts }),
	columnOf("attempts", jsonOrNil, func(r *Row) string { return r.Attempts }),
	columnOf("error", textOrNil, func(r *Row) string { return r.Error }),
	columnOf("reason", textOrNil, func(r *Row) string { return r.Reason }),
	columnOf("job", jsonOrNil, func(r *Row) string { return r.Job }),
	columnOf("exact_job", asBytes, func(r *Row) []byte { return r.ExactJob }),
	columnOf("result", jsonOrNil, func(r *Row) string { return r.Result }),
	columnOf("exact_result", asBytes, func(r *Row) []byte { return r.ExactResult }),
	columnOf("progress_percent", asInt, func(r *Row) int32 { return r.ProgressPercent }),
	columnOf("progress_done", asBigint, func(r *Row) int64 { return r.ProgressDone }),
	columnOf("progress_total", asBigint, func(r *Row) int64 { return r.ProgressTotal }),
	columnOf("progress_data", jsonOrNil, func(r *Row) string { return r.ProgressData }),
	columnOf("created_at", timeOrNil, func(r *Row) time.Time { return r.CreatedAt }),
	columnOf("updated_at", timeOrNil, func(r *Row) time.Time { return r.UpdatedAt }),
	columnOf("run_at", timeOrNil, func(r *Row) time.Time { return r.RunAt }),
	columnOf("started_at", timeOrNil, func(r *Row) time.Time { return r.StartedAt }),
	columnOf("failed_at", timeOrNil, func(r *Row) time.Time { return r.FailedAt }),
	columnOf("finished_at", timeOrNil, func(r *Row) time.Time { return r.FinishedAt }),
	columnOf("cancelled", asBool, func(r *Row) bool { return r.Cancelled }),
	columnOf("removed", asBool, func(r *Row) bool { return r.Removed }),
	columnOf("has_payload", asBool, func(r *Row) bool { return r.HasPayload }),
	columnOf("has_meta", asBool, func(r *Row) bool { return r.HasMeta }),
	columnOf("has_logs", asBool, func(r *Row) bool { return r.HasLogs }),
	columnOf("revision", asBigint, func(r *Row) int64 { return r.Revision }),
	columnOf("step", asBigint, func(r *Row) int64 { return r.Step }),
	columnOf("step_at", timeOrNil, func(r *Row) time.Time { return r.StepAt }),
	columnOf("due_at", timeOrNil, func(r *Row) time.Time { return r.DueAt }),
	columnOf("control", jsonOrNil, func(r *Row) string { return r.Control }),
	columnOf("shared", asBool, func(r *Row) bool { return r.Shared }),
	columnOf("marker", asBytes, func(r *Row) []byte { return r.Marker }),
	// sweep_at holds the time at which a host next looks at the rows of the id.
	columnOf("sweep_at", timeOrNil, func(r *Row) time.Time { return r.RecheckAt }),
}

func columnOf[T any](name string, k kind, value func(*Row) T) column {
	return column{name: name, kind: k, values: func(rows []Row) any {
		first := 0
		for first < len(rows) && isUnset(value(&rows[first])) {
			first++
		}
		if first == len(rows) {
			return []T(nil)
		}
		values := make([]T, len(rows))
		for i := range rows {
			values[i] = value(&rows[i])
		}
		return values
	}}
}

func isUnset(value any) bool {
	switch v := value.(type) {
	case []byte:
		return v == nil
	case time.Time:
		return v.Equal(epoch)
	case string:
		return v == ""
	}
	return value == false || value == int32(0) || value == int64(0)
}

// Write is a statement that writes rows.
type Write struct {
	statement func(args ...any) pgsql.Statement
}

// NewWrite completes a statement that has a number of arguments of its own. It replaces:
//
//	{arrays}       the select list that yields the arguments of the rows
//	{values}       the select list that turns those into the columns of the same names
//	{columns}      the names of the columns other than seq
//	{assignments}  COLUMN = new.COLUMN for those that a change of the record sets, without the job
//
// A statement with pgsql.SettingsCondition becomes a pgsql.Carrier.
func NewWrite(sql string, ownArguments int) Write {
	var arrays, values, names, assignments []string
	for i, c := range columns {
		arrays = append(arrays, fmt.Sprintf("unnest($%d::%s[]) AS %s", ownArguments+i+1, c.element, c.name))
		values = append(values, fmt.Sprintf(c.expression, c.name)+" AS "+c.name)
		if c.name != "seq" {
			names = append(names, c.name)
		}
		if !slices.Contains([]string{"id", "slot", "seq", "long_id", "job", "exact_job"}, c.name) {
			assignments = append(assignments, c.name+" = new."+c.name)
		}
	}
	sql = strings.NewReplacer(
		"{arrays}", strings.Join(arrays, ", "),
		"{values}", strings.Join(values, ", "),
		"{columns}", strings.Join(names, ", "),
		"{assignments}", strings.Join(assignments, ", "),
	).Replace(sql)
	if strings.Contains(sql, pgsql.SettingsCondition) {
		return Write{statement: pgsql.NewCarrier(sql, ownArguments+len(columns)).Exec}
	}
	return Write{statement: func(args ...any) pgsql.Statement { return pgsql.Exec(sql, args...) }}
}

// Of returns the statement for some rows.
func (w Write) Of(rows []Row, ownArguments ...any) pgsql.Statement {
	args := slices.Grow(ownArguments, len(columns))
	for _, c := range columns {
		args = append(args, c.values(rows))
	}
	return w.statement(args...)
}
