package track

import (
	"strconv"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

func testDamagedEntryIsReported(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	f.record("j", 0)
	db.exec(t, `UPDATE {schema}.consumer_tracking_records SET attempts = '7'`)
	_, err := f.Get(f.ctx, "j")
	if err == nil || !strings.Contains(err.Error(), "unreadable") {
		t.Fatalf("error = %v, want one for an unreadable value", err)
	}
}

func testFullDiskLosesNothing(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	f.record("earlier", 0)
	db.exec(t, `CREATE FUNCTION {schema}.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER refuse BEFORE INSERT ON {schema}.consumer_tracking_records EXECUTE FUNCTION {schema}.refuse()`)
	f.Published(f.ctx, "p", core.Outgoing{Job: f.newPublish("j")})
	err := f.Flush(f.ctx)
	earlier, readErr := f.Get(f.ctx, "earlier")
	db.exec(t, "DROP FUNCTION {schema}.refuse CASCADE")
	equal(t, "error, and a read", []any{pgsql.Code(err), f.Healthy(), earlier.ID, readErr}, []any{pgsql.CodeDiskFull, false, "earlier", nil})

	testenv.Must(t, f.Flush(f.ctx))
	counts, err := f.Counts(f.ctx, "", "")
	testenv.Must(t, err)
	equal(t, "number and count", []int64{f.get("j").Seq, counts[tracking.StateInactive]}, []int64{2, 2})
}

func testCrashLosesNoConfirmedWrite(t *testing.T, db database) {
	if db.server.Kind == testsql.PgBouncer {
		t.Skip("the pooler only adds a pause before it connects again")
	}
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	for i := range 10 {
		f.record(strconv.Itoa(i), 0)
	}
	db.server.Crash()
	f.Published(f.ctx, "p", core.Outgoing{Job: f.newPublish("during the outage")})
	err := f.Flush(f.ctx)
	testenv.Must(t, db.server.Restart())
	equal(t, "the write has failed", err != nil, true)
	db.Pool().Reset()
	testenv.Must(t, f.Flush(f.ctx))
	equal(t, "jobs", len(f.matches(tracking.Query{})), 11)
}

func testLockedRecordHoldsUpNoOther(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	var outcomes []*update
	for _, id := range numbers(20) {
		outcomes = append(outcomes, f.runUpdate("p", f.enqueue("p", f.newPublish(id)), core.OutcomeSuccess))
	}
	session, err := db.connect(t).Pool().Begin(f.ctx)
	testenv.Must(t, err)
	defer func() { _ = session.Rollback(f.ctx) }() // The test has ended it, unless it has failed.
	_, err = session.Exec(f.ctx, db.Qualify("SELECT FROM {schema}.consumer_tracking_records WHERE id = '7' FOR UPDATE"))
	testenv.Must(t, err)

	f.send(outcomes...)
	equal(t, "waiting jobs, and health", []any{f.matches(tracking.Query{State: tracking.StateInactive}), f.Healthy()}, []any{[]string{"7"}, true})
	err = f.Cancel(f.ctx, "7")
	if err == nil || !strings.Contains(err.Error(), `has locked the record of job "7"`) {
		t.Errorf("a cancellation returned %v", err)
	}
	equal(t, "written while it is locked", f.buffer.writeParked(f.ctx), false)

	testenv.Must(t, session.Rollback(f.ctx))
	equal(t, "written afterwards", f.buffer.writeParked(f.ctx), true)
	equal(t, "complete jobs, and buffered bytes", []int64{countOf(f, tracking.StateComplete), int64(f.buffer.bytes)}, []int64{20, 0})
}

func testCheckNamesAMissingMigration(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	testenv.Must(t, f.Check(f.ctx))
	db.DB = testsql.OpenTables(t, db.server.Empty(t).URL)
	err := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{}).Check(f.ctx)
	if !setuperr.Is(err) || !strings.Contains(err.Error(), "consumer db migrate") {
		t.Fatalf("error = %v, want the advice to migrate", err)
	}
}
