package commands

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

var everything = tracking.ActionOptions{}

func TestRetryCancelAndRemoveKeepTheCountsRight(t *testing.T) {
	t.Parallel()
	e2e.EachBrokerInEveryTier(t, func(t *testing.T, b e2e.Broker) {
		l, ctx := newBulkLab(e2e.NewPlay(t, e2e.LongSessions(b), "1"), tracked), t.Context()
		l.publish("retrying", 30, `{"do":["RETRY","SUCCESS"]}`)
		l.publish("dead", 20, `{"do":["FAIL"]}`)
		l.publish("delayed", 10, `{}`, consumer.Delay(time.Hour))
		worker := l.StartPlay()
		l.AwaitCount("play", tracking.StateFailed, 30)
		l.AwaitCount("play", tracking.StateDead, 20)
		worker.Stop(limit)
		l.awaitStats(0, 40)

		l.want(30, 0)(l.API.RetryJobs(ctx, tracking.Selection{Cause: errtext.CauseID("play.job", "the script says RETRY")}, everything))
		l.awaitStats(30, 10)
		l.want(2, 2)(l.API.CancelJobs(ctx, tracking.Selection{IDs: []string{"delayed0", "retrying0", "dead0", "unknown"}}, everything))
		l.awaitStats(29, 9)
		l.want(5, 0)(l.API.RemoveJobs(ctx, tracking.Selection{State: tracking.StateDead}, tracking.ActionOptions{Limit: 5}))
		l.want(15, 0)(l.API.RetryJobs(ctx, tracking.Selection{Text: "DEAD"}, everything))
		delayed := int64(9)
		if _, kafka := b.(*e2e.Kafka); kafka {
			delayed++ // the marker of the replay's transaction
		}
		l.awaitStats(44, delayed)
		if letters := b.DeadLetters(t, "play"); len(letters) != 0 {
			t.Fatalf("dead letters remain: %v", letters)
		}
		testenv.Must(l.T, l.API.Reschedule(ctx, "delayed1", time.Now()))
		testenv.Must(l.T, l.API.Reschedule(ctx, "retrying1", time.Now().Add(time.Hour)))
		l.awaitStats(44, delayed)

		worker = l.StartPlay()
		l.AwaitCount("play", tracking.StateComplete, 29)
		l.AwaitCount("play", tracking.StateDead, 15)
		worker.Stop(limit)
		l.awaitStats(0, 9)
		l.wantRuns("SUCCESS", 29, 1)
	})
}

func TestInterruptedRetryResumesWithoutLossOrDuplicate(t *testing.T) {
	t.Parallel()
	for state, payload := range map[tracking.State]string{tracking.StateFailed: `{"do":["RETRY","SUCCESS"]}`, tracking.StateDead: `{"do":["FAIL"]}`} {
		t.Run(string(state), func(t *testing.T) {
			t.Parallel()
			e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
				const jobs = 1100
				l := newBulkLab(e2e.NewPlay(t, e2e.LongSessions(b), "1"), tracked)
				l.publish("j", jobs, payload)
				worker := l.StartPlay()
				l.AwaitCount("play", state, jobs)
				worker.Stop(limit)

				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				first, err := l.API.RetryJobs(ctx, tracking.Selection{State: state}, tracking.ActionOptions{Progress: func(tracking.ActionReport) { interrupt() }})
				if !errors.Is(err, context.Canceled) || first.Done == 0 || first.Done == jobs {
					t.Fatalf("got %+v, %v; want an interruption", first, err)
				}
				l.AwaitCount("play", state, jobs-first.Done)
				l.want(jobs-first.Done, 0)(l.API.RetryJobs(t.Context(), tracking.Selection{State: state}, everything))
				l.AwaitCount("play", tracking.StateInactive, jobs)

				worker = l.StartPlay()
				if state == tracking.StateDead {
					l.AwaitCount("play", state, jobs)
					worker.Stop(limit)
					l.wantRuns("FAIL", jobs, 2)
					return
				}
				l.AwaitCount("play", tracking.StateComplete, jobs)
				worker.Stop(limit)
				l.wantRuns("SUCCESS", jobs, 1)
			})
		})
	}
}

func TestDeadJobsWithoutALetterAreRepublished(t *testing.T) {
	t.Parallel()
	l := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked)
	l.publish("j", 3, `{"do":["FAIL"]}`)
	worker := l.StartPlay()
	l.AwaitCount("play", tracking.StateDead, 3)
	worker.Stop(limit)
	testenv.Must(l.T, l.Client.FlushDB(t.Context()).Err())
	l.want(3, 0)(l.API.RetryJobs(t.Context(), tracking.Selection{All: true}, everything))
	l.awaitStats(3, 0)
}

func TestCancelAndRemoveFreeUniqueKeys(t *testing.T) {
	t.Parallel()
	l, ctx := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked), t.Context()
	for _, action := range []func(context.Context, tracking.Selection, tracking.ActionOptions) (tracking.ActionReport, error){
		l.API.CancelJobs, l.API.RemoveJobs, l.API.CancelJobs,
	} {
		l.publish("window", 1, `{}`, consumer.Unique("a", time.Hour))
		l.publish("finished", 1, `{}`, consumer.UniqueUntilFinished("b"))
		l.want(2, 0)(action(ctx, tracking.Selection{State: tracking.StateInactive}, everything))
	}
	l.awaitStats(0, 0)
}

func TestReschedule(t *testing.T) {
	t.Parallel()
	l, ctx := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked), t.Context()
	l.publish("retrying", 1, `{"do":["RETRY","SUCCESS"]}`)
	l.publish("running", 1, `{"ms":600000}`)
	l.publish("deadline", 1, `{}`, consumer.Delay(time.Hour), consumer.Deadline(time.Now().Add(2*time.Hour)))
	l.publish("unique", 1, `{}`, consumer.Delay(time.Hour), consumer.UniqueUntilFinished("k"))
	l.StartPlay()
	l.AwaitCount("play", tracking.StateFailed, 1)
	l.AwaitCount("play", tracking.StateActive, 1)

	l.Expect("jobs reschedule retrying0 unique0 --in=30d", 0, "rescheduled retrying0")
	if job := l.Job("retrying0"); job.State != tracking.StateDelayed || time.Until(job.RunAt) < 29*24*time.Hour {
		t.Fatalf("job = %+v", job)
	}
	keys := l.Store.Client().Keys(ctx, "*:unique:*").Val()
	if len(keys) != 1 || l.Store.Client().PTTL(ctx, keys[0]).Val() < 30*24*time.Hour {
		t.Errorf("the unique key %q does not outlast the new delay", keys)
	}
	l.Expect("jobs reschedule retrying0 --at=2020-01-01", 0, "rescheduled")
	l.AwaitCount("play", tracking.StateComplete, 1)
	if job := l.Job("retrying0"); job.Attempt != 2 {
		t.Errorf("attempt = %d, want 2", job.Attempt)
	}
	for id, want := range map[string]error{
		"retrying0": tracking.ErrWrongState, "running0": tracking.ErrWrongState, "deadline0": tracking.ErrInvalid, "unknown": tracking.ErrNotFound,
	} {
		if err := l.API.Reschedule(ctx, id, time.Now().Add(3*time.Hour)); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", id, err, want)
		}
	}
	l.Expect("jobs reschedule deadline0 --at=1h", 2, "use --in")
	l.Expect("jobs reschedule deadline0", 2, "either --at")
	l.awaitStats(0, 2)
}

func TestCommandsCountAndAsk(t *testing.T) {
	t.Parallel()
	l := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked)
	l.publish("j", 5, `{}`, consumer.Delay(time.Hour))
	l.Expect("jobs cancel", 2, "a filter or --all")
	l.Expect("jobs cancel --process=play --type= --yes", 2, "--type is empty")
	l.Expect("jobs cancel --process=paly --yes", 2, "paly")
	l.Expect("jobs cancel --state=dead --yes", 2, "does not apply")
	l.Expect("jobs cancel --all", 2, "cancel 5 jobs (5 delayed): add --yes")
	l.Expect("jobs retry --state=delayed --dry-run", 0, "5 jobs (5 delayed) would be queued")
	l.Expect("jobs rm --search=J0 --yes", 0, "1 job removed", `"msg":"audit.change"`, `"search":"…"`)

	declined := l.StartTerminal(24, 120, nil, "empty", "--process=play")
	declined.Shows(limit, "Delete 4 jobs of play? [y/N]")
	declined.Press("n\n")
	if code := declined.Wait(limit); code != 1 {
		t.Errorf("exit code %d after declining", code)
	}
	confirmed := l.StartTerminal(24, 120, nil, "jobs", "cancel", "--all")
	confirmed.Shows(limit, "Cancel 4 jobs (4 delayed)? [y/N]")
	l.publish("late", 2, `{}`)
	confirmed.Press("y\n")
	confirmed.Shows(limit, "4 jobs cancelled")
	l.awaitStats(2, 0)
	l.Expect("empty --process=play --yes -o json", 0, `"done": 2`)
}
