package sqldb

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// A blank line follows each statement of a migration. Every statement must be safe to
// repeat, because MySQL commits each one separately. Never edit a released migration.
//
//go:embed migrations
var files embed.FS

const createVersionTable = `CREATE TABLE IF NOT EXISTS consumer_migrations (
    version integer NOT NULL PRIMARY KEY
)`

type migration struct {
	name       string
	statements []string // the last one records the version
}

// migrations returns the dialect's migrations. The first is version 1.
func (d Dialect) migrations() []migration {
	names, _ := fs.Glob(files, "migrations/"+string(d)+"/*.sql") // the pattern is valid
	record := "INSERT INTO consumer_migrations (version) VALUES (%d) ON CONFLICT DO NOTHING"
	if d == MySQL {
		record = "INSERT IGNORE INTO consumer_migrations (version) VALUES (%d)"
	}
	all := make([]migration, len(names))
	for i, name := range names {
		text, _ := files.ReadFile(name) // Glob found it
		statements := strings.Split(strings.TrimSuffix(string(text), ";\n"), ";\n\n")
		all[i] = migration{strings.TrimSuffix(path.Base(name), ".sql"), append(statements, fmt.Sprintf(record, i+1))}
	}
	return all
}

// Script returns all migrations as SQL text, which is safe to run more than once.
func (d Dialect) Script() string {
	var script strings.Builder
	script.WriteString(createVersionTable + ";\n")
	for _, m := range d.migrations() {
		fmt.Fprintf(&script, "\n-- %s\n%s;\n", m.name, strings.Join(m.statements, ";\n\n"))
	}
	return script.String()
}

// Migrate applies the missing migrations and returns their names. Concurrent calls take turns.
// On a current schema it only reads consumer_migrations.
func (db *DB) Migrate(ctx context.Context) (applied []string, err error) {
	var version int
	err = db.Read(ctx, func(tx *Tx) (err error) {
		version, err = tx.schemaVersion(ctx)
		return err
	})
	if err != nil || version >= len(db.Dialect.migrations()) {
		return nil, Wrap("read schema version", err)
	}
	lock, err := db.TryLock(ctx, "migrate")
	for errors.Is(err, ErrLocked) && wait.Sleep(ctx, 100*time.Millisecond) {
		lock, err = db.TryLock(ctx, "migrate")
	}
	if err != nil {
		return nil, fmt.Errorf("begin migration: %w", err)
	}
	defer lock.Close()
	if err := lock.Exec(ctx, createVersionTable); err != nil {
		return nil, fmt.Errorf("create consumer_migrations: %w", err)
	}
	version, err = lock.schemaVersion(ctx)
	if err != nil {
		return nil, fmt.Errorf("read schema version: %w", err)
	}
	for i, m := range db.Dialect.migrations() {
		if i < version {
			continue
		}
		for _, statement := range m.statements {
			if err := lock.Exec(ctx, statement); err != nil {
				return nil, fmt.Errorf("apply migration %s: %w", m.name, err)
			}
		}
		applied = append(applied, m.name)
	}
	return applied, Wrap("commit migrations", lock.Commit(ctx))
}

// schemaVersion returns the last applied migration, or 0.
func (tx *Tx) schemaVersion(ctx context.Context) (version int, err error) {
	var exists bool
	err = tx.Get(ctx, &exists, tx.db.Dialect.pick(
		"SELECT count(*) > 0 FROM pg_tables WHERE schemaname = current_schema() AND tablename = 'consumer_migrations'",
		"SELECT count(*) > 0 FROM information_schema.tables WHERE table_schema = database() AND table_name = 'consumer_migrations'"))
	if exists {
		err = tx.Get(ctx, &version, "SELECT coalesce(max(version), 0) FROM consumer_migrations")
	}
	return version, err
}
