package pgmigrate

import (
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

const scriptHeader = `-- To upgrade the stores of release 0.4.0, stop its hosts first. SQL cannot convert its tracking records.
-- If there are any, run "consumer db migrate" afterwards: hosts refuse to start until that has converted them.

`

// A repeat of queuesCreated would change nothing, but it would lock the table of jobs.
const (
	queuesCreated = "001_queues"
	unlessApplied = "DO $migration$\nBEGIN\nIF EXISTS (SELECT FROM %s WHERE name = '%s') THEN\n    RETURN;\nEND IF;\n\n%sEND\n$migration$;\n"
)

// Script returns all migrations and the indexes of fields as SQL text, which is safe to run more than once.
// With a schema, it creates that and sets the session's search_path.
func Script(schema string, fields ...jobmatch.Field) string {
	var script strings.Builder
	script.WriteString(scriptHeader)
	if schema != "" {
		fmt.Fprintf(&script, "CREATE SCHEMA IF NOT EXISTS %s;\n\nSET search_path = %[1]s;\n\n", pgsql.Quote(schema))
	}
	script.WriteString(pgsql.CreateVersionTable + ";\n")
	for _, m := range inStageOrder() {
		if m.Name == stepsConverted {
			script.WriteString("\n" + convertAllSteps())
		}
		text := strings.Join(statementsOf(m), ";\n\n") + ";\n"
		if m.Name == queuesCreated {
			text = fmt.Sprintf(unlessApplied, pgsql.VersionTable, m.Name, text)
		}
		fmt.Fprintf(&script, "\n-- %s\n%s", m.Name, text)
	}
	for _, field := range fields {
		fmt.Fprintf(&script, "\n-- On a large table, add CONCURRENTLY.\n%s;\n", pgsql.InSchema("", pgrecord.FieldIndex{Field: field}.Create("")))
	}
	return script.String()
}

// retired are the migrations of release 0.4.0 that later ones have replaced. They count as applied. That release
// would otherwise create its tables again, and run jobs without their cancellations and keys.
var retired = map[string]string{stepsConverted: "005_state_workflows", recordsConverted: "006_tracking"}

// statementsOf ends with the statement that records the migration.
func statementsOf(m pgsql.Migration) []string {
	names := "'" + m.Name + "'"
	if retired[m.Name] != "" {
		names += ", '" + retired[m.Name] + "'"
	}
	condition := "true"
	if m.Name == recordsConverted {
		condition = "to_regclass('" + oldRecords + "') IS NULL"
	}
	record := fmt.Sprintf("INSERT INTO %s (name) SELECT unnest(ARRAY[%s]) WHERE %s ON CONFLICT DO NOTHING", pgsql.VersionTable, names, condition)
	return append(m.Statements(), record)
}
