package pgmigrate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

const (
	// An index of a table below this size is built within the time that writers wait for a lock.
	smallTableBytes = 1 << 20
	buildTries      = 3

	// describeTable tells whether the table is small, and whether another session builds an index of it.
	describeTable = `SELECT pg_relation_size($1::text::regclass) < $2,
		EXISTS (SELECT FROM pg_stat_progress_create_index WHERE datname = current_database() AND relid = $1::text::regclass)`
)

// index is one that is built outside the migrations, so that its table stays writable.
type index struct {
	table, name string
	// of says what it is for.
	of string
	// create takes "CONCURRENTLY " or "".
	create    func(mode string) string
	readsJSON bool
}

// keyIndex is that of the migration 012_keys.sql.
var keyIndex = index{table: "consumer_jobs", name: pgsql.KeyIndex, of: "keys", create: func(mode string) string {
	return "CREATE INDEX " + mode + "IF NOT EXISTS " + pgsql.KeyIndex + " ON {schema}.consumer_jobs (key_id, due_at, id) WHERE key_id IS NOT NULL"
}}

func indexesOf(fields []jobmatch.Field) (indexes []index) {
	for _, field := range fields {
		i := pgrecord.FieldIndex{Field: field}
		indexes = append(indexes, index{table: pgrecord.Table, name: i.Name(), of: field.Name, create: i.Create, readsJSON: true})
	}
	return indexes
}

func (m *migrator) buildIndexes(ctx context.Context, indexes []index) error {
	for _, i := range indexes {
		var err error
		for range buildTries { // Of two concurrent builds, the server ends one.
			err = m.buildIndex(ctx, i)
			if pgsql.Code(err) != pgsql.CodeDeadlock {
				break
			}
		}
		if err != nil {
			return fmt.Errorf("build the index of %s: %w", i.of, err)
		}
	}
	return nil
}

func (m *migrator) buildIndex(ctx context.Context, i index) error {
	isMissing, isSmall, err := m.awaitOtherBuilds(ctx, i)
	if err != nil || !isMissing {
		return err
	}
	// An interrupted build leaves an invalid index.
	drop := "IF EXISTS {schema}." + i.name
	if isSmall {
		tx := m.begin()
		defer tx.Close()
		err = tx.Commit(ctx, once("DROP INDEX "+drop), once(i.create("")))
	} else {
		m.report("building the index of " + i.of)
		err = pgsql.RunBare(ctx, m.db, once("DROP INDEX CONCURRENTLY "+drop))
		if err == nil {
			err = pgsql.RunBare(ctx, m.db, once(i.create("CONCURRENTLY ")))
		}
	}
	if err == nil {
		m.applied = append(m.applied, "the index of "+i.of)
	}
	return err
}

func (m *migrator) awaitOtherBuilds(ctx context.Context, i index) (isMissing, isSmall bool, err error) {
	for {
		var canReadJSON, isBuilding bool
		var usable []string
		err = pgsql.Run(ctx, m.db,
			pgrecord.CanReadJSON(&canReadJSON),
			pgsql.UsableIndexes(&usable, m.db.Schema(), i.table),
			pgsql.Exec(describeTable, pgsql.Qualify(m.db.Schema(), i.table), int64(smallTableBytes)).Into(&isSmall, &isBuilding))
		isMissing = (canReadJSON || !i.readsJSON) && !slices.Contains(usable, i.name)
		if err != nil || !isMissing || !isBuilding {
			return isMissing, isSmall, err
		}
		if !wait.Sleep(ctx, time.Second) {
			return false, false, ctx.Err()
		}
	}
}

func once(sql string) pgsql.Statement { return pgsql.Statement{SQL: sql, Once: true} }
