package table

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	sweepRows    = 2000 // in one transaction
	sweepTimeout = 10 * time.Second
)

// Sweep deletes the expired rows of the state store. It finds the tables in the schema, so it also
// empties those of a feature that no host uses any more. Several hosts can sweep at once.
func Sweep(ctx context.Context, db pgsql.DB) error {
	const expiring = `SELECT name FROM unnest($2::text[]) name
		WHERE EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($1 || name) AND attname = '` + expiryColumn + `')`
	var tables []string
	err := runLimited(ctx, db, pgsql.Column(&tables, expiring, pgsql.Qualify(db.Schema(), ""), pgsql.State.Tables()))
	if err != nil {
		return err
	}
	for _, name := range tables {
		err := sweepTable(ctx, db, pgsql.SchemaPrefix+name)
		if err != nil {
			return err
		}
	}
	return nil
}

// sweepTable waits for no row, so it cannot deadlock with the rules.
func sweepTable(ctx context.Context, db pgsql.DB, name string) error {
	sql := "DELETE FROM " + name + " WHERE ctid = ANY (ARRAY(SELECT ctid FROM " + name +
		" WHERE " + expiryColumn + " <= now() LIMIT $1 FOR UPDATE SKIP LOCKED))"
	for {
		var deleted int64
		err := runLimited(ctx, db, pgsql.Statement{SQL: sql, Args: []any{sweepRows}, Affected: &deleted})
		if err != nil || deleted < sweepRows {
			return err
		}
	}
}

func runLimited(ctx context.Context, db pgsql.DB, statement pgsql.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	tx := pgsql.Begin(db)
	defer tx.Close()
	tx.CommitAsync()
	return tx.Commit(ctx, statement)
}
