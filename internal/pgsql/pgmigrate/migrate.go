// Package pgmigrate brings the tables of package pgsql up to date, and converts what release 0.4.0 has stored.
package pgmigrate

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

const (
	// statementTime bounds a statement of a migration, which may have to read a large table.
	statementTime = 6 * time.Hour

	// The users of a table queue behind a transaction that waits for its lock. So that rolls back after
	// lockWait, and tries again after lockPause, until lockPatience has passed. Autovacuum gives way after a second.
	lockWait     = 2 * time.Second
	lockPause    = 4 * lockWait
	lockPatience = time.Minute
)

// Migrate applies the missing migrations, restores dropped functions, builds the missing indexes of keys and of fields,
// and returns their names. If it fails, either the earlier release or this one can use the schema, and the call can be repeated.
// Concurrent calls take turns. On a current schema it only reads.
func Migrate(ctx context.Context, db pgsql.DB, fields ...jobmatch.Field) (applied []string, err error) {
	return MigrateWithProgress(ctx, db, func(string) {}, fields...)
}

// MigrateWithProgress is Migrate that reports on its slow steps, one line at a time.
func MigrateWithProgress(ctx context.Context, db pgsql.DB, report func(line string), fields ...jobmatch.Field) (applied []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, statementTime)
	defer cancel()
	m := &migrator{db: db, report: report}
	for _, step := range []func() error{
		func() error { return m.applyStage(ctx, queuesStage) },
		func() error { return m.buildIndexes(ctx, []index{keyIndex}) },
		func() error { return refuseLiveHosts(ctx, db) },
		func() error { return m.applyStage(ctx, storesStage) },
		func() error { return m.applyStage(ctx, commentsStage) },
		func() error { return m.outwaitLocks(ctx, func() error { return m.restoreRoutines(ctx) }) },
		func() error { return m.buildIndexes(ctx, indexesOf(fields)) },
	} {
		err = step()
		if err != nil {
			break
		}
	}
	return m.applied, err
}

// migrator is one call of Migrate.
type migrator struct {
	db      pgsql.DB
	report  func(line string)
	applied []string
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

func (m *migrator) applyStage(ctx context.Context, s stage) error {
	return m.outwaitLocks(ctx, func() error { return m.tryStage(ctx, s) })
}

// outwaitLocks repeats a transaction while other sessions keep it from a lock.
func (m *migrator) outwaitLocks(ctx context.Context, transact func() error) error {
	started := time.Now()
	for {
		err := transact()
		code := pgsql.Code(err)
		if code != pgsql.CodeLockTimeout && code != pgsql.CodeDeadlock {
			return err
		}
		if time.Since(started) >= lockPatience {
			return fmt.Errorf("%w; look for long transactions in pg_stat_activity", err)
		}
		m.report(fmt.Sprintf("a backup or an open transaction is using a table; trying again in %s", lockPause))
		if !wait.Sleep(ctx, lockPause) {
			return ctx.Err()
		}
	}
}

// tryStage applies the missing migrations of a stage in one transaction.
func (m *migrator) tryStage(ctx context.Context, s stage) error {
	tx := m.begin()
	defer tx.Close()
	missing, err := pgsql.MissingMigrations(ctx, tx)
	missing = s.pick(missing)
	if err != nil || len(missing) == 0 {
		return err
	}
	tx.Queue(pgsql.LimitLockWait(lockWait))
	err = prepareSchema(ctx, tx, m.db.Schema())
	if err != nil {
		return fmt.Errorf("create %s: %w", pgsql.VersionTable, err)
	}
	for _, migration := range missing {
		err = m.convertBefore(ctx, tx, migration.Name)
		if err == nil {
			err = apply(ctx, tx, migration)
		}
		if err != nil {
			return err
		}
	}
	err = tx.Commit(ctx)
	if err != nil {
		return fmt.Errorf("commit migrations: %w", err)
	}
	for _, migration := range missing {
		m.applied = append(m.applied, migration.Name)
	}
	return nil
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
