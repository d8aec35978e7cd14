package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/consume"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
)

// onOrderedQueues runs a test with a binding that has ordering: key.
func onOrderedQueues(t *testing.T, retries core.RetryOrder, test func(*testing.T, *fixture)) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.binding.Ordering = core.OrderingKey
		f.binding.RetryOrder = retries
		test(t, f)
	})
}

// keyed returns the envelope of a job whose id is KEY-NUMBER.
func keyed(id string) string {
	key, _, _ := strings.Cut(id, "-")
	return envelope(id, `"partitionKey":"`+key+`"`)
}

func (f *fixture) publishKeyed(d *Driver, ids ...string) {
	f.t.Helper()
	var msgs []core.Message
	for _, id := range ids {
		msgs = append(msgs, core.Message{Body: []byte(keyed(id))})
	}
	publishTo(f.t, d, f.binding, msgs...)
}

func (f *fixture) awaitNoKeys() {
	f.t.Helper()
	await(f.t, "no key or claim is left", func() bool {
		return f.number(`SELECT (SELECT count(*) FROM {schema}.consumer_job_keys) + (SELECT count(*) FROM {schema}.consumer_job_claims)`) == 0
	})
}

func TestAJobThatCommitsLateIsTheNextOfItsKey(t *testing.T) {
	onOrderedQueues(t, core.RetryStrict, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		w := f.worker(d)
		late := f.begin()
		late.insert(keyed("a-0"))
		f.publishKeyed(d, "a-1", "a-2")
		running := w.receive(1)
		checkNames(t, running, "a-1")
		late.commit()
		await(t, "the late job is filed", func() bool { return f.countJobs("key_id IS NULL") == 0 })
		checkNames(t, w.rescan(10))
		w.apply(done(running...)...)
		for _, want := range []string{"a-0", "a-2"} {
			running = w.receive(1)
			checkNames(t, running, want)
			w.apply(done(running...)...)
		}
		f.awaitNoKeys()
	})
}

func TestAJobThatIsMuchOlderThanItsKeyIsClaimed(t *testing.T) {
	onOrderedQueues(t, core.RetryStrict, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		f.publishKeyed(d, "a-1")
		f.insert("now() - interval '1 hour'", keyed("a-0"))
		w := f.worker(d)
		await(t, "the old job is filed", func() bool { return f.countJobs("key_id IS NULL") == 0 })
		checkNames(t, w.receive(1), "a-0")
	})
}

func TestAPublishDoesNotOvertakeAnUnfiledJob(t *testing.T) {
	onOrderedQueues(t, core.RetryStrict, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		f.insert("now()", keyed("a-0"))
		f.publishKeyed(d, "a-1")
		// The lock holds up the intake.
		locker := f.begin()
		locker.exec(`SELECT FROM {schema}.consumer_jobs WHERE id = 1 FOR UPDATE`)
		w := f.worker(d)
		early := w.rescan(1)
		locker.rollback()
		if len(early) > 0 {
			t.Fatalf("received %s before a-0 was filed", nameOf(early[0].Body))
		}
		checkNames(t, w.receive(1), "a-0")
	})
}

func TestTheRestOfAPartlySettledClaimIsRecovered(t *testing.T) {
	onOrderedQueues(t, core.RetryStrict, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		withoutBackground(t, d)
		f.publishKeyed(d, "a-0", "b-0")
		crashed := f.worker(d)
		claimed := crashed.receive(2)
		crashed.apply(done(claimed[0])...)
		if f.number(`SELECT count(*) FROM {schema}.consumer_job_claims`) != 1 {
			t.Fatal("no claim lists the job that still runs")
		}
		f.revoke(crashed)
		again := f.worker(f.open(steady)).receive(1)
		checkNames(t, again, nameOf(claimed[1].Body))
		checkCrashes(t, again, 1)
	})
}

func TestALockedJobHoldsUpOnlyItsKey(t *testing.T) {
	onOrderedQueues(t, core.RetryRelaxed, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		f.publishKeyed(d, "a-0", "a-1", "a-2", "b-0")
		locker := f.begin()
		locker.exec(`SELECT FROM {schema}.consumer_jobs WHERE id = 2 FOR UPDATE`)
		w := f.worker(d)
		// So large a claim takes several jobs of a key.
		first := w.rescan(broker.MaxBatch)
		checkNames(t, first, "a-0", "b-0")
		w.apply(done(first...)...)
		checkNames(t, w.rescan(broker.MaxBatch))
		locker.rollback()
		rest := w.rescan(broker.MaxBatch)
		checkNames(t, rest, "a-1", "a-2")

		f.publishKeyed(d, "a-3")
		w.apply(done(rest[0])...)
		checkNames(t, w.rescan(broker.MaxBatch))
		w.apply(core.Settlement{D: rest[1], Verdict: core.VerdictRelease})
		rest = w.rescan(broker.MaxBatch)
		checkNames(t, rest, "a-2", "a-3")
		w.apply(done(rest...)...)
		f.awaitNoKeys()
	})
}

func TestAFairKeyLeavesNothingBehind(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.binding.FairBy = "meta.partitionKey"
		d := f.open(steady)
		f.publishKeyed(d, "a-0", "a-1", "b-0", "c-0")
		w := f.worker(d)
		all := w.receive(4)
		w.apply(append(done(all[1:]...), dead(all[0], "failed"))...)
		w.receiveWhenIdle(func() {
			f.awaitNoKeys()
			f.publishKeyed(d, "a-2")
		})
	})
}

func TestADrainRemovesABlockedKey(t *testing.T) {
	onOrderedQueues(t, core.RetryStrict, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		f.publishKeyed(d, "a-0", "a-1")
		w := f.worker(d)
		failed := w.receive(1)[0]
		w.apply(core.Settlement{D: failed, Verdict: core.VerdictRetry, Next: failed.Body, Delay: time.Hour, StaysFirst: true})
		checkPeek(t, d, f.binding, 10, "a-0", "a-1")
		moved := drainAll(t, d, f.binding, 0)
		if !slices.Equal(namesOf(moved), []string{"a-0", "a-1"}) {
			t.Errorf("moved %q", namesOf(moved))
		}
		f.awaitNoKeys()
		f.publishKeyed(d, "a-2")
		checkNames(t, w.receive(1), "a-2")
	})
}

func TestOnlyAJobThatIsStillFirstIsResumed(t *testing.T) {
	onOrderedQueues(t, core.RetryStrict, func(t *testing.T, f *fixture) {
		d, ordered := f.open(steady), f.binding
		f.publishKeyed(d, "a-0", "a-1")
		w := f.worker(d)
		failed := w.receive(1)[0]
		w.apply(core.Settlement{D: failed, Verdict: core.VerdictRetry, Next: failed.Body, Delay: time.Hour, StaysFirst: true})
		check := func(id string, want bool) {
			t.Helper()
			isFirst, err := d.ResumeKey(t.Context(), ordered, "a", id)
			if isFirst != want || err != nil {
				t.Errorf("%s is first: %v, %v; want %v", id, isFirst, err, want)
			}
		}
		check("a-1", false)
		check("a-0", true)
		f.binding.Ordering, f.binding.RetryOrder = core.OrderingNone, ""
		plain := f.worker(d)
		plain.apply(core.Settlement{D: plain.receive(1)[0], Verdict: core.VerdictRetry, Next: failed.Body, Delay: time.Hour})
		check("a-0", false)
	})
}

func TestAKeyGoesOnAfterItsRunningJobIsDeleted(t *testing.T) {
	onOrderedQueues(t, core.RetryStrict, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		f.publishKeyed(d, "a-0", "a-1")
		w := f.worker(d)
		running := w.receive(1)
		f.exec(`DELETE FROM {schema}.consumer_jobs WHERE owner <> 0`)
		w.results(core.Settlement{D: running[0], Verdict: core.VerdictRetry, Next: running[0].Body, StaysFirst: true})
		checkNames(t, w.receive(1), "a-1")
	})
}

func TestAUserWhoMayOnlyInsertPublishesToAKeyedQueue(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		f.binding.Ordering = core.OrderingKey
		producer, _ := f.server.Connect(t, f.url).NewUser("INSERT ON consumer_jobs")
		f.publishKeyed(openURL(t, producer.URL, steady), "a-0", "a-1", "b-0")
		w := f.worker(f.open(steady))
		got := w.receive(2)
		checkNames(t, got, "a-0", "b-0")
		checkNames(t, w.rescan(2))
	})
}

func TestOnlyAKeyedQueueNeedsItsMigration(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		f.exec(`DELETE FROM {schema}.consumer_transport_migrations WHERE name = '012_keys'`)
		f.exec(`DROP TABLE {schema}.consumer_job_keys, {schema}.consumer_job_claims`)
		f.exec(`ALTER TABLE {schema}.consumer_jobs DROP key_id`)
		d := f.open(steady)
		f.publishKeyed(d, "a-0")
		w := f.worker(d)
		w.apply(done(w.receive(1)...)...)
		checkStats(t, d, f.binding, "0 ready, 0 delayed, 0 in flight, 0 dead")

		f.binding.FairBy = "type"
		_, err := d.OpenSource(t.Context(), f.binding, &worker{})
		if !setuperr.Is(err) || !strings.Contains(err.Error(), "012_keys") {
			t.Errorf("got %v, want a setup error that names the migration", err)
		}
	})
}

// pagesOfAClaim returns how many pages of the jobs, the keys and their indexes a claim of four reads. It rolls back.
func (f *fixture) pagesOfAClaim(w *worker) int64 {
	f.t.Helper()
	const fetched = `SELECT sum(pg_stat_get_xact_blocks_fetched(oid))::bigint FROM pg_class
		WHERE relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = $1::text::regclass) AND relname LIKE 'consumer_job%'`
	table := pgsql.Qualify(w.driver.options.Schema, jobsTable)
	turns, _ := jobtable.FromFront().Columns()
	var before, after int64
	var rows []consume.FiledRow
	tx := pgsql.Begin(dbOf(w.driver).Work)
	defer tx.Close()
	args := keytable.Arguments{
		"queue": f.binding.Queue, "lease": w.CurrentLease().ID, "claim": 1, "is_ordered": true, "starts": turns, "floor": keytable.LowestFloor,
		"max_keys": 4, "max_jobs": 4, "max_bytes": broker.MaxBatchBytes, "turn_size": 1,
		"limited_keys": []string{}, "limits": []int{}, "passed_over": []string{},
	}
	tx.Queue(pgsql.Exec(fetched, table).Into(&before), keytable.ChooseKeys.With(args), consume.ReadFiledRows(&rows, keytable.ClaimFromKeys.With(args)))
	tx.Queue(keytable.Tidy(nil, 1, new(int64))...)
	testenv.Must(f.t, tx.Send(f.t.Context(), pgsql.Exec(fetched, table).Into(&after)))
	if len(rows) != 4 {
		f.t.Fatalf("the claim has %d jobs, want 4", len(rows))
	}
	return after - before
}

func TestAClaimReadsFewPagesBesideADeepKeyAndManyKeys(t *testing.T) {
	onServers(t, directKinds, func(t *testing.T, f *fixture) {
		const many = 10_000
		f.binding.Ordering = core.OrderingKey
		w := f.measured()
		w.StopFetching()
		f.exec(`ALTER TABLE {schema}.consumer_job_keys SET (autovacuum_enabled = false)`)
		f.exec(`ANALYZE {schema}.consumer_jobs, {schema}.consumer_job_keys`)
		ids := []string{"a-0", "b-0", "c-0", "deep-first"}
		f.publishKeyed(w.driver, ids...)
		small := f.pagesOfAClaim(w)
		ids = nil
		for i := range many {
			ids = append(ids, fmt.Sprint("deep-", i), fmt.Sprintf("key%d-0", i))
		}
		f.publishKeyed(w.driver, ids...)
		for _, statistics := range []string{"stale", "fresh"} {
			large := f.pagesOfAClaim(w)
			if large > 3*small {
				t.Errorf("with %s statistics a claim reads %d pages, and %d in a small queue", statistics, large, small)
			}
			f.exec(`ANALYZE {schema}.consumer_jobs, {schema}.consumer_job_keys`)
		}
	})
}

func TestAFairQueueFilesAJobThatAppearsBehindItsIntake(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.binding.FairBy = "meta.partitionKey"
		w := f.worker(f.open(steady))
		for _, due := range []string{"now()", "now() - interval '1 hour'", "'-infinity'"} {
			f.insert(due, keyed("a-0"))
			checkNames(t, w.receive(1), "a-0")
		}
	})
}
