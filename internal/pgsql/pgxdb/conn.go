package pgxdb

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const rollbackTimeout = time.Second

type conn struct {
	db       *DB
	pooled   *pgxpool.Conn
	prepares bool
	readOnly bool // the server has refused a write
}

func (c *conn) Send(ctx context.Context, statements []pgsql.Statement) error {
	defer c.db.watchdog.watch()()
	batch := &pgx.Batch{QueuedQueries: make([]*pgx.QueuedQuery, 0, len(statements))}
	for _, statement := range statements {
		sql, err := c.prepare(ctx, statement)
		if err != nil {
			return err
		}
		readResult(batch.Queue(sql, statement.Args...), statement)
	}
	err := c.pooled.SendBatch(ctx, batch).Close()
	c.readOnly = c.readOnly || pgsql.Code(err) == pgsql.CodeReadOnly
	return err
}

// prepare returns the text to send. pgx uses the prepared statement that has this text as its name.
func (c *conn) prepare(ctx context.Context, statement pgsql.Statement) (sql string, err error) {
	if statement.Once {
		return c.db.Qualify(statement.SQL), nil
	}
	sql = c.db.qualifyCached(statement.SQL)
	if c.prepares {
		_, err = c.pooled.Conn().Prepare(ctx, sql, sql)
	}
	return sql, err
}

func readResult(query *pgx.QueuedQuery, statement pgsql.Statement) {
	switch {
	case statement.Each != nil:
		query.Query(func(rows pgx.Rows) error {
			for rows.Next() {
				err := statement.Each(rows)
				if err != nil {
					return err
				}
			}
			return rows.Err()
		})
	case statement.Affected != nil:
		query.Exec(func(tag pgconn.CommandTag) error {
			*statement.Affected = tag.RowsAffected()
			return nil
		})
	}
}

// Release leaves a connection that it cannot reset to the pool, which closes it.
func (c *conn) Release() {
	defer c.db.budget.give(c.db.use)
	defer c.pooled.Release()
	session := c.pooled.Conn().PgConn()
	if session.IsClosed() || (session.TxStatus() == txIdle && !c.readOnly) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), rollbackTimeout)
	defer cancel()
	if c.readOnly {
		// After a switchover, only a new connection reaches the primary.
		_ = session.Close(ctx)
		return
	}
	_ = session.Exec(ctx, "ROLLBACK").Close()
}
