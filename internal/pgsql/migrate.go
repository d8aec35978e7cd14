package pgsql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
)

const createVersionTable = `CREATE TABLE IF NOT EXISTS ` + versionTable + ` (
    name       text PRIMARY KEY,
    applied_at timestamptz NOT NULL DEFAULT now()
)`

// Script returns all migrations as SQL text, which is safe to run more than once. With a schema, it
// creates that and sets the session's search_path.
func Script(schema string) string {
	var script strings.Builder
	if schema != "" {
		fmt.Fprintf(&script, "CREATE SCHEMA IF NOT EXISTS %s;\n\nSET search_path = %[1]s;\n\n", Quote(schema))
	}
	script.WriteString(createVersionTable + ";\n")
	for _, m := range migrations() {
		fmt.Fprintf(&script, "\n-- %s\n%s;\n", m.name, strings.Join(m.statements(), ";\n\n"))
	}
	return script.String()
}

// Migrate applies the missing migrations in one transaction, and returns their names. Concurrent calls
// take turns. On a current schema it only reads.
func Migrate(ctx context.Context, db DB) (applied []string, err error) {
	tx := Begin(db)
	defer tx.Close()
	// One lock serves all schemas, because two URLs can name one schema in different ways.
	tx.Queue(Exec("SELECT pg_advisory_xact_lock(hashtextextended($1, 0))", versionTable))
	missing, err := missingMigrations(ctx, tx)
	if err != nil || len(missing) == 0 {
		return nil, err
	}
	err = prepareSchema(ctx, tx)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", versionTable, err)
	}
	for _, m := range missing {
		for _, statement := range m.statements() {
			err := tx.Send(ctx, Statement{SQL: statement, Once: true})
			if err != nil {
				return nil, fmt.Errorf("apply migration %s: %w", m.name, err)
			}
		}
		applied = append(applied, m.name)
	}
	err = tx.Commit(ctx)
	if err != nil {
		return nil, fmt.Errorf("commit migrations: %w", err)
	}
	return applied, nil
}

// prepareSchema makes the schema the target of unqualified names, and creates the version table in it.
func prepareSchema(ctx context.Context, tx *Tx) error {
	schema := tx.db.Schema()
	if schema != "" {
		// CREATE SCHEMA IF NOT EXISTS needs a permission on the database even if the schema exists.
		const permitted = "SELECT true, has_schema_privilege(oid, 'USAGE') AND has_schema_privilege(oid, 'CREATE') FROM pg_namespace WHERE nspname = $1"
		var exists, mayCreate bool
		err := tx.Send(ctx, Exec(permitted, schema).Into(&exists, &mayCreate))
		switch {
		case err != nil:
			return err
		case !exists:
			tx.Queue(Statement{SQL: "CREATE SCHEMA " + Quote(schema), Once: true})
		case !mayCreate:
			return core.Setupf("the user needs USAGE and CREATE on schema %s: grant them, or migrate as its owner", schema)
		}
		tx.Queue(Exec("SELECT set_config('search_path', $1, true)", Quote(schema)))
	}
	return tx.Send(ctx, Statement{SQL: createVersionTable, Once: true})
}

func missingMigrations(ctx context.Context, tx *Tx) ([]migration, error) {
	// to_regclass would answer from a cache that can miss a table that the previous holder of the lock has made.
	const versionTableExists = `SELECT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relname = $1 AND CASE $2 WHEN '' THEN n.nspname = ANY (current_schemas(false)) ELSE n.nspname = $2 END)`
	var exists bool
	var applied []string
	err := tx.Send(ctx, Exec(versionTableExists, versionTable, tx.db.Schema()).Into(&exists))
	if err == nil && exists {
		err = tx.Send(ctx, Column(&applied, "SELECT name FROM {schema}."+versionTable))
	}
	if err != nil {
		return nil, fmt.Errorf("read the schema version: %w", err)
	}
	return slices.DeleteFunc(migrations(), func(m migration) bool { return slices.Contains(applied, m.name) }), nil
}
