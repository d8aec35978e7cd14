package postgres

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

// diagnose returns the findings as lines "severity check: message; fix".
func (f *fixture) diagnose(d *Driver) string {
	f.t.Helper()
	findings, err := d.Diagnose(f.t.Context(), f.binding)
	testenv.Must(f.t, err)
	return linesOf(f.t, findings)
}

func linesOf(t testing.TB, findings []transport.Finding) string {
	var lines strings.Builder
	for _, finding := range findings {
		if finding.Severity != transport.SeverityOK && (finding.Consequence == "" || finding.Fix == "") {
			t.Errorf("%+v lacks a consequence or a fix", finding)
		}
		fmt.Fprintf(&lines, "%s %s: %s; %s\n", finding.Severity, finding.Check, finding.Message, finding.Fix)
	}
	return lines.String()
}

func checkLines(t testing.TB, lines string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(lines, want) {
			t.Errorf("%q is not in:\n%s", want, lines)
		}
	}
}

func TestDoctorPassesASoundDatabase(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		pooler := "ok pooler"
		if f.server.Kind == testsql.PgBouncer {
			pooler = "info pooler"
		}
		checkLines(t, f.diagnose(d), "ok version", pooler, "ok tls", "ok durability", "ok locks", "ok vacuum", "ok snapshot", "ok permissions")
		checkLines(t, linesOf(t, d.StoreServer().Diagnose(t.Context(), "")), "ok durability", "ok locks", "ok vacuum", "ok snapshot")
	})
}

func TestDoctorNamesWhatIsWrongWithTheTables(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		admin, d := f.server.Connect(t, f.url), f.open(steady)
		f.exec(`ALTER TABLE {schema}.consumer_dead_jobs SET UNLOGGED, SET (autovacuum_enabled = off)`)
		f.exec(`INSERT INTO {schema}.consumer_dead_jobs (job_row, claim, queue, job_id, job_type, reason, error, record) VALUES (1, 1, '', '', '', '', '', '')`)
		f.exec(`DELETE FROM {schema}.consumer_dead_jobs`)
		f.db.Pool().Reset() // a session reports its statistics when it ends
		d.doctorLimits.DeadRows = 0
		await(t, "the dead row is reported", func() bool { return strings.Contains(f.diagnose(d), "consumer_dead_jobs has 1 dead rows") })
		checkLines(t, f.diagnose(d), "data_loss durability: the table", "consumer_dead_jobs SET LOGGED", "warning vacuum: autovacuum is off for")

		f.exec(`CREATE INDEX half_built ON {schema}.consumer_jobs (priority)`)
		f.exec(`UPDATE pg_index SET indisvalid = false WHERE indexrelid = '{schema}.half_built'::regclass`)
		checkLines(t, f.diagnose(d), "half_built is invalid")

		reader, _ := admin.NewUser("SELECT ON consumer_transport_migrations")
		checkLines(t, f.diagnose(openURL(t, reader.URL, steady)), "error permissions", "GRANT", "ok locks")
		checkLines(t, f.diagnose(openURL(t, f.server.Empty(t).URL, steady)), "error permissions", "consumer db migrate")
		checkLines(t, f.diagnose(openURL(t, admin.URLWith("default_transaction_read_only=on&synchronous_commit=off"), steady)),
			"error writable: default_transaction_read_only", "data_loss durability: synchronous_commit is off")

		migration := f.begin()
		migration.exec(`LOCK TABLE {schema}.consumer_jobs`)
		d.doctorLimits.LockAge = 0
		checkLines(t, f.diagnose(d), fmt.Sprintf("error locks: process %d (user test, application consumer, idle in transaction) holds the lock AccessExclusiveLock on", migration.Conn().PgConn().PID()))
	})
}

func TestDoctorNamesWhatIsWrongWithTheServer(t *testing.T) {
	args := []string{"-c", "fsync=off", "-c", "full_page_writes=off", "-c", "autovacuum=off", "-c", "max_prepared_transactions=1"}
	onOwnServers(t, directKinds, args, func(t *testing.T, server *testsql.Server) {
		f := newFixture(t, server)
		d := f.open(steady)
		checkLines(t, f.diagnose(d), "data_loss durability: fsync is off", "warning durability: full_page_writes is off",
			"warning vacuum: autovacuum does not run", "ok snapshot: no other snapshot")

		report := f.begin()
		report.exec(`SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET LOCAL application_name = 'report'; SELECT 1`)
		session := fmt.Sprintf("the transaction of process %d (user test, application report, idle in transaction) holds a snapshot", report.Conn().PgConn().PID())
		checkLines(t, f.diagnose(d), "ok snapshot: "+session)
		d.doctorLimits.SnapshotAge = 0
		checkLines(t, f.diagnose(d), "warning snapshot: "+session, "pg_terminate_backend")
		report.rollback()

		f.begin().exec(`PREPARE TRANSACTION 'forgotten'`)
		standby := followAsStandby(t, f, "replica")
		d.doctorLimits.Transactions = -1
		await(t, "the standby's feedback has arrived", func() bool { return strings.Contains(f.diagnose(d), "warning snapshot: the replication slot replica") })
		testenv.Must(t, standby.Close(t.Context()))
		followAsStandby(t, f, "")
		await(t, "the standby's feedback has arrived", func() bool { return strings.Contains(f.diagnose(d), "warning snapshot: the standby reporting") })
		checkLines(t, f.diagnose(d), "warning snapshot: the prepared transaction 'forgotten'", "info replication: the standbys are asynchronous")
	})
}

// followAsStandby streams the server's log, through a new slot unless that is "", and asks the server to keep
// the rows that are visible now.
func followAsStandby(t *testing.T, f *fixture, slot string) *pgconn.PgConn {
	var position string
	var xid int64
	testenv.Must(t, broker.Run(t.Context(), f.db, pgsql.Exec(`SELECT pg_current_wal_flush_lsn()::text, pg_current_xact_id()::text::bigint`).Into(&position, &xid)))
	command := "START_REPLICATION " + position
	if slot != "" {
		f.exec(`SELECT pg_create_physical_replication_slot($1)`, slot)
		command = "START_REPLICATION SLOT " + slot + " " + position
	}
	conn, err := pgconn.Connect(t.Context(), f.server.Connect(t, f.url).URLWith("replication=true&application_name=reporting"))
	testenv.Must(t, err)
	closeAtEnd(t, conn)
	conn.Frontend().Send(&pgproto3.Query{String: command})
	testenv.Must(t, conn.Frontend().Flush())
	_, err = conn.ReceiveMessage(t.Context())
	testenv.Must(t, err)
	feedback := make([]byte, 25) // its type, a time, and two pairs of a transaction and its epoch
	feedback[0] = 'h'
	binary.BigEndian.PutUint32(feedback[9:], uint32(xid))
	conn.Frontend().Send(&pgproto3.CopyData{Data: feedback})
	testenv.Must(t, conn.Frontend().Flush())
	return conn
}
