package pgxdb

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const sessionKey = "consumer.session"

// session is what this package knows about a connection.
type session struct {
	// isDirect is the result of IsDirect.
	isDirect bool
	isTuned  bool
	// describes means that pgx learns the types of a batch's unprepared statements in one round trip, and keeps them.
	describes bool
	// isPrepared has an entry for each recurring text that was sent.
	isPrepared map[string]bool
}

// loadSession takes one round trip on a new connection.
func (c *conn) loadSession(ctx context.Context) error {
	notes := c.pooled.Conn().PgConn().CustomData()
	if notes[sessionKey] == nil {
		err := c.call(ctx, func(r *request) func() error {
			return func() error { return c.startSession(r.ctx) }
		})
		if err != nil {
			return err
		}
	}
	c.session = notes[sessionKey].(*session)
	c.db.direct.Store(c.session.isDirect)
	return nil
}

// startSession leaves the settings of an application's connection as they are.
func (c *conn) startSession(ctx context.Context) (err error) {
	conn := c.pooled.Conn()
	mode := conn.Config().DefaultQueryExecMode
	s := &session{describes: mode == pgx.QueryExecModeCacheDescribe, isPrepared: map[string]bool{}}
	if c.db.budget == nil {
		s.isDirect, err = IsDirect(ctx, conn)
	} else {
		s.isTuned, err = tune(ctx, conn)
		s.isDirect = s.isTuned
	}
	if s.isTuned {
		c.db.backends.Store(conn.PgConn().PID(), true)
	}
	if err == nil {
		conn.PgConn().CustomData()[sessionKey] = s
	}
	return err
}

func tune(ctx context.Context, conn *pgx.Conn) (isTuned bool, err error) {
	statement := pgsql.TuneSession(conn.PgConn().PID())
	tag, err := conn.Exec(ctx, statement.SQL, append([]any{pgx.QueryExecModeExec}, statement.Args...)...)
	return tag.RowsAffected() > 0, err
}

// prepare names each statement after its text, by which pgx finds it.
func (c *conn) prepare(ctx context.Context, statements []pgsql.Statement) error {
	for _, sql := range c.textsToPrepare(statements) {
		err := c.call(ctx, func(r *request) func() error {
			return func() error {
				_, err := c.pooled.Conn().Prepare(r.ctx, sql, sql)
				c.session.isPrepared[sql] = err == nil
				return err
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// textsToPrepare adds at most one round trip to a batch, although pgx needs one for each statement that it
// prepares. Several new statements are only described, and each repeat of their batch prepares one of them.
func (c *conn) textsToPrepare(statements []pgsql.Statement) (texts []string) {
	hasNew := false
	for _, statement := range statements {
		if statement.Once || !c.session.isDirect {
			continue
		}
		sql := c.db.textOf(statement)
		isPrepared, wasSent := c.session.isPrepared[sql]
		if !isPrepared && !slices.Contains(texts, sql) {
			texts = append(texts, sql)
			c.session.isPrepared[sql] = false
			hasNew = hasNew || !wasSent
		}
	}
	switch {
	case len(texts) <= 1 || !c.session.describes || c.db.isSlow():
		return texts
	case hasNew:
		return nil
	}
	return texts[:1]
}
