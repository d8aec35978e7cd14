package stores

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// pollCounter counts a relay's polls, and those among them that have a transaction.
type pollCounter struct{ all, full atomic.Int64 }

func (c *pollCounter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if strings.Contains(query.SQL, "min(process)") {
		c.all.Add(1)
	}
	if strings.Contains(query.SQL, "WITH RECURSIVE") {
		c.full.Add(1)
	}
	return ctx
}

func (*pollCounter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func testIdlePolls(t *testing.T, server *testsql.Server) {
	db := server.Migrated(t)
	if db.Dialect != database.Postgres {
		t.Skip("MySQL polls in a transaction")
	}
	config, err := pgx.ParseConfig(db.URL)
	testenv.Must(t, err)
	var polls pollCounter
	config.Tracer = &polls
	delete(config.RuntimeParams, "search_path") // As behind a pooler, only the transactions have it.
	traced := db
	traced.DB = postgres.New(stdlib.OpenDB(*config))
	traced.SearchPath = db.SearchPath
	traced.Listen = nil
	t.Cleanup(func() { _ = traced.Pool.Close() })
	var to target
	startRelay(t, traced, &to)

	e2e.Eventually(t, time.Minute, "25 polls", func() bool { return polls.all.Load() >= 25 })
	if full, all := polls.full.Load(), polls.all.Load(); full < 2 || full > 1+all/10 {
		t.Errorf("%d of %d polls have a transaction", full, all)
	}
	db.Exec(insert, "a", `{"jobId":"late","jobType":"t","payload":{}}`)
	to.awaitIDs(t, 1)
}
