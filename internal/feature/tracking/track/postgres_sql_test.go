package track

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

// The column attempts has each error, for readers in SQL. The server's compression stores a repeat as a reference.
func testRepeatedErrorTakesLittleSpace(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	var trace string
	for len(trace) < maxTextBytes {
		trace += fmt.Sprintf("\tat %x (%x.js)\n", rand.Uint64(), rand.Uint64())
	}
	trace = trace[:maxTextBytes]
	job := newJob("a", "t", "{}")
	for job.Attempt = 1; job.Attempt <= 25; job.Attempt++ {
		u := f.runUpdate("p", job, core.OutcomeRequeued)
		u.Attempt.Error = trace
		testenv.Must(t, f.buffer.write(f.ctx, []*update{u}))
	}
	const selectAttempts = "SELECT count(*)::text FROM {schema}.consumer_tracking_records, json_array_elements(attempts) a WHERE a ->> 'error' = error"
	equal(t, "attempts with the error", db.column(t, selectAttempts), []string{"25"})
	size, err := strconv.Atoi(db.column(t, "SELECT pg_column_size(attempts)::text FROM {schema}.consumer_tracking_records")[0])
	testenv.Must(t, err)
	if size > 2*maxTextBytes {
		t.Errorf("25 attempts take %d bytes, which is more than two copies of their error", size)
	}
}

func testJobsCanBeReadWithSQL(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	job := f.enqueue("orders", f.order("order-7", "4711"))
	failure := f.runUpdate("orders", job, core.OutcomeDead)
	failure.Attempt.Error = "card declined"
	failure.Reason = "permanent"
	failure.Progress = newProgress(1, 4, []byte(`{"page": 2}`))
	failure.Result = []byte(`{"charged": false}`)
	f.send(failure)
	f.Published(f.ctx, "p", core.Outgoing{Job: f.newPublish("waiting"), Delay: time.Hour})
	f.record("gone", 0)
	testenv.Must(t, f.Remove(f.ctx, "gone"))

	rows := db.column(t, `SELECT concat_ws('|', id, seq, process, type, state, attempt, max_attempts, error, reason,
		job #>> '{payload,orderId}', attempts #>> '{0,error}', progress_percent, progress_data ->> 'page', result ->> 'charged', control,
		round(extract(epoch FROM run_at - updated_at) / 3600))
		FROM {schema}.consumer_tracking_records WHERE NOT removed ORDER BY seq`)
	equal(t, "rows", rows, []string{
		"order-7|1|orders|t|dead|1|3|card declined|permanent|4711|card declined|25|2|false",
		"waiting|2|p|t|delayed|0|3|0|1",
	})
}

func testColumnsAreTheTruth(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	f.send(f.runOf("j", 1, core.OutcomeSuccess))
	db.exec(t, `UPDATE {schema}.consumer_tracking_records SET state = 'dead', error = 'edited', result = '[1]', progress_percent = 7`)
	job := f.get("j")
	equal(t, "job", []any{job.State, job.Error, string(job.Result), job.Progress.Percent}, []any{tracking.StateDead, "edited", "[1]", 7})
}

func testValuesKeepTheirBytes(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	deep := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	for value, seenBySQL := range map[string]string{
		`1.50`: "1.50", `"a\u0000b"`: "a\uFFFDb", `"a\\u0000"`: `a\u0000`, `"\ud83d"`: "\uFFFD", `"\uD83D\uDE00"`: "😀", `"\udc00\ud83d"`: "\uFFFD\uFFFD",
		"\"\xff\"": "\uFFFD", `{ "b":1,  "b":2 }`: `{ "b":1,  "b":2 }`, `1e999999`: "1e999999", deep: "",
	} {
		id := jobid.New()
		job := f.order(id, value)
		outcome := f.runUpdate("p", job, core.OutcomeSuccess)
		outcome.Result = job.Payload
		outcome.Progress = newProgress(1, 2, job.Payload)
		f.send(outcome)
		stored, err := f.store.loadKey(f.ctx, id)
		testenv.Must(t, err)
		equal(t, "envelope", string(stored.Envelope), string(outcome.StoredEnvelope()))
		equal(t, "values", []string{string(stored.Result), string(stored.Progress.Data)}, []string{string(job.Payload), string(job.Payload)})
		seen := db.column(t, `SELECT coalesce(unnest, '') FROM {schema}.consumer_tracking_records,
			unnest(ARRAY[job #>> '{payload,orderId}', result ->> 'orderId', progress_data ->> 'orderId']) WHERE id = '`+id+`'`)
		equal(t, "what SQL sees", seen, []string{seenBySQL, seenBySQL, seenBySQL})
	}
}

func testCountsFollowSQL(t *testing.T, db database) {
	f := withoutLoops(t, tracking.NewPostgresStore(db), tracking.Options{})
	for _, id := range numbers(6) {
		f.record(id, 0)
		testenv.Must(t, f.AddLog(f.ctx, id, "line"))
	}
	testenv.Must(t, f.Remove(f.ctx, "0"))
	db.exec(t, "DELETE FROM {schema}.consumer_tracking_records WHERE id < '3'")
	equal(t, "after a DELETE", []int{int(countOf(f, tracking.StateInactive)), db.count(t, "logs")}, []int{3, 3})

	f.maintainAfter(0)
	db.exec(t, "UPDATE {schema}.consumer_tracking_records SET state = 'delayed' WHERE id = '3'")
	db.exec(t, "UPDATE {schema}.consumer_tracking_counts SET jobs = 100")
	db.exec(t, "SELECT {schema}.consumer_count_records('{schema}.consumer_tracking_records')")
	equal(t, "after a rebuild", []int64{countOf(f, tracking.StateInactive), countOf(f, tracking.StateDelayed)}, []int64{2, 1})

	f.record("not collected", 0)
	db.exec(t, "TRUNCATE {schema}.consumer_tracking_records")
	equal(t, "after a TRUNCATE", []int{int(countOf(f, tracking.StateInactive)), int(countOf(f, tracking.StateDelayed)), db.count(t, "logs")}, []int{0, 0, 0})
	f.record("new", 0)
	f.maintainAfter(0)
	equal(t, "with a new job", countOf(f, tracking.StateInactive), 1)
}

// spellings are JSON values that a filter may or may not take for each other.
var spellings = []string{
	`4711`, `"4711"`, `4711.0`, `4.711E+3`, `4.711e0003`, `"\u0034711"`, `"4711.0"`, `47110`, `0`, `-0.0`, `0e5`, `1e99999999999`, `1e120`,
	`9007199254740993`, `true`, `"true"`, `null`, `""`, `[4711]`, `{"a": 4711}`, `"acme"`, `"Acme Inc"`, `"a\u0063me"`, `"Zo\u00eb a\/b"`, `"Zoë a/b"`,
	`"a\u0000cme"`, `"\ud800"`, `"\u212aelvin"`, `"` + strings.Repeat("x", 3000) + `"`, `"` + strings.Repeat("x", 3001) + `"`, `4711` + `.` + strings.Repeat("0", 200),
}

func testSearchAgreesWithTheMemoryStore(t *testing.T, db database) {
	options := tracking.Options{MaxValueSize: 4096}
	want := withoutLoops(t, tracking.NewMemoryStore(), options)
	got := withoutLoops(t, tracking.NewPostgresStore(db), options)
	random := rand.New(rand.NewPCG(1, 2))
	for i, value := range append(spellings, `"`+strings.Repeat("too large", 1000)+`"`) {
		job := want.order(strconv.Itoa(i), value, "tenant", pick(random, "acme", "other"), "priority", pick(random, "high", "normal"))
		job.Payload = fmt.Appendf(nil, `{"orderId": %s, "items": [{"{schema}.'\\": %[1]s}]}`, value)
		u := want.runUpdate(pick(random, "p", "q"), job, pick(random, core.OutcomeSuccess, core.OutcomeDead))
		u.Attempt.Error = pick(random, "", "Card declined")
		want.send(u)
		got.send(u)
	}
	db.buildIndexes(t, "meta.tenant", `payload.items.0.{schema}\.'\`)
	queries := []tracking.Query{{Cause: errtext.CauseID("t", "Card declined")}, {Priority: new(core.PriorityHigh)}, {Where: "meta.tenant=acme payload.orderId=4711"}}
	for _, value := range spellings {
		for _, field := range []string{"payload.orderId", `payload.items.0.{schema}\.'\`, "payload.items.0", "meta.tenant"} {
			queries = append(queries, tracking.Query{Where: field + "=" + value})
		}
	}
	for _, text := range []string{"ACME", "a/b", "zoë", "kelvin", "4711", `"orderId": 4711`, "declined", "\x00", "ë"} {
		queries = append(queries, tracking.Query{Text: text})
	}
	for _, q := range queries {
		q.Process = pick(random, "", "", "p")
		q.State = pick(random, "", "", tracking.StateDead)
		q.Ascending = random.IntN(2) == 0
		q.Limit = 1 + random.IntN(3)
		name := fmt.Sprintf("%.200v", q)
		equal(t, name, got.matches(q), want.matches(q))
		q.Limit = MaxPageSize
		wantPage, _ := want.List(want.ctx, q)
		gotPage, _ := got.List(got.ctx, q)
		equal(t, "unchecked in "+name, gotPage.Unchecked, wantPage.Unchecked)
	}
}

// countedDB counts transactions.
type countedDB struct {
	database
	transactions atomic.Int64
}

func (d *countedDB) StoreDB() pgsql.DB { return d }

func (d *countedDB) Acquire(ctx context.Context) (pgsql.Conn, error) {
	d.transactions.Add(1)
	return d.database.Acquire(ctx)
}

// insertFinished adds n complete jobs of the process p that have ended two days ago. The orderId of each is its number.
func (d database) insertFinished(t *testing.T, n int) {
	d.exec(t, `INSERT INTO {schema}.consumer_tracking_records (id, process, type, state, has_payload, has_meta, job, created_at, finished_at, due_at)
		SELECT i, 'p', 't', 'complete', true, true, format('{"jobType":"t","payload":{"orderId":%s,"amount":%1$s}}', i)::json,
			now() - interval '2 days', now() - interval '2 days', now() - interval '1 day'
		FROM generate_series(1, `+strconv.Itoa(n)+`) i`)
	d.exec(t, "SELECT {schema}.consumer_count_records('{schema}.consumer_tracking_records')")
}

func testSearchRunsInFewStatements(t *testing.T, db database) {
	if db.server.Kind != testsql.Postgres {
		t.Skip("the other tests run the same statements")
	}
	const records = 100_010 // One statement compares 100,000.
	db = newDatabase(t, db.server)
	db.insertFinished(t, records)
	counted := &countedDB{database: db}
	f := withoutLoops(t, tracking.NewPostgresStore(counted), tracking.Options{MaxValueSize: 1 << 20})
	equal(t, "the oldest", f.matches(tracking.Query{Where: "payload.amount=3"}), []string{"3"})
	equal(t, "transactions", counted.transactions.Load(), 5)
	refs, _ := f.selected(tracking.Selection{Text: "100009", State: tracking.StateComplete})
	equal(t, "selected", len(refs), 1)
}

func testMissingIndexIsNamed(t *testing.T, db database) {
	db = newDatabase(t, db.server)
	db.insertFinished(t, 10_000) // Such a table is indexed concurrently.
	fields, err := recordstore.IndexedFields(orderIndex, false)
	testenv.Must(t, err)
	missing, err := pgrecord.MissingIndexes(t.Context(), db.StoreDB(), fields)
	testenv.Must(t, err)
	equal(t, "missing indexes", len(missing), 2)
	db.exec(t, missing[0].Create(""))
	db.buildIndexes(t, orderIndex...)
	missing, err = pgrecord.MissingIndexes(t.Context(), db.StoreDB(), fields)
	testenv.Must(t, err)
	equal(t, "missing indexes afterwards", missing, nil)
}

func testOneHostExpiresInLargeBatches(t *testing.T, db database) {
	const records = 12_000
	db.insertFinished(t, records)
	counted := &countedDB{database: db}
	f := withoutLoops(t, tracking.NewPostgresStore(counted), tracking.Options{MaxValueSize: 1 << 20})
	expiry := recordstore.Expiry{Process: "p", State: "complete", Limit: 10, Now: time.Now()}

	other := pgsql.Begin(db.connect(t))
	defer other.Close()
	testenv.Must(t, other.Send(f.ctx, pgsql.Exec("SELECT pg_advisory_xact_lock($1::text::regclass::oid::int, 0)", db.Qualify("{schema}.consumer_tracking_records"))))
	result, err := f.store.Database().Expire(f.ctx, expiry)
	testenv.Must(t, err)
	equal(t, "beside another host", []any{result.GotLock, db.count(t, "records")}, []any{false, records})
	testenv.Must(t, other.Commit(f.ctx))

	before := counted.transactions.Load()
	var scan scanState
	for scan.resumeAt.IsZero() {
		testenv.Must(t, f.scanStep(f.ctx, retentionScan{process: "p", state: tracking.StateComplete}, &scan, time.Now()))
	}
	equal(t, "transactions", counted.transactions.Load()-before, 4)
	equal(t, "rows, and their count", []int{db.count(t, "records"), int(countOf(f, tracking.StateComplete))}, []int{0, 0})
}
