package table

import (
	"context"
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

// expireBatch returns the tables that may have further expired rows. It waits for no row, so it cannot
// deadlock with the rules.
func expireBatch(ctx context.Context, db pgsql.DB, tables []string) (unfinished []string, err error) {
	deleted := make([]int64, len(tables))
	statements := make([]pgsql.Statement, len(tables))
	for i, name := range tables {
		name = pgsql.SchemaPrefix + name
		sql := "DELETE FROM " + name + " WHERE ctid = ANY (ARRAY(SELECT ctid FROM " + name +
			" WHERE " + expiryColumn + " <= now() LIMIT $1 FOR UPDATE SKIP LOCKED))"
		statements[i] = pgsql.Statement{SQL: sql, Args: []any{expireRows}, Affected: &deleted[i]}
	}
	err = runLimited(ctx, db, statements...)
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
