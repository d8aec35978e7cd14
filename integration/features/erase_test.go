package features

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

const ofAnn = "--where=payload.customer=ann"

func TestErasureNeedsNoTracking(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := e2e.NewPlay(t, b, "1")
		producer := e2e.NewProducer(t, l.Connect(all.Transports()))
		producer.Publish("ready", `{"customer":"ann"}`)
		producer.Publish("late", `{"customer":"ann"}`, consumer.Delay(time.Hour))
		producer.Publish("other", `{"customer":"bob"}`)
		for _, step := range []struct {
			customer string
			isDryRun bool
			want     int
		}{{"ann", true, 2}, {"ann", false, 2}, {"ann", false, 0}, {"bob", true, 1}} {
			report, err := producer.API.Erase(t.Context(), "payload.customer="+step.customer, consumer.EraseOptions{DryRun: step.isDryRun})
			if err != nil || report.Jobs != step.want || len(report.Unsearched) > 0 {
				t.Errorf("%+v: %+v, %v", step, report, err)
			}
		}
		_, err := producer.API.Erase(t.Context(), "", consumer.EraseOptions{})
		if !errors.Is(err, tracking.ErrInvalid) {
			t.Errorf("an empty filter gives %v", err)
		}
	}, "Redis", "PostgreSQL")
}

func TestErasureFindsMessagesThatNoRecordShows(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		untracked := e2e.NewProducer(t, e2e.NewPlay(t, b, "1").Connect(all.Transports()))
		l := newLab(t, b)
		for _, command := range []string{"erase", "jobs rm"} {
			untracked.Publish("unseen", `{"customer":"ann"}`, consumer.Delay(time.Hour))
			l.Publish("reused", `{"customer":"ann"}`)
			l.Publish("reused", `{"customer":"bob"}`)
			l.Expect(command+" --yes "+ofAnn, 0, "2 jobs")
			l.AwaitState("reused", tracking.StateInactive)
			l.Expect("peek --process=play", 0, "bob")
			l.Expect("empty --process=play --yes", 0, "1 job of play deleted")
		}
	}, "Redis", "PostgreSQL")
}

func TestErasureComparesALargePayloadAtTheBroker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b)
		l.work()
		large := func(customer, result string) string {
			return fmt.Sprintf(`{"customer":%q,"do":[%q],"text":%q}`, customer, result, strings.Repeat("x", 70<<10))
		}
		for _, customer := range []string{"ann", "bob", "cy"} {
			l.Publish(customer+"-late", large(customer, "SUCCESS"), consumer.Delay(time.Hour))
			l.Publish(customer+"-dead", large(customer, "FAIL"))
			l.awaitOutput(customer+"-dead", "dlq", "ls", "--process=play")
		}
		l.Publish("bob-done", large("bob", "SUCCESS"))
		l.AwaitState("bob-done", tracking.StateComplete)
		l.Expect("erase --yes "+ofAnn, 0, "erased 2 jobs", "not searched: the results and logs of finished jobs of play")
		l.Expect("jobs rm --yes --where=payload.customer=cy", 0, "2 jobs removed")
		left := l.command("jobs", "ls") + l.command("dlq", "ls", "--process=play")
		if strings.Contains(left, "ann-") || strings.Contains(left, "cy-") || strings.Count(left, "bob-") != 4 {
			t.Errorf("these are left:\n%s", left)
		}
		l.Expect("empty --process=play --yes", 0, "1 job of play deleted")
	}, "Redis", "PostgreSQL")
}

func TestErasureRemovesHandledNoticesAndNamesWhatStays(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t), "cancel_notices: true")
	l.addSections("handlers: {consumer.cancelled: {exec: {command: ['true']}}}")
	l.Publish("reminder", `{"customer":"ann"}`, consumer.Delay(time.Hour))
	l.Cancel("reminder")
	l.Expect("erase --yes "+ofAnn, 0, "erased 1 job,", "stays: a cancel notice of play", "the sender of each signal")
	l.work()
	l.AwaitCount("play", tracking.StateComplete, 1)
	l.Expect("erase --yes "+ofAnn, 0, "erased 1 job,")
	l.AwaitCount("play", tracking.StateComplete, 0)
}

func TestErasureDeletesOutboxRowsAndFailsWhileAServerIsDown(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, kind := range []testsql.Kind{testsql.Postgres, testsql.MariaDB} {
		l := newLab(t, newRedis(t))
		server := testsql.Start(t, kind)
		db := server.Migrated(t)
		l.addSections("databases: {main: {url: '"+db.URL+"'}}", "outbox: {database: main}")
		for _, customer := range []string{"ann", "bob"} {
			db.Exec(`INSERT INTO consumer_outbox (process, job) VALUES ('play', '{"jobType":"play.job","payload":{"customer":"` + customer + `"}}')`)
		}
		db.Exec(`INSERT INTO consumer_outbox_rejected (process, job, delay_ms, created_at, error) SELECT process, job, 0, created_at, 'no' FROM consumer_outbox`)
		l.Expect("erase --dry-run "+ofAnn, 0, "would erase 0 jobs, 0 workflows, 0 schedules and 2 outbox rows")
		l.Expect("erase --yes "+ofAnn, 0, "2 outbox rows")
		left := strings.Join(db.Column("SELECT job FROM consumer_outbox UNION ALL SELECT job FROM consumer_outbox_rejected"), " ")
		if strings.Contains(left, "ann") || strings.Count(left, "bob") != 2 {
			t.Errorf("these are left: %s", left)
		}
		server.Crash()
		l.Publish("ready", `{"customer":"ann"}`)
		code, stdout, stderr := l.Run(e2e.Worker, "erase", "--yes", ofAnn)
		if code == 0 || !strings.Contains(stdout, "erased 1 job,") || !strings.Contains(stderr, "incomplete: outbox") {
			t.Errorf("exit code %d: %s%s", code, stdout, stderr)
		}
	}
}

func TestErasureCancelsRecordedJobsWhereItCannotSearch(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, e2e.LongSessions(b))
		l.Expect("erase --yes "+ofAnn, 0, "erased 0 jobs")
		l.Publish("dead", `{"customer":"ann","do":["FAIL"]}`)
		worker := l.work()
		l.awaitDeadLetter()
		worker.Stop(limit)
		l.Publish("erased", `{"customer":"ann"}`)
		l.Publish("other", `{"customer":"bob"}`)
		l.Expect("erase --yes "+ofAnn, 0, "erased 2 jobs", "not searched: the messages of play that have no record", "stays: the waiting messages of play")
		l.Expect("erase --dry-run "+ofAnn, 0, "would erase 0 jobs")
		e2e.AwaitLog(t, limit, l.work(), "job.discarded")
		l.wantRunOrder("dead", "other")
	}, "RabbitMQ", "Kafka")
}

func TestRetryAndErasureReachThePreviousAddress(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t))
	worker := l.work()
	for _, customer := range []string{"ann", "bob"} {
		l.Publish(customer, `{"customer":"`+customer+`","do":["FAIL"]}`)
		l.awaitOutput(customer, "dlq", "ls", "--process=play")
	}
	l.Publish("late", `{"customer":"ann"}`, consumer.Delay(time.Hour))
	worker.Stop(limit)
	l.Edit("transport: redis\n", "transport: store\n")
	l.Expect("erase --yes "+ofAnn, 0, "erased 2 jobs")
	l.command("jobs", "retry", "bob")
	l.Expect("peek --process=play", 0, "bob")
	old := l.Contents("play")
	if len(old.Ready)+len(old.Delayed)+len(old.Dead) > 0 {
		t.Errorf("the old broker still has %+v", old)
	}
}
