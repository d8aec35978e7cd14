package features

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

// insertRows commits n outbox rows, with the job ids row-1 and so on.
func insertRows(db testsql.DB, process string, n int, delay time.Duration) {
	db.Exec(`INSERT INTO consumer_outbox (process, job, delay_ms)
		SELECT ?, json_build_object('jobId', 'row-' || i, 'jobType', 'play.job', 'payload', '{}'::json), ?
		FROM generate_series(1, ?::int) i`, process, delay.Milliseconds(), n)
}

func (l *lab) awaitRelay(db testsql.DB) {
	l.T.Helper()
	e2e.Eventually(l.T, limit, "the outbox is empty", func() bool { return db.IsEmpty("consumer_outbox") })
}

func TestRowThatTheRelayRepeatsStaysCancelled(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t), "idempotency: {ttl: 1h}")
	l.Edit("processes:\n", "processes:\n  idle: {transport: redis, queue: idle}\n")
	server, db := l.addDatabase()
	// From the publish until the restart, nothing reaches the database, so the row stays.
	proxy := testproxy.Start(t, server.Addr())
	var restarted atomic.Bool
	proxy.Filter(func(testproxy.Chunk) testproxy.Action {
		if !restarted.Load() && len(l.Contents("play").Ready) > 0 {
			return testproxy.Cut
		}
		return testproxy.Pass
	})
	l.Edit(server.Addr(), proxy.Addr())
	insertRows(db, "play", 1, 0)
	l.Start(e2e.Worker, nil, "run", "--process=idle")
	l.AwaitState("row-1", tracking.StateInactive)
	server.Crash()
	l.Cancel("row-1")
	testenv.Must(t, server.Restart())
	restarted.Store(true)
	l.awaitRelay(db)
	if ready := l.Contents("play").Ready; len(ready) < 2 {
		t.Fatalf("the row was not repeated: %v", ready)
	}
	l.work()
	l.AwaitEmpty("play", limit)
	wantRuns(t, l.ReadLedger())
	l.AwaitState("row-1", tracking.StateDiscarded)
}

func TestRelayRecordsJobsBeforeItDeletesTheirRows(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t))
	_, db := l.addDatabase()
	// No write reaches the store once the rows are gone, however late the kill comes.
	proxy := testproxy.Start(t, l.Store.Addr)
	db.Pool.SetMaxIdleConns(4)
	proxy.Filter(func(testproxy.Chunk) testproxy.Action {
		var rows int
		if db.Pool.QueryRowContext(t.Context(), "SELECT count(*) FROM consumer_outbox").Scan(&rows) != nil || rows == 0 {
			return testproxy.Cut
		}
		return testproxy.Pass
	})
	l.Edit(l.Store.Addr, proxy.Addr())
	insertRows(db, "play", 100, time.Hour)
	relay := l.work()
	l.awaitRelay(db)
	relay.Kill()
	for i := range 100 {
		l.Cancel(fmt.Sprint("row-", i+1))
	}
	l.AwaitCount("", tracking.StateDiscarded, 100)
}

func TestDeadLetterDatabaseOutageIsNotShownAsACrash(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t))
	server, db := l.addDatabase()
	l.Extend("dead_letter: {driver: sql, database: main}")
	l.Edit("lease: 2s", "lease: 30s")
	server.Crash()
	l.Publish("A", `{"do":["FAIL"]}`)
	e2e.AwaitLog(l.T, limit, l.work(), "store dead letters")
	for range 18 {
		time.Sleep(time.Second)
		if job := l.Job("A"); !strings.Contains(job.Error, "the script says FAIL") || job.Attempts[0].Outcome == jobrecord.OutcomeLost {
			t.Fatalf("the job is %s with error %q and attempts %+v", job.State, job.Error, job.Attempts)
		}
	}
	testenv.Must(t, server.Restart())
	e2e.Eventually(t, limit, "the dead letter", func() bool { return !db.IsEmpty("consumer_dead_letters") })
	l.AwaitState("A", tracking.StateDead)
	wantRuns(t, l.ReadLedger(), "A")
}

func TestWaitGivesEachOutboxJobOfAnIDItsOwnResult(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t))
	withoutDatabase := l.API
	_, db := l.addDatabase()
	l.Edit("outbox: {database: main}", "outbox: {database: main, poll_interval: 500ms}")
	l.addSections(`handlers: {echo: {exec: {command: [sed, -E, 's/.*"payload":.([0-9]+).*/{"status":"SUCCESS","result":\1}/']}}}`)
	withDatabase, err := consumer.LoadClient(l.ConfigFile, all.Transports(), consumer.WithDatabaseDrivers(postgres.Driver()))
	testenv.Must(t, err)
	defer withDatabase.Close()
	l.work()
	for want := 1; want <= 6; want++ {
		waiter := withoutDatabase // it knows what it has written, and the other reads the table
		if want > 3 {
			waiter = withDatabase
		}
		tx, err := db.Pool.BeginTx(t.Context(), nil)
		testenv.Must(t, err)
		_, err = withoutDatabase.WithTx(postgres.Tx(tx)).Publish(t.Context(), "play", "echo", []int{want}, consumer.ID("same"))
		testenv.Must(t, err)
		testenv.Must(t, tx.Commit())
		var got int
		testenv.Must(t, waiter.Wait(t.Context(), "same", &got))
		if got != want {
			t.Errorf("job %d has the result %d", want, got)
		}
	}
}
