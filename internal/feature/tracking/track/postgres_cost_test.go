package track

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

// The server keeps the plans that it made while the tables were empty. None may read a whole table or index.
func testPlansSurviveStatisticsOfNoRecord(t *testing.T, db database) {
	if db.server.Kind == testsql.PgBouncer {
		t.Skip("the test needs one session")
	}
	const records = 2000
	db.url = testsql.DB{URL: db.url}.URLWith("pool_max_conns=1")
	db = db.connect(t)
	for _, table := range pgsql.Tracking.Tables() {
		db.exec(t, "VACUUM ANALYZE {schema}."+table)
	}
	x := newIndexed(t, tracking.NewPostgresStore(db))
	x.finishBuild()
	useEveryStatement(x, "first")
	testenv.Must(t, x.store.modify(x.ctx, numbers(records), func(n *jobrecord.Entry) {
		u := x.runUpdate("p", x.order(n.ID, n.ID), core.OutcomeRequeued)
		u.Logs = []jobrecord.LogLine{{Text: "line"}}
		x.rules.Apply(n, &u.Update, time.Now())
	}))
	refs, _ := x.selected(tracking.Selection{Type: "t"})
	_, err := x.CancelAll(x.ctx, refs[:records/2])
	testenv.Must(t, err)

	rowsRead := func() (n int64) {
		db.exec(t, "SELECT pg_stat_force_next_flush()")
		const sum = `SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables WHERE schemaname = coalesce(nullif($1, ''), 'public'))::bigint
			+ (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE schemaname = coalesce(nullif($1, ''), 'public'))::bigint`
		testenv.Must(t, pgsql.Run(x.ctx, db.DB, pgsql.Exec(sum, db.Schema()).Into(&n)))
		return n
	}
	useEveryStatement(x, "second") // passes the dead rows once
	before := rowsRead()
	useEveryStatement(x, "third")
	read := rowsRead() - before
	if read == 0 || read >= records/2 {
		t.Errorf("the calls for one job have read %d rows", read)
	}
}

func numbers(n int) (texts []string) {
	for i := range n {
		texts = append(texts, strconv.Itoa(i))
	}
	return texts
}

func useEveryStatement(x indexed, id string) {
	job := x.order(id, `"`+id+`"`)
	job.Type = "rare"
	x.enqueue("p", job)
	x.enqueue("q", x.order(id, "-1"))
	ordinary := x.order(id+" run", "-2")
	x.enqueue("p", ordinary)
	x.ran("p", ordinary, core.OutcomeSuccess)
	p := x.In("p")
	p.ran("p", job, core.OutcomeRequeued)
	testenv.Must(x.t, p.AddLog(x.ctx, id, "line"))
	p.logTexts(id)
	for _, q := range []tracking.Query{{}, {Process: "q"}, {Type: "rare"}, {State: tracking.StateFailed}, {Where: "payload.orderId=" + id}} {
		q.Limit = 2
		x.ids(q)
	}
	testenv.Must(x.t, errorOf(x.store.Database().Expire(x.ctx, recordstore.Expiry{Process: "p", State: "discarded", Limit: 2, Now: time.Now()})))
	_, err := x.store.Due(x.ctx, time.Now().Add(2*time.Hour), 1)
	testenv.Must(x.t, err)
	testenv.Must(x.t, p.Cancel(x.ctx, id))
	x.wantDropped([]*core.Job{job}, true)
	testenv.Must(x.t, x.store.ForgetStale(x.ctx, "p", time.Now().Add(-time.Hour)))
	p.ran("p", job, core.OutcomeDiscarded)
	testenv.Must(x.t, p.Remove(x.ctx, id))
	testenv.Must(x.t, x.store.Modify(x.ctx, []string{id}, false, deleteRecord(id)))
}

// BenchmarkPostgres reports the CPU time of tracking a job, in batches as a publisher and a worker send
// them. The server's time includes its background processes. Run it on Linux with -benchtime=100000x.
func BenchmarkPostgres(b *testing.B) {
	server := testsql.Start(b, testsql.Postgres)
	for _, batch := range []int{64, 512} {
		b.Run(fmt.Sprint("batch=", batch), func(b *testing.B) {
			db := newDatabase(b, server)
			f := &fixture{Tracker: New(tracking.NewPostgresStore(db), tracking.Options{}, nil), ctx: b.Context()}
			defer func() { testenv.Must(b, f.Drain(f.ctx)) }()
			jobs := make([]*core.Job, b.N)
			for i := range jobs {
				jobs[i] = f.order(jobid.New(), strconv.Itoa(i))
			}
			measure := func(phase string, updateOf func(*core.Job) *update) {
				client, server := ownCPU(b), serverCPU(b, db)
				for from := 0; from < len(jobs); from += batch {
					some := jobs[from:min(from+batch, len(jobs))]
					updates := make([]*update, len(some))
					for i, job := range some {
						updates[i] = updateOf(job)
					}
					if !updates[0].IsPublish() {
						testenv.Must(b, errorOf(f.health.lookUp(f.ctx, idsOfJobs(some))))
					}
					testenv.Must(b, f.buffer.write(f.ctx, updates))
				}
				b.ReportMetric(float64((ownCPU(b)-client).Microseconds())/float64(b.N), phase+"-client-µs/job")
				b.ReportMetric(float64((serverCPU(b, db)-server).Microseconds())/float64(b.N), phase+"-server-µs/job")
			}
			measure("publish", func(job *core.Job) *update {
				return &update{Update: jobrecord.Update{Subject: f.subjectOf(f.siteOf("orders"), job), At: time.Now()}}
			})
			size, _ := strconv.ParseFloat(db.column(b, "SELECT pg_total_relation_size('{schema}.consumer_tracking_records')::text")[0], 64)
			b.ReportMetric(size/float64(b.N), "B/job")
			measure("run", func(job *core.Job) *update { return f.runUpdate("orders", job, core.OutcomeSuccess) })

			timed := func(name string, read func() error) {
				const calls = 20
				began := time.Now()
				for range calls {
					testenv.Must(b, read())
				}
				b.ReportMetric(time.Since(began).Seconds()*1000/calls, name+"-ms")
			}
			timed("counts", func() error { return errorOf(f.Counts(f.ctx, "", "")) })
			last := f.order("last", "1")
			last.Type = "rare"
			testenv.Must(b, f.buffer.write(f.ctx, []*update{f.runUpdate("orders", last, core.OutcomeSuccess)}))
			timed("rare-type", func() error { return errorOf(f.List(f.ctx, tracking.Query{Type: "rare"})) })
			timed("where", func() error { return errorOf(f.List(f.ctx, tracking.Query{Where: "payload.orderId=none"})) })
			timed("page", func() error { return errorOf(f.List(f.ctx, tracking.Query{State: tracking.StateComplete})) })

			began := time.Now()
			for db.count(b, "records") > 0 {
				f.expireRecords(f.ctx, time.Now().Add(2*day))
			}
			b.ReportMetric(float64(b.N)/time.Since(began).Seconds(), "expired/s")
		})
	}
}

func ownCPU(b *testing.B) time.Duration {
	var usage syscall.Rusage
	testenv.Must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// serverCPU is the time of the server's processes, including those that have ended.
func serverCPU(b *testing.B, db database) (total time.Duration) {
	const parent, user, system, childrenUser, childrenSystem = 1, 11, 12, 13, 14 // fields after the program's name
	const tick = 10 * time.Millisecond
	add := func(pid string, positions ...int) []string {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		if err != nil { // it has just ended
			return nil
		}
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		for _, position := range positions {
			ticks, _ := strconv.Atoi(fields[position])
			total += time.Duration(ticks) * tick
		}
		return fields
	}
	for _, pid := range db.column(b, "SELECT pid::text FROM pg_stat_activity") {
		add(pid, user, system)
	}
	session := add(db.column(b, "SELECT pg_backend_pid()::text")[0])
	add(session[parent], user, system, childrenUser, childrenSystem)
	return total
}

// deleteRecord returns an editor that takes a record out of its entry.
func deleteRecord(key string) recordstore.Editor {
	return func(ids []string, entries jobrecord.Source) []recordstore.Change {
		return recordstore.Edit(ids, entries, func(n *jobrecord.Entry) {
			e := n.At(key)
			e.Changed, e.Removed, e.Deleted = true, true, true
		})
	}
}
