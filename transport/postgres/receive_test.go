package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

func TestAJobThatCommitsBehindTheCursorRuns(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		w := f.worker(f.open(steady))
		late := f.begin()
		late.insert("late")
		f.insert("clock_timestamp()", "early")
		checkNames(t, w.receive(1), "early")
		late.commit()
		checkNames(t, w.receive(1), "late")
	})
}

func TestRestoredJobsRunWhileTheQueueStaysBusy(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		w := f.worker(f.open(steady))
		f.insert("now()", "first")
		w.apply(done(w.receive(1)...)...)
		f.exec(`INSERT INTO {schema}.consumer_jobs (id, queue, body, due_at) OVERRIDING SYSTEM VALUE VALUES (-5, $1, 'restored', '2001-01-01')`, f.binding.Queue)
		await(t, "a rescan finds the restored job", func() bool {
			f.insert("now()", "newer") // so no claim is empty
			return string(w.receive(1)[0].Body) == "restored"
		})
	})
}

func TestAnIdleWorkerFindsAJobWithoutANotification(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.exec("DROP TRIGGER consumer_jobs_notify ON {schema}.consumer_jobs")
		w := f.worker(f.open(steady))
		d := w.receiveWhenIdle(func() { f.insert("now()", "unannounced") })
		checkNames(t, []*core.Delivery{d}, "unannounced")
	})
}

func TestAnInsertWithOnlyThatPermissionWakesTheWorker(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		producer, _ := f.server.Connect(t, f.url).NewUser("INSERT ON consumer_jobs")
		d := f.openProxied(steady)
		w := f.worker(d)
		const documented = `INSERT INTO consumer_jobs (queue, body, due_at) VALUES ($1, convert_to($2, 'UTF8'), clock_timestamp() + $3 * interval '1 millisecond')`
		for _, when := range []string{"at first", "after its connection was cut"} {
			// Polls wake only a source that is in Receive.
			await(t, "a notification arrives "+when, func() bool {
				_, err := producer.Pool.Exec(documented, f.binding.Queue, envelope("a", `"priority":"high"`), 0)
				testenv.Must(t, err)
				return len(w.Woken) > 0
			})
			d.proxy.Cut()
			<-w.Woken
		}
	})
}

func TestNothingListensBehindAPooler(t *testing.T) {
	onServers(t, []testsql.Kind{testsql.PgBouncer}, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		err := dbOf(d).Work.Listen(t.Context(), "any", func() { t.Error("it listens") }, nil)
		if !errors.Is(err, pgxdb.ErrPooler) {
			t.Errorf("Listen returned %v", err)
		}
		f.worker(d).receiveWhenIdle(func() { f.insert("now()", "polled") })
	})
}

func TestOnlyATransactionThatIsCommittingKeepsOthersFromNotifying(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		config, _, err := pgxdb.ParseURL(f.url)
		testenv.Must(t, err)
		listener, err := pgx.ConnectConfig(t.Context(), config)
		testenv.Must(t, err)
		closeAtEnd(t, listener)
		_, err = listener.Exec(t.Context(), "LISTEN consumer_jobs")
		testenv.Must(t, err)
		notificationsOfThree := func() (count int) {
			producers := []openTx{f.begin(), f.begin(), f.begin()}
			for _, tx := range producers {
				tx.insert("one")
				tx.insert("two")
			}
			for _, tx := range slices.Backward(producers) { // none waits for the first
				tx.commit()
			}
			end := f.binding.Queue + " end"
			f.exec("SELECT pg_notify('consumer_jobs', $1)", end)
			for payload := ""; payload != end; {
				n, err := listener.WaitForNotification(t.Context())
				testenv.Must(t, err)
				payload = n.Payload
				if payload == f.binding.Queue {
					count++
				}
			}
			return count
		}
		long := f.begin()
		long.insert("uncommitted")
		if n := notificationsOfThree(); n != 3 {
			t.Errorf("beside an open transaction, 3 others sent %d notifications", n)
		}
		long.exec("SET CONSTRAINTS ALL IMMEDIATE") // This is the first step of a commit.
		if n := notificationsOfThree(); n != 0 {
			t.Errorf("beside a commit, 3 other transactions sent %d notifications", n)
		}
	})
}

func TestConcurrentClaimsTakeEachJobOnceAndNeverTooMany(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		const jobs, limit = 600, 7
		var workers []*worker
		for _, mode := range []core.PriorityMode{core.PriorityNone, core.PriorityLevels, core.PriorityNone, core.PriorityLevels} {
			f.binding.Priority = mode
			workers = append(workers, f.worker(f.open(steady)))
		}
		f.exec("ANALYZE {schema}.consumer_jobs") // the statistics say that it is empty
		f.insertMany("now()", jobs)
		f.exec("UPDATE {schema}.consumer_jobs SET priority = id % 5 - 1")
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		var mu sync.Mutex
		seen := map[string]bool{}
		var all sync.WaitGroup
		for _, w := range workers {
			all.Go(func() {
				for ctx.Err() == nil {
					deliveries, err := w.Receive(ctx, limit)
					err = errors.Join(append(w.results(done(deliveries...)...), err)...)
					if err != nil || len(deliveries) > limit {
						t.Errorf("%d deliveries of at most %d: %v", len(deliveries), limit, err)
					}
					mu.Lock()
					for _, d := range deliveries {
						if seen[string(d.Body)] {
							t.Errorf("job %s was delivered twice", d.Body)
						}
						seen[string(d.Body)] = true
					}
					if len(seen) == jobs {
						cancel()
					}
					mu.Unlock()
				}
			})
		}
		all.Wait()
		left := f.countJobs("true")
		if len(seen) != jobs || left != 0 {
			t.Errorf("%d of %d jobs were delivered, and %d are left", len(seen), jobs, left)
		}
	})
}

func TestAClaimIsBoundedInBytes(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		large := strings.Repeat("x", broker.MaxBatchBytes/2+1)
		f.insert("now()", large+large, large, large, large, "small")
		w := f.worker(f.open(steady))
		var sizes []int
		for range 3 {
			sizes = append(sizes, len(w.rescan(10)))
		}
		if !slices.Equal(sizes, []int{1, 2, 2}) {
			t.Errorf("the claims have %v jobs, want 1, 2 and 2", sizes)
		}
	})
}

func TestExtremeDueTimesBreakNothing(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.binding.Content = core.ContentMixed
		for _, due := range []string{"infinity", "294276-12-31", "9999-12-31", "4713-01-01 BC", "-infinity"} {
			f.insert("'"+due+"'", due)
		}
		d := f.open(steady)
		checkStats(t, d, f.binding, "2 ready, 3 delayed, 0 in flight, 0 dead")
		w := f.worker(d)
		past := append(w.receive(1), w.receive(1)...)
		checkNames(t, past, "-infinity", "4713-01-01 BC")
		for _, delivery := range past {
			if !delivery.Timestamp.IsZero() {
				t.Errorf("%s has the timestamp %s", delivery.Body, delivery.Timestamp)
			}
		}
		w.receiveWhenIdle(func() { f.insert("now() + interval '100ms'", "usual") })
		moved := drainAll(t, d, f.binding, 0)
		for _, job := range moved {
			if time.Until(job.Due) < jobtable.MaxWait/2 {
				t.Errorf("%s is due at %s", job.Body, job.Due)
			}
		}
		if len(moved) != 3 {
			t.Errorf("%d jobs were moved, want 3", len(moved))
		}
	})
}

func TestAPausedQueueGivesNoJobs(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		operator := f.open(steady)
		running := f.worker(f.open(steady))
		testenv.Must(t, operator.PauseQueue(t.Context(), f.binding, true))
		f.insert("now()", "job")
		checkNames(t, running.rescan(1))
		running.awaitStatus("paused", func(s core.Status) bool { return s.Paused })
		later := f.worker(f.open(steady))
		status, _ := later.reported()
		stats, err := operator.Inspect(t.Context(), f.binding)
		testenv.Must(t, err)
		if !status.Paused || !*stats.Paused {
			t.Errorf("a new worker has the status %+v, and the statistics say paused = %v", status, *stats.Paused)
		}
		running.receiveWhenIdle(func() { testenv.Must(t, operator.PauseQueue(t.Context(), f.binding, false)) })
		running.awaitStatus("resumed", func(s core.Status) bool { return !s.Paused })
	})
}

func TestOnlyInsertedRowsOfAForeignQueueAreForeign(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.binding.Content = core.ContentForeign
		d := f.open(steady)
		w := f.worker(d)
		f.insert("'2020-02-02Z'", "theirs")
		first := w.receive(1)[0]
		w.apply(core.Settlement{D: first, Verdict: core.VerdictRelease})
		again := w.receive(1)[0]
		for _, got := range []*core.Delivery{first, again} {
			if !got.Foreign || got.Route != f.binding.Queue || !got.Timestamp.Equal(time.Date(2020, 2, 2, 0, 0, 0, 0, time.UTC)) {
				t.Errorf("the delivery is %+v", got)
			}
		}
		if lease.RowOf(first).JobID() != lease.RowOf(again).JobID() {
			t.Error("the message's id has changed")
		}
		w.apply(core.Settlement{D: again, Verdict: core.VerdictRetry, Next: []byte("retried")})
		publishTo(t, d, f.binding, core.Message{Body: []byte("published")})
		for _, got := range w.receive(2) {
			if got.Foreign {
				t.Errorf("%s is foreign", got.Body)
			}
		}
	})
}

func TestAnInsertedJobGetsThePriorityOfItsMeta(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		values := []string{`"critical"`, `"high"`, `"medium"`, `"normal"`, `"low"`, `-15`, `-12.5`, `-12`, `-7.5`, `-7`, `-2.5`, `-2`, `5`, `6`, `1e2`, `"urgent"`, `null`, `{}`}
		for _, value := range values {
			body := envelope("a", `"note":"\u0000","priority":`+value)
			job, err := core.Decode([]byte(body))
			testenv.Must(t, err)
			want, _ := job.Meta.Priority()
			got := f.number(`INSERT INTO {schema}.consumer_jobs (queue, body) VALUES ('q', $1) RETURNING priority`, []byte(body))
			if got != int64(jobtable.LevelOf(want)) {
				t.Errorf("meta.priority %s gives the column %d, want %d", value, got, jobtable.LevelOf(want))
			}
		}
		for _, body := range []string{`"priority"`, `{"priority"`, "\xff\x00\"priority\"", `{"meta":{"priority":"1x"}}`, `"priority"` + strings.Repeat("[", 100_000)} {
			got := f.number(`INSERT INTO {schema}.consumer_jobs (queue, body) VALUES ('q', $1) RETURNING priority`, []byte(body))
			if got != 0 {
				t.Errorf("%.30q has the priority %d", body, got)
			}
		}
	})
}

func TestAProcessWithoutLevelsRunsJobsByTheirDueTimes(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		for i, priority := range []string{"low", "normal", "critical"} {
			f.insert(fmt.Sprintf("now() - interval '%d min'", 3-i), envelope(priority, `"priority":"`+priority+`"`))
		}
		d := f.open(steady)
		checkPeek(t, d, f.binding, 2, "low", "normal")
		leveled := f.binding
		leveled.Priority = core.PriorityLevels
		checkPeek(t, d, leveled, 2, "critical", "normal")
		w := f.worker(d)
		checkNames(t, append(w.receive(1), w.receive(2)...), "low", "normal", "critical")
	})
}

func TestARetryKeepsTheColumnsPriorityOrGainsTheDecodedOne(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.insert("now()", "column", "decoded")
		f.exec(`UPDATE {schema}.consumer_jobs SET priority = 3 WHERE body = 'column'`)
		w := f.worker(f.open(steady))
		for _, d := range w.receive(2) {
			w.apply(core.Settlement{D: d, Verdict: core.VerdictRetry, Next: []byte(envelope("a", `"priority":"low"`)), Delay: time.Hour})
		}
		if f.countJobs("id = 1 AND priority = 3 OR id = 2 AND priority = -1") != 2 {
			t.Error("the retries have other priorities than 3 and -1")
		}
	})
}
