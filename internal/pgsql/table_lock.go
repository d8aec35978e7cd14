package pgsql

import (
	_ "embed"
	"strings"
)

//go:embed sql/table_lock.sql
var selectTableLock string

// SelectTableLock returns a query without arguments. It has one row of text if a lock stops the writes to a table
// of a schema, which may be "".
func SelectTableLock(schema string) string {
	return strings.ReplaceAll(selectTableLock, "{name}", Literal(schema))
}
