package e2e

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// postgresServers are shared by the tests of a package. Tests that stop a server start their own.
var postgresServers testsql.Package

// Postgres is one test's schema.
type Postgres struct {
	Server *testsql.Server
	DB     testsql.DB
	disk   *disk // set on a Private broker
}

var _ Private = (*Postgres)(nil)

// NewPostgres returns a Broker on the shared server of a kind.
func NewPostgres(t *testing.T, kind testsql.Kind) *Postgres {
	t.Helper()
	testenv.Transport(t, "postgres")
	return NewPostgresOn(t, postgresServers.Server(t, kind))
}

// NewPostgresOn returns a Broker in a new, migrated schema.
func NewPostgresOn(t *testing.T, server *testsql.Server) *Postgres {
	t.Helper()
	return &Postgres{Server: server, DB: server.Connect(t, server.TransportURL(t))}
}

// NewPrivatePostgres starts a server on a small disk.
func NewPrivatePostgres(t *testing.T) *Postgres {
	t.Helper()
	testenv.Transport(t, "postgres")
	d := newDisk(t)
	os.Chmod(filepath.Dir(d.dir), 0o755) // root runs the server as another user
	os.Chmod(d.dir, 0o755)
	b := NewPostgresOn(t, testsql.StartIn(t, testsql.Postgres, d.dir))
	b.disk = d
	return b
}

var (
	redisOptions = regexp.MustCompile(`(?m)^( +)redis: \{([^"\n]*)\}$`)
	leaseOption  = regexp.MustCompile(`lease: \w+`)
)

// Translate implements Broker.
func (b *Postgres) Translate(config string) string {
	config = redisOptions.ReplaceAllStringFunc(config, func(line string) string {
		indent, _, _ := strings.Cut(line, "redis")
		return indent + "postgres: {" + leaseOption.FindString(line) + "}"
	})
	return strings.NewReplacer("REDIS", b.DB.URL, "redis: {url", "pg: {url", "transport: redis", "transport: pg").Replace(config)
}

// Push implements Broker.
func (b *Postgres) Push(t *testing.T, queue string, bodies []string) {
	t.Helper()
	raw := make([][]byte, len(bodies))
	for i, body := range bodies {
		raw[i] = append([]byte{}, body...)
	}
	b.exec(t, "INSERT INTO consumer_jobs (queue, body) SELECT $1, unnest($2::bytea[])", queue, raw)
}

// PushDead implements Broker.
func (b *Postgres) PushDead(t *testing.T, queue string, bodies []string) {
	t.Helper()
	records, ids := make([][]byte, len(bodies)), make([]string, len(bodies))
	for i, body := range bodies {
		records[i], ids[i] = []byte(exhaustedRecord(body, queue, b.Transport())), IDOf(body)
	}
	b.exec(t, `INSERT INTO consumer_dead_jobs (job_row, claim, queue, job_id, job_type, reason, error, record)
		SELECT 0, 0, $1, id, 'play.job', 'exhausted', 'it failed', record FROM unnest($2::text[], $3::bytea[]) AS letter (id, record)`, queue, ids, records)
}

func (b *Postgres) exec(t *testing.T, query string, args ...any) {
	t.Helper()
	_, err := b.DB.Pool.ExecContext(t.Context(), query, args...)
	if err != nil {
		t.Fatal(err)
	}
}

// read returns a queue's bodies and records by state, from one snapshot.
func (b *Postgres) read(t *testing.T, queue string) map[string][]string {
	t.Helper()
	const everything = `SELECT CASE WHEN owner <> 0 THEN 'running' WHEN due_at > now() THEN 'delayed' ELSE 'ready' END, body, id
		FROM consumer_jobs WHERE queue = $1
		UNION ALL SELECT 'dead', record, id FROM consumer_dead_jobs WHERE queue = $1 ORDER BY id`
	rows, err := b.DB.Pool.QueryContext(t.Context(), everything, queue)
	if err != nil {
		t.Fatalf("read queue %s: %v", queue, err)
	}
	defer rows.Close()
	byState := map[string][]string{}
	for err == nil && rows.Next() {
		var state, body string
		err = rows.Scan(&state, &body, new(sql.NullInt64))
		byState[state] = append(byState[state], body)
	}
	if err != nil || rows.Err() != nil {
		t.Fatalf("read queue %s: %v, %v", queue, err, rows.Err())
	}
	return byState
}

// Contents implements Broker.
func (b *Postgres) Contents(t *testing.T, queue string) Contents {
	t.Helper()
	byState := b.read(t, queue)
	for _, bodies := range byState {
		for i, body := range bodies {
			bodies[i] = IDOf(body)
		}
	}
	return Contents{Ready: byState["ready"], Delayed: byState["delayed"], Processing: byState["running"], Dead: byState["dead"]}
}

// DeadLetters implements Broker.
func (b *Postgres) DeadLetters(t *testing.T, queue string) (found []DeadLetter) {
	t.Helper()
	for _, text := range b.read(t, queue)["dead"] {
		found = append(found, parseDeadLetter(t, text))
	}
	return found
}

// Counts implements Broker.
func (b *Postgres) Counts(t *testing.T, queue string) (ready, dead int) {
	t.Helper()
	const counts = `SELECT (SELECT count(*) FROM consumer_jobs WHERE queue = $1 AND owner IS NULL AND due_at <= now()),
		(SELECT count(*) FROM consumer_dead_jobs WHERE queue = $1)`
	err := b.DB.Pool.QueryRowContext(t.Context(), counts, queue).Scan(&ready, &dead)
	if err != nil {
		t.Fatal(err)
	}
	return ready, dead
}

func (b *Postgres) empty(t *testing.T, queue string, _ func() int) func() bool {
	return func() (empty bool) {
		// The first query after a restart meets a closed connection.
		err := b.DB.Pool.QueryRowContext(t.Context(), "SELECT NOT EXISTS (SELECT FROM consumer_jobs WHERE queue = $1)", queue).Scan(&empty)
		return err == nil && empty
	}
}

// Addr implements Broker.
func (b *Postgres) Addr() string { return b.Server.Addr() }

// Proxy implements Broker.
func (b *Postgres) Proxy(t *testing.T) *testproxy.Proxy { return testproxy.Start(t, b.Addr()) }

// CanPeek implements Broker.
func (*Postgres) CanPeek() bool { return true }

// DeadLettersAtomically implements Broker.
func (*Postgres) DeadLettersAtomically() bool { return true }

// ReplaysAtomically implements Broker.
func (*Postgres) ReplaysAtomically() bool { return true }

// URL implements Broker.
func (b *Postgres) URL() string { return b.DB.URL }

// Transport implements Broker.
func (*Postgres) Transport() string { return "pg" }

// Queue implements Broker.
func (*Postgres) Queue(name string) string { return name }

// Fresh implements Private.
func (b *Postgres) Fresh(t *testing.T) Private {
	another := NewPostgresOn(t, b.Server)
	another.disk = b.disk
	return another
}

// Version implements Private.
func (b *Postgres) Version() string {
	return fmt.Sprint("PostgreSQL ", b.DB.Column("SELECT split_part(current_setting('server_version'), ' ', 1)")[0])
}

// Kill implements Private.
func (b *Postgres) Kill() { b.Server.Crash() }

// Stop implements Private.
func (b *Postgres) Stop() { b.Server.Stop() }

// Pause implements Private.
func (b *Postgres) Pause(t *testing.T) {
	b.Server.Pause()
	t.Cleanup(b.Server.Resume) // a frozen server would block its own shutdown
}

// Resume implements Private.
func (b *Postgres) Resume(*testing.T) { b.Server.Resume() }

// Restart implements Private.
func (b *Postgres) Restart(t *testing.T) {
	t.Helper()
	err := b.Server.Restart()
	if err != nil {
		t.Fatal(err)
	}
}

// Sync implements Private.
func (*Postgres) Sync(*testing.T) {}

// FillDisk also makes the server need a new log file, since a queue's pages have room for a long time.
func (b *Postgres) FillDisk(t *testing.T) {
	t.Helper()
	b.disk.fill(t)
	const segments = 16 // more than the disk has
	for range segments {
		_, err := b.DB.Pool.ExecContext(t.Context(), "SELECT pg_logical_emit_message(true, 'test', ''), pg_switch_wal()")
		if err != nil {
			return
		}
	}
	t.Fatal("the server still writes to a full disk")
}

// FillDiskExceptLog leaves the server running on the rest of its log segment. Only writes that need a new page fail.
func (b *Postgres) FillDiskExceptLog(t *testing.T) {
	t.Helper()
	b.exec(t, "SELECT pg_switch_wal(), pg_logical_emit_message(true, 'test', '')")
	b.disk.fill(t)
}

// FreeDisk also restarts the server, because PostgreSQL exits when it cannot write its log.
func (b *Postgres) FreeDisk(t *testing.T) {
	t.Helper()
	b.disk.free(t)
	b.Kill()
	b.Restart(t)
}
