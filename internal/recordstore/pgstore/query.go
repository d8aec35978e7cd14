package pgstore

import (
	"strconv"

	"github.com/goconsumer/consumer/internal/recordstore"
)

// query builds a statement that lists a range of records.
type query struct {
	recordstore.Range
	args []any
}

// argument adds a value, and returns its placeholder.
func (q *query) argument(value any) string {
	q.args = append(q.args, value)
	return "$" + strconv.Itoa(len(q.args))
}

func (q *query) order() string {
	if q.Ascending {
		return " ORDER BY seq"
	}
	return " ORDER BY seq DESC"
}

// rows selects the id, slot and number of the next records that meet a condition. more is empty, or
// starts with a comma and has further columns.
func (q *query) rows(more, condition, limit string) string {
	follows := "seq < "
	if q.Ascending {
		follows = "seq > "
	}
	return "SELECT coalesce(long_id, id) AS id, slot, seq" + more + " FROM {schema}.consumer_tracking_records WHERE NOT removed AND " +
		condition + " AND " + follows + q.argument(q.From) + q.order() + " LIMIT " + limit
}
