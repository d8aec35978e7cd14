package table

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// rowStatements take an array for each column of the key, or of the table. Those that lock return the time
// after their wait, which an aggregate completes before the clock is read. lockRow returns a row before that time.
type rowStatements struct{ lock, tryLock, lockRows, lockRow, get, put, remove string }

func newRowStatements(t *definition) rowStatements {
	name := pgsql.SchemaPrefix + t.name
	var matches, updates []string
	for _, c := range t.columns {
		quoted := pgsql.Quote(c.name)
		if c.inKey {
			matches = append(matches, "t."+quoted+" = k."+quoted)
		} else {
			updates = append(updates, quoted+" = excluded."+quoted)
		}
	}
	onConflict := "NOTHING"
	if len(updates) > 0 {
		onConflict = "UPDATE SET " + strings.Join(updates, ", ")
	}
	// The LIMIT forces one index lookup for each key. A join could read the whole table instead.
	lookup := func(columns, locking string) string {
		return fmt.Sprintf("SELECT found.* FROM %s k(%s), LATERAL (SELECT %s FROM %s t WHERE %s LIMIT 1%s) found",
			unnest(t.key), names(t.key, ""), columns, name, strings.Join(matches, " AND "), locking)
	}
	lockRows := lookup("1", " FOR NO KEY UPDATE")
	if t.expiry != nil {
		lockRows = lockOrInsertRows(t)
	}
	return rowStatements{
		lock:     "SELECT count(pg_advisory_xact_lock($1::text::regclass::oid::int, hash)), clock_timestamp() FROM unnest($2::int[]) hash",
		tryLock:  "SELECT pg_try_advisory_xact_lock($1::text::regclass::oid::int, $2::int), clock_timestamp()",
		lockRows: "WITH locked AS (" + lockRows + ") SELECT count(*), clock_timestamp() FROM locked",
		lockRow:  "SELECT *, clock_timestamp() FROM (" + lookup(names(t.columns, ""), " FOR NO KEY UPDATE") + ") locked",
		get:      lookup(names(t.columns, "")+clockColumn, ""),
		remove:   "DELETE FROM " + name + " WHERE ctid = ANY (ARRAY(" + lookup("ctid", "") + "))",
		put: fmt.Sprintf("INSERT INTO %s (%s) SELECT * FROM %s ON CONFLICT (%s) DO %s",
			name, names(t.columns, ""), unnest(t.columns), names(t.key, ""), onConflict),
	}
}

// lockOrInsertRows gives a key without a row one that has expired, because only a row can be locked.
// ON CONFLICT locks an existing row although its condition is false.
func lockOrInsertRows(t *definition) string {
	values := make([]string, len(t.columns))
	for i, c := range t.columns {
		values[i] = c.kind.zero()
		if c.inKey {
			values[i] = pgsql.Quote(c.name)
		}
	}
	return fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM %s k(%s) ON CONFLICT (%[5]s) DO UPDATE SET %s = excluded.%[6]s WHERE false RETURNING 1",
		pgsql.SchemaPrefix+t.name, names(t.columns, ""), strings.Join(values, ", "), unnest(t.key), names(t.key, ""), expiryColumn)
}

func names(columns []column, suffix string) string {
	quoted := slicex.Map(columns, func(c column) string { return pgsql.Quote(c.name) + suffix })
	return strings.Join(quoted, ", ")
}

func unnest(columns []column) string {
	arrays := make([]string, len(columns))
	for i, c := range columns {
		arrays[i] = fmt.Sprintf("$%d::%s[]", i+1, c.kind)
	}
	return "unnest(" + strings.Join(arrays, ", ") + ")"
}

func arrays(columns []column, rows []any) []any {
	return slicex.Map(columns, func(c column) any { return c.array(rows) })
}

// selectRange returns a query for some columns of the rows in a range.
func (i *index) selectRange(columns string, r Range) (sql string, args []any) {
	conditions := []string{"true"}
	compare := func(c column, operator string, value any) {
		args = append(args, c.argument(value))
		conditions = append(conditions, pgsql.Quote(c.name)+operator+"$"+strconv.Itoa(len(args)))
	}
	for n, value := range r.Equal {
		compare(i.columns[n], " = ", value)
	}
	if len(r.Equal) > 0 {
		// After a plain equality the planner drops the column from the order. It might then choose an index of the other
		// columns, and read all of that for a value that no row has.
		first := i.columns[0]
		conditions[1] = fmt.Sprintf("%s = ANY (ARRAY[$1::%s])", pgsql.Quote(first.name), first.kind)
	}
	operators := [...]string{" >= ", " > ", " <= ", " < "}
	for n, bound := range [...]any{r.From, r.After, r.To, r.Before} {
		if bound != nil {
			compare(i.columns[len(r.Equal)], operators[n], bound)
		}
	}
	for _, c := range i.columns {
		if c.isNullable() {
			conditions = append(conditions, pgsql.Quote(c.name)+" IS NOT NULL")
		}
	}
	if i.table.expiry != nil {
		conditions = append(conditions, "("+expiryColumn+" <= clock_timestamp()) IS NOT TRUE")
	}
	direction := ""
	if r.Descending {
		direction = " DESC"
	}
	sql = "SELECT " + columns + " FROM " + pgsql.SchemaPrefix + i.table.name +
		" WHERE " + strings.Join(conditions, " AND ") + " ORDER BY " + names(i.columns, direction)
	if r.Limit > 0 {
		args = append(args, int64(r.Limit))
		sql += " LIMIT $" + strconv.Itoa(len(args))
	}
	return sql, args
}
