package postgres

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	sqlpostgres "github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

// publishIn publishes a job in a transaction of db, and commits or rolls back.
func publishIn(t *testing.T, client *consumer.Client, db testsql.DB, isolation sql.IsolationLevel, commit bool, options ...consumer.PublishOption) string {
	t.Helper()
	tx, err := db.Pool.BeginTx(t.Context(), &sql.TxOptions{Isolation: isolation})
	testenv.Must(t, err)
	defer tx.Rollback()
	id, err := client.WithTx(sqlpostgres.Tx(tx)).Publish(t.Context(), "play", "play.job", []byte(`{"text":"é \u0000"}`), options...)
	testenv.Must(t, err)
	if commit {
		testenv.Must(t, tx.Commit())
	}
	return id
}

// sharesATransaction reports whether one transaction has written the only job and the only record.
func (l lab) sharesATransaction() bool {
	return !l.DB.IsEmpty("consumer_jobs j JOIN consumer_tracking_records r ON j.xmin = r.xmin")
}

func TestAPublishWritesJobAndRecordTogether(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		l.Publish()
		if !l.sharesATransaction() {
			t.Error("the record has a transaction of its own")
		}
	})
}

func TestConcurrentPublishesShareTransactionsAndFailApart(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		l.DB.Exec(`ALTER TABLE consumer_jobs ADD CHECK (position('"refused"'::bytea IN body) = 0)`)
		client := l.client()
		var stored []string
		// Callers go alone after 100 ms, so a burst that meets a slow server shares nothing.
		e2e.Eventually(t, 3*limit, "two jobs share a transaction", func() bool {
			stored = append(stored, publishBesideARefusedJob(t, client, len(stored))...)
			return t.Failed() || !l.DB.IsEmpty("(SELECT FROM consumer_jobs GROUP BY xmin::text HAVING count(*) > 1) shared")
		})
		e2e.SameIDs(t, "jobs", l.Lab.Contents("play").Ready, stored)
		// A record that has waited for a lock is written apart, and a publish waits only briefly for that.
		records := func() []string { return l.DB.Column("SELECT id FROM consumer_tracking_records") }
		e2e.Eventually(t, limit, "each job has a record", func() bool { return len(records()) >= len(stored) })
		e2e.SameIDs(t, "records", records(), stored)
	})
}

// publishBesideARefusedJob publishes 255 jobs at once, with ids from a number on, and one with the id refused, which must fail.
func publishBesideARefusedJob(t *testing.T, client *consumer.Client, first int) (stored []string) {
	for i := range 255 {
		stored = append(stored, fmt.Sprint("job-", first+i))
	}
	var callers sync.WaitGroup
	for _, id := range slices.Insert(slices.Clone(stored), 100, "refused") {
		callers.Go(func() {
			_, err := client.Publish(t.Context(), "play", "play.job", []byte(`{}`), consumer.ID(id))
			if (err != nil) != (id == "refused") {
				t.Errorf("the publish of %s gives %v", id, err)
			}
		})
	}
	callers.Wait()
	return stored
}

func TestAFaultOfTheRecordsDoesNotFailAPublish(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		client := l.client()
		first, err := client.Publish(t.Context(), "play", "play.job", []byte(`{}`))
		testenv.Must(t, err)
		l.DB.Exec("ALTER TABLE consumer_tracking_records RENAME TO away")
		id, err := client.Publish(t.Context(), "play", "play.job", []byte(`{}`))
		testenv.Must(t, err)
		inTx := publishIn(t, client, l.DB, sql.LevelDefault, true)
		e2e.SameIDs(t, "jobs", l.Lab.Contents("play").Ready, []string{first, id, inTx})
	})
}

func TestARecordCommitsWithTheApplicationsTransaction(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		client := l.client()
		gone := publishIn(t, client, l.DB, sql.LevelDefault, false)
		if _, err := client.Job(t.Context(), gone); !errors.Is(err, tracking.ErrNotFound) {
			t.Errorf("a job that was rolled back gives %v", err)
		}
		id := publishIn(t, client, l.DB, sql.LevelDefault, true, consumer.Delay(time.Hour))
		if !l.sharesATransaction() || !l.DB.IsEmpty("consumer_jobs WHERE NOT reviewed") {
			t.Error("the job has no record, or still needs a review")
		}
		job, err := client.Job(t.Context(), id)
		if err != nil || job.State != tracking.StateDelayed || string(job.Payload) != `{"text":"é \u0000"}` {
			t.Errorf("the job is %+v: %v", job, err)
		}
		if stats := l.Stats(); *stats.Delayed != 1 {
			t.Errorf("the statistics are %s", stats)
		}
	})
}

func TestACommittedJobCanBeCancelledWithNoHostRunning(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		client := l.client()
		producer, _ := l.DB.NewUser("INSERT ON consumer_jobs")
		publishIn(t, client, l.DB, sql.LevelDefault, true, consumer.ID("known"))
		testenv.Must(t, client.Cancel(t.Context(), "known"))
		ids := []string{
			publishIn(t, client, l.DB, sql.LevelDefault, true),
			publishIn(t, client, l.DB, sql.LevelSerializable, true),
			publishIn(t, client, producer, sql.LevelDefault, true),
			publishIn(t, client, l.DB, sql.LevelDefault, true, consumer.ID("known")),
			publishIn(t, client, l.DB, sql.LevelDefault, true, consumer.Meta("uniqueKey", "k")),
			"a/é",
		}
		l.insert(`{"jobId":"a\/\u00e9","jobType":"play.job"}`, 0)
		for _, id := range ids {
			job, err := client.Job(t.Context(), id)
			if err != nil || job.State != tracking.StateInactive {
				t.Errorf("job %s is %q: %v", id, job.State, err)
			}
			testenv.Must(t, client.Cancel(t.Context(), id))
		}
		l.insert(keyed("first", ""), 0)
		l.insert(keyed("second", ""), time.Second)
		l.insert(keyed("kept", ""), 0)
		l.Command("jobs", "cancel", "first", "second")

		l.work()
		l.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", l.RunIDs(), []string{"kept"})
	})
}

func TestAReviewNeedsOnlyOneConnectionOfAPooler(t *testing.T) {
	t.Parallel()
	server := testsql.Start(t, testsql.PgBouncer)
	server.LimitPool(t)
	l := newLab(t, e2e.NewPostgresOn(t, server), stores)
	l.Edit("lease: 2s", "lease: 1m")
	hosts := []*e2e.Program{l.work(), l.work()}
	for i := range 3 {
		l.insert(keyed(fmt.Sprint("unique-", i), `"uniqueKey":"k"`), 0)
	}
	l.AwaitEmpty("play", limit)
	e2e.SameIDs(t, "runs", l.RunIDs(), []string{"unique-0"})
	for _, host := range hosts {
		if errs := host.Entries("inserts.error"); len(errs) > 0 {
			t.Errorf("a review has failed: %+v", errs)
		}
	}
}

func TestMigrateBuildsTheIndexesOfFields(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), "tracking: {transport: pg, index: [payload.orderId]}\n")
	if _, report, _ := l.Run(e2e.Worker, "doctor"); !strings.Contains(report, "payload.orderId has no index") {
		t.Errorf("doctor reports %s", report)
	}
	id := l.Publish(`--payload={"orderId":7}`)
	for _, want := range []string{"applied the index of payload.orderId", "pg: up to date"} {
		if found := l.Command("jobs", "ls", "--where=payload.orderId=7"); !strings.Contains(found, id) {
			t.Errorf("the filter gives %s", found)
		}
		if got := l.Command("db", "migrate"); !strings.HasPrefix(strings.TrimPrefix(got, "pg: "), strings.TrimPrefix(want, "pg: ")) {
			t.Errorf("migrate printed %q, want %q", got, want)
		}
	}
}

func TestEveryOperationOnAnIDFindsAnInsertedJob(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		for _, command := range [][]string{{"show"}, {"logs"}, {"retry"}, {"reschedule", "--in=2h"}, {"cancel"}, {"rm"}} {
			id := "for-" + command[0]
			l.insert(keyed(id, ""), time.Hour)
			l.Command(append([]string{"jobs", command[0], id}, command[1:]...)...)
		}
		l.insert(keyed("awaited", ""), time.Hour)
		client := l.client()
		ended := make(chan error)
		go func() { ended <- client.Wait(t.Context(), "awaited", nil) }()
		e2e.Eventually(t, limit, "the job has a record", func() bool { return !l.DB.IsEmpty("consumer_tracking_records WHERE id = 'awaited'") })
		testenv.Must(t, client.Cancel(t.Context(), "awaited"))
		if err := <-ended; err == nil || errors.Is(err, tracking.ErrNotFound) {
			t.Errorf("the wait has ended with %v", err)
		}
	})
}

func TestManyIDsAreFoundAmongTheInsertedJobsInOnePass(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		var ids []string
		for i := range 40 {
			ids = append(ids, fmt.Sprint("job-", i))
			l.insert(keyed(ids[i], ""), time.Hour)
		}
		report, err := l.client().CancelJobs(t.Context(), tracking.Selection{IDs: ids[1:]}, tracking.ActionOptions{})
		if report.Done != len(ids)-1 || err != nil {
			t.Errorf("%+v: %v", report, err)
		}
		// One pass records all jobs, whereas a search for each id would pass over this one.
		if l.DB.IsEmpty("consumer_tracking_records WHERE id = 'job-0' AND state = 'delayed'") {
			t.Error("the job that is not named has no record")
		}
	})
}

func TestAFilterFindsAnInsertedJobWithNoHostRunning(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		l.insert(keyed("due", ""), 0)
		e2e.SameIDs(t, "listed", l.Tracked("inactive"), []string{"due"})
		l.insert(keyed("delayed", ""), time.Hour)
		if out := l.Command("jobs", "cancel", "--process=play", "--yes"); !strings.Contains(out, "2 jobs cancelled") {
			t.Errorf("got %q", out)
		}
	})
}

func TestACancelledJobCountsAgainOnceItsRecordIsDeleted(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		l.Command("jobs", "cancel", l.Publish("--delay=1h"))
		l.Command("jobs", "rm", l.Publish("--delay=1h"))
		kept := l.Publish("--delay=1h")
		l.Command("jobs", "cancel", kept)
		l.DB.Exec("DELETE FROM consumer_tracking_records WHERE id <> ?", kept)
		// The removed job has no message that could count again.
		if stats := l.Stats(); *stats.Delayed != 1 {
			t.Errorf("the statistics are %s", stats)
		}
	})
}

func TestCommandsRefuseRecordsThatAreNotConvertedYet(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), stores)
	l.DB.Exec("DELETE FROM consumer_transport_migrations WHERE name = '011_tracking_changes'")
	l.wantConfigError("consumer db migrate", "jobs", "show", "old")
	l.wantConfigError("consumer db migrate", "jobs", "ls")
}
