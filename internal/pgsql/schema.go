package pgsql

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A migration is named NNN_PART.sql or NNN_PART_TOPIC.sql. A blank line follows each statement, and every
// statement must be safe to repeat. Never change what a released migration does to its tables.
// PART decides when it is applied, and what it may lock and change: see pgmigrate/stage.go.
//
//go:embed migrations
var files embed.FS

// Part is a group of tables that a program uses as a whole or not at all.
type Part string

// The parts of the schema.
const (
	Queues   Part = "queues"
	Keys     Part = "keys"
	State    Part = "state"
	Tracking Part = "tracking"
	// Views are for people and libraries, so a host starts without them.
	Views Part = "views"
)

// VersionTable lists the applied migrations. The outbox has its own, so that it needs none of these tables.
const VersionTable = "consumer_transport_migrations"

// CreateVersionTable precedes all migrations.
const CreateVersionTable = `-- The migrations of the queues and stores that are applied.
CREATE TABLE IF NOT EXISTS ` + VersionTable + ` (
    name       text PRIMARY KEY,                  -- Its number, part and topic.
    applied_at timestamptz NOT NULL DEFAULT now() -- The start of its transaction.
)`

// Migration is one step of the schema.
type Migration struct {
	Name string
	// part is empty for a migration that no host needs.
	part Part
	text string
}

// Migrations returns all of them in their order. Do not change the result.
var Migrations = sync.OnceValue(func() []Migration {
	paths, _ := fs.Glob(files, "migrations/*.sql") // the pattern is valid
	all := make([]Migration, len(paths))
	for i, file := range paths {
		text, _ := files.ReadFile(file) // Glob found it
		name := strings.TrimSuffix(path.Base(file), ".sql")
		all[i] = Migration{Name: name, part: Part(strings.Split(name, "_")[1]), text: string(text)}
	}
	return append(all, commentsOf(all))
})

// Part returns the part whose tables it changes, or "" if no host needs it.
func (m Migration) Part() Part { return m.part }

// Statements returns those of the migration's file.
func (m Migration) Statements() []string {
	return strings.Split(strings.TrimSuffix(m.text, ";\n"), ";\n\n")
}

// selectClosedSchemas finds the schemas with the table $1 that the search path names, and that the server skips
// because this user lacks USAGE. Each row completes a GRANT.
const selectClosedSchemas = `SELECT format('%I TO %I', schemaname, current_user) FROM pg_tables
	WHERE tablename = $1 AND NOT has_schema_privilege(schemaname, 'USAGE') AND schemaname::text IN (
		SELECT replace(btrim(entry, ' "'), '$user', current_user::text) FROM unnest(string_to_array(current_setting('search_path'), ',')) entry)`

// MissingMigrations returns those that are not applied.
func MissingMigrations(ctx context.Context, tx *Tx) ([]Migration, error) {
	var exists, secured bool
	var applied, closed []string
	const inspect = "SELECT count(*) > 0, coalesce(bool_or(row_security_active(c.oid)), false) " + fromTable
	err := tx.Read(ctx, Exec(inspect, VersionTable, tx.db.Schema()).Into(&exists, &secured))
	if err == nil && !exists && tx.db.Schema() == "" {
		err = tx.Read(ctx, Column(&closed, selectClosedSchemas, VersionTable))
	}
	if err == nil && secured {
		err = tx.AcceptPolicies(ctx)
	}
	if err == nil && exists {
		err = tx.Read(ctx, Column(&applied, "SELECT name FROM {schema}."+VersionTable))
	}
	if err != nil {
		return nil, fmt.Errorf("read the schema version: %w", err)
	}
	if len(closed) > 0 {
		return nil, fmt.Errorf("%w: %s USAGE ON SCHEMA %s", errSchemaClosed, grantAdvice, closed[0])
	}
	if secured && len(applied) == 0 {
		return nil, errVersionHidden
	}
	return slices.DeleteFunc(slices.Clone(Migrations()), func(m Migration) bool { return slices.Contains(applied, m.Name) }), nil
}

// fromTable finds the table $1 in the schema $2, or else in the search path. to_regclass would answer from a cache,
// which can miss what the previous owner of a lock has done.
const fromTable = `FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
	WHERE c.relname = $1 AND CASE $2 WHEN '' THEN n.nspname = ANY (current_schemas(false)) ELSE n.nspname = $2 END`

// TableExists returns a statement that looks for a table.
func TableExists(exists *bool, schema, table string) Statement {
	return Exec("SELECT EXISTS (SELECT "+fromTable+")", table, schema).Into(exists)
}

// KeyIndex finds the jobs of a key in consumer_jobs.
const KeyIndex = "consumer_jobs_key"

// UsableIndexes returns a statement that lists the names of the valid indexes of a table.
func UsableIndexes(names *[]string, schema, table string) Statement {
	const sql = `SELECT (SELECT relname::text FROM pg_class WHERE oid = indexrelid) FROM pg_index WHERE indrelid = $1::text::regclass AND indisvalid`
	return Column(names, sql, Qualify(schema, table))
}

var createsTable = regexp.MustCompile(`(?m)^CREATE TABLE IF NOT EXISTS (\w+)`)

// Tables returns the names of the part's tables.
func (p Part) Tables() (names []string) {
	for _, m := range Migrations() {
		if m.part != p {
			continue
		}
		for _, match := range createsTable.FindAllStringSubmatch(m.text, -1) {
			names = append(names, match[1])
		}
	}
	return names
}
