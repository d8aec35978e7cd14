// Package pgmigrate brings the tables of package pgsql up to date, and converts what release 0.4.0 has stored.
package pgmigrate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// statementTime bounds a statement of a migration, which may have to read a large table.
const statementTime = 6 * time.Hour

// Migrate applies the missing migrations, and returns their names. It then builds the missing indexes of
// keys and of fields. Concurrent calls take turns, and a call that was interrupted can be repeated. On a current schema
// it only reads.
func Migrate(ctx context.Context, db pgsql.DB, fields ...jobmatch.Field) (applied []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, statementTime)
	defer cancel()
	err = refuseLiveHosts(ctx, db)
	if err != nil {
		return nil, err
	}
	m := &migrator{db: db}
	for {
		needed, err := m.applyMissing(ctx)
		if err == nil && needed == nil {
			break
		}
		if err == nil {
			err = needed.convert(ctx, m)
		}
		if err != nil {
			return m.applied, err
		}
		m.converted = append(m.converted, needed.before)
	}
	err = m.buildIndexes(ctx, append(indexesOf(fields), keyIndex))
	return m.applied, err
}

// migrator is one call of Migrate.
type migrator struct {
	db      pgsql.DB
	applied []string
	// converted has the migrations whose conversions have run.
	converted []string
}

// conversion rewrites stored data in batches, before the migration that drops its old form.
type conversion struct {
	before string
	// oldTable exists until that migration.
	oldTable string
	convert  func(context.Context, *migrator) error
}

var conversions = []conversion{
	{before: stepsConverted, oldTable: oldLists, convert: convertSteps},
	{before: recordsConverted, oldTable: oldRecords, convert: convertRecords},
}

// begin returns a transaction that has the migration lock, and in which unqualified names are those of the schema.
// The caller closes it.
func (m *migrator) begin() *pgsql.Tx {
	tx := pgsql.Begin(m.db)
	// One lock serves all schemas, because two URLs can name one schema in different ways.
	tx.Queue(pgsql.Exec("SELECT pg_advisory_xact_lock(hashtextextended($1, 0))", pgsql.VersionTable))
	if m.db.Schema() != "" {
		tx.Queue(pgsql.Exec("SELECT set_config('search_path', $1, true)", pgsql.Quote(m.db.Schema())))
	}
	return tx
}

// applyMissing applies migrations in one transaction. It stops at one that needs a conversion, and returns that.
func (m *migrator) applyMissing(ctx context.Context) (needed *conversion, err error) {
	tx := m.begin()
	defer tx.Close()
	missing, err := pgsql.MissingMigrations(ctx, tx)
	if err != nil || len(missing) == 0 {
		return nil, err
	}
	err = prepareSchema(ctx, tx, m.db.Schema())
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", pgsql.VersionTable, err)
	}
	var applied []string
	for _, migration := range missing {
		needed, err = m.conversionBefore(ctx, tx, migration.Name)
		if err != nil || needed != nil {
			break
		}
		err = apply(ctx, tx, migration)
		if err != nil {
			break
		}
		applied = append(applied, migration.Name)
	}
	if err != nil {
		return nil, err
	}
	err = tx.Commit(ctx)
	if err != nil {
		return nil, fmt.Errorf("commit migrations: %w", err)
	}
	m.applied = append(m.applied, applied...)
	return needed, nil
}

func (m *migrator) conversionBefore(ctx context.Context, tx *pgsql.Tx, migration string) (*conversion, error) {
	i := slices.IndexFunc(conversions, func(c conversion) bool { return c.before == migration })
	if i < 0 || slices.Contains(m.converted, migration) {
		return nil, nil
	}
	var exists bool
	err := tx.Send(ctx, pgsql.TableExists(&exists, m.db.Schema(), conversions[i].oldTable))
	if err != nil || !exists {
		return nil, err
	}
	return &conversions[i], nil
}

func apply(ctx context.Context, tx *pgsql.Tx, migration pgsql.Migration) error {
	for _, statement := range statementsOf(migration) {
		err := tx.Send(ctx, pgsql.Statement{SQL: statement, Once: true})
		if err != nil {
			return fmt.Errorf("apply migration %s: %w", migration.Name, err)
		}
	}
	return nil
}

// inBatches calls batch in one transaction after the other, until it reports the end or another call has
// finished the conversion.
func (m *migrator) inBatches(ctx context.Context, oldTable string, batch func(*pgsql.Tx) (hasMore bool, err error)) error {
	for {
		hasMore, err := m.runBatch(ctx, oldTable, batch)
		if err != nil || !hasMore {
			return err
		}
	}
}

func (m *migrator) runBatch(ctx context.Context, oldTable string, batch func(*pgsql.Tx) (bool, error)) (hasMore bool, err error) {
	tx := m.begin()
	defer tx.Close()
	var exists bool
	err = tx.Send(ctx, pgsql.TableExists(&exists, m.db.Schema(), oldTable))
	if err != nil || !exists {
		return false, err
	}
	hasMore, err = batch(tx)
	if err != nil {
		return false, err
	}
	return hasMore, tx.Commit(ctx)
}

// prepareSchema creates the schema and the version table.
func prepareSchema(ctx context.Context, tx *pgsql.Tx, schema string) error {
	if schema != "" {
		// CREATE SCHEMA IF NOT EXISTS needs a permission on the database even if the schema exists.
		const permitted = "SELECT true, has_schema_privilege(oid, 'USAGE') AND has_schema_privilege(oid, 'CREATE') FROM pg_namespace WHERE nspname = $1"
		var exists, mayCreate bool
		err := tx.Send(ctx, pgsql.Exec(permitted, schema).Into(&exists, &mayCreate))
		switch {
		case err != nil:
			return err
		case !exists:
			tx.Queue(pgsql.Statement{SQL: "CREATE SCHEMA " + pgsql.Quote(schema), Once: true})
		case !mayCreate:
			return core.Setupf("the user needs USAGE and CREATE on schema %s: grant them, or migrate as its owner", schema)
		}
	}
	return tx.Send(ctx, pgsql.Statement{SQL: pgsql.CreateVersionTable, Once: true})
}
