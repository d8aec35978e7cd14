package pgmigrate

import (
	_ "embed"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

const scriptHeader = `-- To upgrade the stores of release 0.4.0, stop its hosts first. SQL cannot convert its tracking records.
-- If there are any, run "consumer db migrate" afterwards: hosts refuse to start until that has converted them.

`

// In a script, each step is one DO block. So it is atomic and has its own settings, in a transaction or outside one.
var (
	//go:embed sql/script_prepare.sql
	prepareTemplate string
	//go:embed sql/script_migration.sql
	migrationTemplate string
)

// Script returns all migrations and the indexes of fields as SQL text, which is safe to run more than once.
// With a schema, it creates that. It leaves the session's settings as they were.
func Script(schema string, fields ...jobmatch.Field) string {
	var script strings.Builder
	script.WriteString(scriptHeader + prepareBlock(schema))
	for _, m := range inStageOrder() {
		script.WriteString("\n" + migrationBlock(schema, m))
	}
	for _, field := range fields {
		fmt.Fprintf(&script, "\n-- On a large table, add CONCURRENTLY.\n%s;\n", pgsql.InSchema(schema, pgrecord.FieldIndex{Field: field}.Create("")))
	}
	return script.String()
}

// enter does what migrator.begin does.
func enter(schema string) string {
	const lock = "PERFORM pg_advisory_xact_lock(hashtextextended('" + pgsql.VersionTable + "', 0));"
	if schema == "" {
		return lock
	}
	return lock + "\n    PERFORM set_config('search_path', " + inBlock(pgsql.Quote(schema)) + ", true);"
}

// inBlock returns a text as a constant that cannot end a block.
func inBlock(text string) string { return strings.ReplaceAll(pgsql.Literal(text), "$", `\044`) }

// prepareBlock does what prepareSchema does.
func prepareBlock(schema string) string {
	begin := enter(schema)
	if schema != "" {
		begin += fmt.Sprintf("\n    IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = %s) THEN\n        EXECUTE %s;\n    END IF;",
			inBlock(schema), inBlock("CREATE SCHEMA IF NOT EXISTS "+pgsql.Quote(schema)))
	}
	return strings.NewReplacer("{enter}", begin, "{statements}", pgsql.CreateVersionTable).Replace(prepareTemplate)
}

// migrationBlock applies a migration unless that is recorded, and waits for locks as Migrate does.
func migrationBlock(schema string, m pgsql.Migration) string {
	statements := strings.Join(statementsOf(m), ";\n\n")
	if m.Name == stepsConverted {
		statements = convertAllSteps() + "\n" + statements
	}
	inSeconds := func(d time.Duration) string { return fmt.Sprintf("%gs", d.Seconds()) }
	return "-- " + m.Name + "\n" + strings.NewReplacer(
		"{enter}", enter(schema), "{name}", m.Name, "{statements}", statements,
		"{wait}", inSeconds(lockWait), "{pause}", inSeconds(lockPause), "{patience}", inSeconds(lockPatience),
	).Replace(migrationTemplate)
}

var dollarQuote = regexp.MustCompile(`\$[a-z]*\$`)

// KeepBlocksWhole lets a script pass through a tool that ends a statement at each line whose last word ends in a
// semicolon, as goose does. Inside a block, it joins a comment to each such word.
func KeepBlocksWhole(script string) string {
	var whole strings.Builder
	open := "" // the quote of the outermost block
	for line := range strings.Lines(script) {
		for _, quote := range dollarQuote.FindAllString(line, -1) {
			switch open {
			case "":
				open = quote
			case quote:
				open = ""
			}
		}
		if open != "" {
			line = endsStatement.ReplaceAllString(line, ";--$1")
		}
		whole.WriteString(line)
	}
	return whole.String()
}

var endsStatement = regexp.MustCompile(`(?m);(?: +--(.*))?$`)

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
