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

func (m *migrator) buildIndexes(ctx context.Context, fields []jobmatch.Field) error {
	for _, field := range fields {
		var err error
		for range buildTries { // Of two concurrent builds, the server ends one.
			err = m.buildIndex(ctx, pgrecord.FieldIndex{Field: field})
			if pgsql.Code(err) != pgsql.CodeDeadlock {
				break
			}
		}
		if err != nil {
			return fmt.Errorf("build the index of %s: %w", field.Name, err)
		}
	}
	return nil
}

func (m *migrator) buildIndex(ctx context.Context, index pgrecord.FieldIndex) error {
	isMissing, isSmall, err := m.awaitOtherBuilds(ctx, index)
	if err != nil || !isMissing {
		return err
	}
	// An interrupted build leaves an invalid index.
	drop := "IF EXISTS {schema}." + index.Name()
	if isSmall {
		tx := m.begin()
		defer tx.Close()
		err = tx.Commit(ctx, once("DROP INDEX "+drop), once(index.Create("")))
	} else {
		err = pgsql.RunAlone(ctx, m.db, once("DROP INDEX CONCURRENTLY "+drop))
		if err == nil {
			err = pgsql.RunAlone(ctx, m.db, once(index.Create("CONCURRENTLY ")))
		}
	}
	if err == nil {
		m.applied = append(m.applied, "the index of "+index.Field.Name)
	}
	return err
}

func (m *migrator) awaitOtherBuilds(ctx context.Context, index pgrecord.FieldIndex) (isMissing, isSmall bool, err error) {
	for {
		var canReadJSON, isBuilding bool
		var usable []string
		err = pgsql.Run(ctx, m.db,
			pgrecord.CanReadJSON(&canReadJSON),
			pgrecord.UsableIndexes(&usable, m.db.Schema()),
			pgsql.Exec(describeTable, pgsql.Qualify(m.db.Schema(), pgrecord.Table), int64(smallTableBytes)).Into(&isSmall, &isBuilding))
		isMissing = canReadJSON && !slices.Contains(usable, index.Name())
		if err != nil || !isMissing || !isBuilding {
			return isMissing, isSmall, err
		}
		if !wait.Sleep(ctx, time.Second) {
			return false, false, ctx.Err()
		}
	}
}

func once(sql string) pgsql.Statement { return pgsql.Statement{SQL: sql, Once: true} }
