package upgrade

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// Only the hosts of postgresRelease keep db migrate from converting the stores. These tests leave the traces of such a host.

const storesInUse = "an earlier release is using them"

// restoreLiveHost loads a fixture that was recorded while a host ran, and keeps its heartbeat fresh until stop is called.
func restoreLiveHost(u *upgrade) (stop func()) {
	db := databaseOf(u.CLI)
	u.restore("live-host", nil, func(old e2e.CLI) {
		old.Work()
		old.AwaitState("complete", old.Publish())
		e2e.Eventually(u.T, limit, "a heartbeat", func() bool { return !db.IsEmpty("consumer_hosts") })
	})
	db.Exec("UPDATE consumer_hosts SET seen_at = now() + interval '1 hour'")
	return func() { db.Exec("DELETE FROM consumer_hosts") }
}

// pollDueRecords reads the due records once a second, as an idle host does, until stop is called.
func pollDueRecords(t *testing.T, db testsql.DB) (stop func()) {
	const read = "SET LOCAL enable_seqscan = off; SELECT id FROM consumer_tracking_jobs WHERE due_at <= now() ORDER BY due_at LIMIT 1"
	ctx, cancel := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		for wait.Sleep(ctx, time.Second) {
			_, err := db.Pool.Exec(read)
			if err != nil {
				t.Error(err)
			}
		}
	})
	t.Cleanup(polling.Wait)
	return func() {
		cancel()
		polling.Wait()
		db.Pool.SetMaxIdleConns(0) // The server counts the last read when its connection closes.
	}
}

// wantRefusalUntilStopped also expects the conversion to shut the old hosts out, which exit without their table of records.
func wantRefusalUntilStopped(current e2e.CLI, stop func()) {
	db := databaseOf(current)
	wantExit78(current, "consumer db migrate", "run", "--all")
	wantExit78(current, storesInUse, "db", "migrate")
	if db.IsEmpty("consumer_tracking_jobs") {
		current.T.Error("the host has lost its records")
	}
	stop()
	migrate(current)
	if !db.IsEmpty("pg_tables WHERE schemaname = current_schema() AND tablename = 'consumer_tracking_jobs'") {
		current.T.Error("an old host could still start")
	}
}

func TestMigrateRefusesAHostWithAHeartbeat(t *testing.T) {
	t.Parallel()
	onPostgres(t, []string{postgresRelease}, func(_ *testing.T, u *upgrade) {
		stop := restoreLiveHost(u)
		wantRefusalUntilStopped(u.CLI, stop)
	})
}

func TestMigrateRefusesAHostThatOnlyReadsTheRecords(t *testing.T) {
	t.Parallel()
	u, db := onOwnPostgres(t, postgresRelease)
	u.Edit("state: {transport: pg}\n", "")
	u.restore("only-tracking", nil, func(old e2e.CLI) {
		host := old.Work()
		old.AwaitState("complete", old.Publish())
		host.Stop(limit)
	})
	stop := pollDueRecords(t, db)
	wantRefusalUntilStopped(u.CLI, stop)
}

func TestTheQueuesAreLockedOnlyWhileTheOldHostsRun(t *testing.T) {
	t.Parallel()
	u, db := onOwnPostgres(t, postgresRelease)
	stop := restoreLiveHost(u)
	wantExit78(u.CLI, storesInUse, "db", "migrate")
	stop()

	tables := slices.Concat(pgsql.Queues.Tables(), pgsql.Keys.Tables())
	holdOpen(t, db, "LOCK "+strings.Join(tables, ", ")+" IN ROW EXCLUSIVE MODE")
	migrate(u.CLI)
	runsJobs(u.CLI)
}
