package workers

import (
	"fmt"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// These names have characters that SQL, its placeholders and LATIN1 treat specially.
const (
	oddSchema = `Größe 世😀 %s {} $1 ? :a \"`
	oddQueue  = `订单 '%s?`
)

// postgresQueue is a migrated schema of the PostgreSQL transport.
type postgresQueue struct {
	testsql.DB
	lab      *e2e.Lab
	table    string
	producer string // the URL of a user who may only insert
	options  string // of PostgresQueue, as JSON
}

func newPostgresQueue(t *testing.T, server *testsql.Server) postgresQueue {
	q := postgresQueue{
		DB:       server.Connect(t, "postgres://test@"+server.Addr()+"/postgres"),
		lab:      e2e.NewBareLab(t, nil),
		table:    pgsql.Qualify(oddSchema, "consumer_jobs"),
		producer: "postgres://producer@" + server.Addr() + "/postgres",
		options:  fmt.Sprintf(`{"queue":%q,"schema":%q}`, oddQueue, oddSchema),
	}
	q.lab.Configure(fmt.Sprintf(`
transports:
  pg: {url: %q}
processes:
  play: {transport: pg, queue: %q, priority: levels, log_success: true}
handlers:
  "*": {log: {}}
state: {transport: pg}
`, q.URL+"?schema="+url.PathEscape(oddSchema), oddQueue))
	code, _, stderr := q.lab.Run(e2e.Stock, "db", "migrate")
	if code != 0 {
		t.Fatal(stderr)
	}
	q.exec(t, "CREATE USER producer PASSWORD 'unused'")
	q.exec(t, "GRANT USAGE ON SCHEMA "+pgsql.Quote(oddSchema)+" TO producer")
	q.exec(t, "GRANT INSERT ON "+q.table+" TO producer")
	return q
}

// exec runs a statement in which ? is no placeholder.
func (q postgresQueue) exec(t *testing.T, statement string) {
	t.Helper()
	_, err := q.Pool.ExecContext(t.Context(), statement)
	testenv.Must(t, err)
}

// takeDirectJobs checks that the table holds exactly directJobs, and empties it.
func (q postgresQueue) takeDirectJobs(t *testing.T) {
	t.Helper()
	bodies := q.Column("SELECT convert_from(body, 'UTF8') FROM " + q.table + " ORDER BY id")
	checkDirectJobs(t, bodies)
	for i, body := range bodies {
		contains(t, body, `"publishId":"`)
		if strings.Contains(body, `"dueAt":`) != (i == 2) {
			t.Errorf("only the delayed job has meta.dueAt: %s", body)
		}
	}
	got := q.Column("SELECT concat_ws(' ', queue, priority, round(extract(epoch FROM due_at - now()) / 1800) / 2.0 = 1) FROM " + q.table + " ORDER BY id")
	want := []string{oddQueue + " 0 f", oddQueue + " 2 f", oddQueue + " 0 t"}
	if !slices.Equal(got, want) {
		t.Errorf("queue, priority and whether due in an hour: got %q, want %q", got, want)
	}
	q.exec(t, "DELETE FROM "+q.table)
}

// mixedJobs are more than fit one statement: one of each level, two with one unique key, and 1,200 others.
var mixedJobs = slices.Concat([]string{
	`{"type":"t","priority":"critical"}`, `{"type":"t","priority":"high"}`, `{"type":"t","priority":"medium"}`,
	`{"type":"t","priority":"normal"}`, `{"type":"t","priority":"low"}`,
	`{"type":"t","meta":{"uniqueKey":"k","uniqueForMs":3600000}}`, `{"type":"t","meta":{"uniqueKey":"k","uniqueForMs":3600000}}`,
}, slices.Repeat([]string{`{"type":"t"}`}, 1200))

// runMixedJobs checks that a host runs mixedJobs except for the duplicate.
func (q postgresQueue) runMixedJobs(t *testing.T) {
	t.Helper()
	contains(t, strings.Join(q.Column("SELECT priority FROM "+q.table+" ORDER BY id LIMIT 5"), " "), "3 2 1 0 -1")
	host := q.lab.Start(e2e.Stock, nil, "run", "--all")
	e2e.Eventually(t, patience, "the queue is empty", func() bool { return q.IsEmpty(q.table) })
	host.Stop(patience)
	done := count(host, "job.done")
	if done != len(mixedJobs)-1 {
		t.Errorf("%d of %d jobs ran, of which one is a duplicate", done, len(mixedJobs))
	}
}

// answersDuplicates publishes as a user who may read the keys. publish returns the ids, with spaces between them.
func (q postgresQueue) answersDuplicates(t *testing.T, driver string, publish func(url, options, jobs string) string) {
	t.Helper()
	options := fmt.Sprintf(`{"queue":%q,"schema":%q,"process":"play"}`, oddQueue, oddSchema)
	unique := func(id, key string) string {
		return fmt.Sprintf(`{"type":"t","id":"%s-%s","meta":{"uniqueKey":"é/%s-%s","uniqueForMs":3600000}}`, driver, id, driver, key)
	}
	code, stored, stderr := q.lab.Run(e2e.Stock, "publish", "--process=play", "--type=t", "--meta=uniqueKey=é/"+driver+"-a")
	if code != 0 {
		t.Fatal(stderr)
	}
	jobs := []string{unique("1", "a"), unique("2", "b"), `{"type":"t","id":"plain"}`, unique("3", "b")}
	contains(t, publish(q.URL, options, "["+strings.Join(jobs, ",")+"]"), fmt.Sprintf("%s %s-2 plain %[2]s-2", strings.TrimSpace(stored), driver))
	if rows := q.Column("DELETE FROM " + q.table + " RETURNING id"); len(rows) != 3 {
		t.Errorf("%s has left %d jobs, want 3", driver, len(rows))
	}
}

func TestPHPPostgresQueueInsertsInTheApplicationsTransaction(t *testing.T) {
	dir := installPHP(t)
	jobs := strings.NewReplacer("max_attempts", "maxAttempts", "delay_ms", "delayMs").Replace(directJobs)
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		q := newPostgresQueue(t, server)
		for _, connection := range []string{"PDO", "DBAL", "Laravel"} {
			unmigrated := phpPublisher{dir: dir, kind: connection, address: q.producer, arguments: `{"queue":"q"}`}
			contains(t, unmigrated.publish(t, phpJobs(`{"type":"t"}`)), "the search_path has no table", "consumer db migrate")

			queue := phpPublisher{dir: dir, kind: connection, address: q.producer, arguments: q.options}
			contains(t, queue.publish(t, `{"end":"rollBack","jobs":`+jobs+`}`), "published plain urgent late")
			contains(t, queue.publish(t, phpJobs(`{"type":"t"}`, `{"type":"t","process":"mail"}`)), "InvalidArgumentException", "not mail")
			contains(t, queue.publish(t, `{"jobs":`+jobs+`}`), "published plain urgent late")
			q.takeDirectJobs(t)
			q.answersDuplicates(t, connection, func(url, options, jobs string) string {
				return phpPublisher{dir: dir, kind: connection, address: url, arguments: options}.publish(t, `{"jobs":`+jobs+`}`)
			})
		}
		phpPublisher{dir: dir, kind: "PDO", address: q.producer, arguments: q.options}.publish(t, phpJobs(mixedJobs...))
		q.runMixedJobs(t)
	})
}

func TestPythonPostgresQueueInsertsInTheApplicationsTransaction(t *testing.T) {
	t.Parallel()
	dir := pythonProject(t)
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		q := newPostgresQueue(t, server)
		drivers := []string{"psycopg", "psycopg2", "django", "session", "connection", "asyncpg"}
		if server.Kind != testsql.Postgres {
			drivers = drivers[:2]
		}
		for _, driver := range drivers {
			unmigrated := exec.CommandContext(t.Context(), python, "direct.py", driver, q.producer, `{"queue":"q","schema":"none"}`)
			unmigrated.Dir, unmigrated.Stdin = dir, strings.NewReader("[]")
			output, _ := unmigrated.CombinedOutput() // it ends with the error
			contains(t, string(output), "RuntimeError: the schema none has no table", "consumer db migrate")

			contains(t, execute(t, dir, directJobs, python, "direct.py", driver, q.producer, q.options), "plain urgent late")
			q.takeDirectJobs(t)
			q.answersDuplicates(t, driver, func(url, options, jobs string) string {
				return execute(t, dir, jobs, python, "direct.py", driver, url, options)
			})
		}
		execute(t, dir, "["+strings.Join(mixedJobs, ",")+"]", python, "direct.py", "psycopg", q.producer, q.options)
		q.runMixedJobs(t)
	})
}
