package pgsql

import (
	"fmt"
	"strings"
)

// SettingsCondition marks the place in a Carrier at which it applies the settings. It stands for a condition that is
// always true. Put it first in a WHERE clause that the server evaluates before it locks or changes any row.
const SettingsCondition = "{settings}"

// Carrier is a frequent statement that can apply the settings of its transaction itself, which saves a statement.
// It does so as the first of a transaction of one round trip, on a tuned session.
//
// The server starts a statement's timer and locks its tables before it evaluates anything. So a carrier waits for a locked
// table as a Read does: until its connection is closed. Its waits for rows are limited as usual.
type Carrier struct {
	// SQL is the text without the settings.
	SQL      string
	carrying string
}

// NewCarrier takes a statement that has SettingsCondition, and its number of arguments.
func NewCarrier(sql string, arguments int) Carrier {
	settings := "(SELECT ROW(" + limitsFrom(arguments+1) + ")::text IS NOT NULL)"
	return Carrier{
		SQL:      strings.Replace(sql, SettingsCondition, "true", 1),
		carrying: strings.Replace(sql, SettingsCondition, settings, 1),
	}
}

// Exec returns the statement with its arguments.
func (c Carrier) Exec(args ...any) Statement {
	return Statement{SQL: c.SQL, Args: args, carrying: c.carrying}
}

// limitsFrom returns limits with parameters that start at the number first.
func limitsFrom(first int) string {
	return fmt.Sprintf(limits, first, first+1, first+2, first+3, first+4)
}
