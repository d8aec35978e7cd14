package commands

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

func TestEmpty(t *testing.T) {
	t.Parallel()
	for name, sections := range map[string]string{"tracked": tracked, "untracked": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e2e.EachBrokerInEveryTier(t, func(t *testing.T, b e2e.Broker) {
				l, ctx := newBulkLab(e2e.NewPlay(t, e2e.LongSessions(b), "1"), sections), t.Context()
				unique := func() {
					l.publish("window", 1, `{}`, consumer.Unique("a", time.Hour))
					l.publish("finished", 1, `{}`, consumer.UniqueUntilFinished("b"))
				}
				if sections == tracked {
					l.publish("cancelled", 7, `{}`)
					l.want(7, 0)(l.API.CancelJobs(ctx, tracking.Selection{All: true}, everything))
				}
				l.publish("ready", 20, `{}`)
				l.publish("delayed", 5, `{}`, consumer.Delay(time.Hour))
				unique()
				b.Push(t, "play", []string{e2e.Envelope("foreign", "play.job", `{}`), "not a job"})
				b.PushDead(t, "play", []string{e2e.Envelope("dead", "play.job", `{}`)})
				l.awaitStats(24, 5)

				l.want(29, 0)(l.API.EmptyQueue(ctx, "play", tracking.ActionOptions{DryRun: true}))
				l.want(4, 0)(l.API.EmptyQueue(ctx, "play", tracking.ActionOptions{Limit: 4}))
				l.awaitStats(20, 5)
				l.want(25, 0)(l.API.EmptyQueue(ctx, "play", everything))
				l.awaitStats(0, 0)
				if letters := b.DeadLetters(t, "play"); len(letters) != 1 {
					t.Errorf("dead letters = %v", letters)
				}
				if sections == tracked {
					l.AwaitCount("play", tracking.StateDiscarded, 34)
					if job := l.Job("delayed0"); job.Reason != jobrecord.ReasonEmptied {
						t.Errorf("job = %+v", job)
					}
				}
				unique()
				l.awaitStats(2, 0)
			})
		})
	}
}

func TestEmptyFailsTheStepsOfAWorkflow(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, ctx := newBulkLab(e2e.NewPlay(t, e2e.LongSessions(b), "1"), ""), t.Context()
		step := func(name string) consumer.Steps { return consumer.Step(name, "play", "play.job", nil) }
		id, err := l.API.SubmitWorkflow(ctx, consumer.Workflow{Steps: consumer.Chain(step("first"), step("second"))})
		testenv.Must(l.T, err)
		l.awaitStats(1, 0)
		l.want(1, 0)(l.API.EmptyQueue(ctx, "play", everything))
		if status, err := l.API.Workflow(ctx, id); err != nil || status.State != consumer.WorkflowFailed ||
			status.Error != `step "first" was cancelled: its queue was emptied` {
			t.Errorf("got %+v, %v", status, err)
		}
	})
}

func TestEmptyWhileAWorkerRuns(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, ctx := newBulkLab(e2e.NewPlay(t, e2e.LongSessions(b), "1"), tracked), t.Context()
		l.publish("running", 1, `{"ms":600000}`)
		l.publish("delayed", 5, `{}`, consumer.Delay(time.Hour))
		l.StartPlay()
		l.AwaitCount("play", tracking.StateActive, 1)
		report, err := l.API.EmptyQueue(ctx, "play", everything)
		if _, kafka := b.(*e2e.Kafka); kafka {
			if !errors.Is(err, tracking.ErrWrongState) || report.Done != 0 {
				t.Fatalf("got %+v, %v; want a refusal", report, err)
			}
			return
		}
		l.want(5, 0)(report, err)
		l.AwaitCount("play", tracking.StateDiscarded, 5)
		if job := l.Job("running0"); job.State != tracking.StateActive || job.Cancelled {
			t.Errorf("job = %+v", job)
		}
	})
}

func TestEmptyLeavesOtherKafkaGroupsTheirJobs(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l, kafka := newBulkLab(e2e.NewPlay(t, b, "1"), tracked), b.(*e2e.Kafka)
		l.publish("j", 10, `{}`)
		l.want(10, 0)(l.API.EmptyQueue(t.Context(), "play", everything))
		l.Edit("group: "+kafka.Group("play"), "group: "+kafka.OtherGroup().Group("play"))
		l.StartPlay()
		l.AwaitCount("play", tracking.StateComplete, 10)
	}, "Kafka")
}

func TestEmptyKeepsTheJobsWhileTheStoreIsDown(t *testing.T) {
	t.Parallel()
	l := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked)
	l.publish("j", 3, `{}`)
	_ = l.Store.Client().ShutdownNoSave(t.Context()).Err() // the server closes the connection
	if report, err := l.API.EmptyQueue(t.Context(), "play", everything); err == nil || report.Done != 0 {
		t.Fatalf("got %+v, %v; want an error", report, err)
	}
	l.awaitStats(3, 0)
}

func TestEmptyTakesNoEstimateForItsLimit(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newBulkLab(e2e.NewPlay(t, e2e.NewPostgres(t, testsql.Postgres), "1"), "")
	l.Push("play", "play.job", 0, 105_000, func(int) string { return "{}" })
	l.Expect("empty --process=play --dry-run", 0, "at least 100001 jobs")
	l.Expect("empty --process=play --yes", 0, "105000 jobs of play deleted")
	l.awaitStats(0, 0)
}
