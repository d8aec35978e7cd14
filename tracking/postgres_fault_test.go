package tracking

import (
	"strconv"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func testDamagedEntryIsReported(t *testing.T, db database) {
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	f.record("j", 0)
	db.exec(t, `UPDATE {schema}.consumer_tracking_jobs SET entry = '\x01'`)
	_, err := f.Get(f.ctx, "j")
	if err == nil || !strings.Contains(err.Error(), "unreadable") {
		t.Fatalf("error = %v, want one for an unreadable value", err)
	}
}

func testFullDiskLosesNothing(t *testing.T, db database) {
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	f.record("earlier", 0)
	db.exec(t, `CREATE FUNCTION {schema}.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER refuse BEFORE INSERT ON {schema}.consumer_tracking_jobs EXECUTE FUNCTION {schema}.refuse()`)
	f.Published(f.ctx, "p", core.Outgoing{Job: f.newPublish("j")})
	err := f.Flush(f.ctx)
	earlier, readErr := f.Get(f.ctx, "earlier")
	db.exec(t, "DROP FUNCTION {schema}.refuse CASCADE")
	equal(t, "error, and a read", []any{pgsql.Code(err), f.Healthy(), earlier.ID, readErr}, []any{pgsql.CodeDiskFull, false, "earlier", nil})

	must(t, f.Flush(f.ctx))
	counts, err := f.Counts(f.ctx, "", "")
	must(t, err)
	equal(t, "number and count", []int64{f.get("j").Seq, counts[StateInactive]}, []int64{2, 2})
}

func testCrashLosesNoConfirmedWrite(t *testing.T, db database) {
	if db.server.Kind == testsql.PgBouncer {
		t.Skip("the pooler only adds a pause before it connects again")
	}
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	for i := range 10 {
		f.record(strconv.Itoa(i), 0)
	}
	db.server.Crash()
	f.Published(f.ctx, "p", core.Outgoing{Job: f.newPublish("during the outage")})
	err := f.Flush(f.ctx)
	must(t, db.server.Restart())
	equal(t, "the write has failed", err != nil, true)
	db.Pool().Reset()
	must(t, f.Flush(f.ctx))
	equal(t, "jobs", len(f.matches(Query{})), 11)
}

func testStalledWriterIsEnded(t *testing.T, db database) {
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	f.record("earlier", 0)
	stalled, err := db.connect(t).Pool().Begin(f.ctx)
	must(t, err)
	defer func() { _ = stalled.Rollback(f.ctx) }() // its session has ended
	_, err = stalled.Exec(f.ctx, "SELECT pg_advisory_xact_lock($1::text::regclass::oid::int, 0)", pgsql.Qualify(db.Schema(), "consumer_tracking_writes"))
	must(t, err)

	equal(t, "what a reader sees meanwhile", f.matches(Query{}), []string{"earlier"})
	f.Published(f.ctx, "p", core.Outgoing{Job: f.newPublish("j")})
	for tries := 1; f.Flush(f.ctx) != nil && tries < 10; tries++ {
		equal(t, "healthy", f.Healthy(), false)
	}
	f.wantState("j", StateInactive)
}

func testCheckNamesAMissingMigration(t *testing.T, db database) {
	f := withoutLoops(t, NewPostgresStore(db), Options{})
	must(t, f.Check(f.ctx))
	db.DB = testsql.OpenTables(t, db.server.Empty(t).URL)
	err := withoutLoops(t, NewPostgresStore(db), Options{}).Check(f.ctx)
	if !core.IsSetup(err) || !strings.Contains(err.Error(), "consumer db migrate") {
		t.Fatalf("error = %v, want the advice to migrate", err)
	}
}
