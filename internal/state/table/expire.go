package table

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	expireRows    = 2000 // One transaction deletes at most this many rows of a table.
	expireTimeout = 10 * time.Second
)

// Expire deletes the expired rows of the state store. It finds the tables in the schema, so it also
// empties those of a feature that no host uses any more. Several hosts can call it at once.
func Expire(ctx context.Context, db pgsql.DB) error {
	const expiring = `SELECT name FROM unnest($2::text[]) name
		WHERE EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($1 || name) AND attname = '` + expiryColumn + `')`
	var tables []string
	err := runLimited(ctx, db, pgsql.Column(&tables, expiring, pgsql.Qualify(db.Schema(), ""), pgsql.State.Tables()))
	for len(tables) > 0 && err == nil {
		tables, err = expireBatch(ctx, db, tables)
	}
	return err
}

const deleteExpired = `deleted%d AS (DELETE FROM %s WHERE ctid = ANY (ARRAY(
	SELECT ctid FROM %[2]s WHERE ` + expiryColumn + ` <= now() LIMIT $1 FOR UPDATE SKIP LOCKED)) RETURNING 1)`

// expireBatch returns the tables that may have further expired rows. It waits for no row, so it cannot
// deadlock with the rules.
func expireBatch(ctx context.Context, db pgsql.DB, tables []string) (unfinished []string, err error) {
	deleted := make([]int64, len(tables))
	var deletions, counts []string
	var results []any
	for i, name := range tables {
		deletions = append(deletions, fmt.Sprintf(deleteExpired, i, pgsql.SchemaPrefix+name))
		counts = append(counts, fmt.Sprintf("(SELECT count(*) FROM deleted%d)", i))
		results = append(results, &deleted[i])
	}
	sql := "WITH " + strings.Join(deletions, ", ") + " SELECT " + strings.Join(counts, ", ")
	err = runLimited(ctx, db, pgsql.Exec(sql, expireRows).Into(results...))
	for i, name := range tables {
		if deleted[i] == expireRows {
			unfinished = append(unfinished, name)
		}
	}
	return unfinished, err
}

func runLimited(ctx context.Context, db pgsql.DB, statements ...pgsql.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, expireTimeout)
	defer cancel()
	tx := pgsql.Begin(db)
	defer tx.Close()
	tx.CommitAsync()
	return tx.Commit(ctx, statements...)
}
