package pgxdb

import (
	"cmp"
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
	session  *session
	readOnly bool // the server has refused a write
	// late is the request whose caller has timed out, or nil.
	late *request
}

func (c *conn) IsTuned() bool { return c.session.isTuned }

func (c *conn) Send(ctx context.Context, statements []pgsql.Statement) error {
	if c.late != nil {
		return errLate
	}
	defer c.db.watchdog.watch()()
	if pgsql.SkipsPreparing(ctx, statements) {
		return c.sendUnprepared(ctx, statements)
	}
	err := c.prepare(ctx, statements)
	if err != nil {
		return err
	}
	err = c.call(ctx, func(r *request) func() error {
		batch := &pgx.Batch{QueuedQueries: make([]*pgx.QueuedQuery, 0, len(statements))}
		for _, statement := range statements {
			readResult(r, batch.Queue(c.db.textOf(statement), statement.Args...), statement)
			c.db.noteDeadRows(statement.DeadRows)
		}
		return c.pooled.SendBatch(r.ctx, batch).Close
	})
	c.readOnly = c.readOnly || pgsql.Code(err) == pgsql.CodeReadOnly
	return err
}

func readResult(r *request, query *pgx.QueuedQuery, statement pgsql.Statement) {
	switch {
	case statement.Each != nil:
		query.Query(func(rows pgx.Rows) (err error) {
			for err == nil && rows.Next() {
				r.deliver(func() { err = statement.Each(rows) })
			}
			return cmp.Or(err, rows.Err())
		})
	case statement.Affected != nil:
		query.Exec(func(tag pgconn.CommandTag) error {
			r.deliver(func() { *statement.Affected = tag.RowsAffected() })
			return nil
		})
	}
}

// Release keeps a connection in the budget while a late reply may come, so a slow server gets no further work.
func (c *conn) Release() {
	if c.late == nil {
		c.reset()
	}
	if c.late != nil { // It may be the rollback.
		go c.releaseAfterReply()
		return
	}
	c.pooled.Release()
	c.db.endTurn()
}

func (c *conn) releaseAfterReply() {
	c.awaitLateReply()
	c.late = nil
	c.Release()
}

// reset ends an open transaction. If it fails, the pool closes the connection.
func (c *conn) reset() {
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
	_ = c.call(ctx, func(r *request) func() error { return session.Exec(r.ctx, "ROLLBACK").Close })
}
