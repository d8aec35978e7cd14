package features

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/transport/redis"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/causes"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

// runWithStoreCut runs a worker whose calls to the tracking store are lost while isCut is set.
func (l *lab) runWithStoreCut(isCut *atomic.Bool, handler core.Handler) {
	store := recordstore.Intercept(redis.NewTrackingStore(l.Store.Client(), ""), func(_ context.Context, call func() error) error {
		if isCut.Load() {
			return core.ErrUnavailable
		}
		return call()
	})
	registry := core.NewRegistry()
	testenv.Must(l.T, registry.Handle("*", handler))
	worker, err := consumer.LoadWorker(l.ConfigFile, all.Transports(), consumer.WithHandlers(registry),
		consumer.WithTracking(store, tracking.Options{}), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	testenv.Must(l.T, err)
	var running sync.WaitGroup
	running.Go(func() { worker.Run(l.T.Context()) })
	l.T.Cleanup(running.Wait)
}

func TestJobWhoseStartIsNotRecordedYetCannotBeRescheduled(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b)
		var isCut atomic.Bool
		finish := make(chan struct{})
		l.Publish("j", `{}`)
		l.runWithStoreCut(&isCut, func(context.Context, *core.Job) error {
			isCut.Store(true)
			<-finish
			isCut.Store(false)
			return nil
		})
		e2e.Eventually(t, limit, "the job has started", isCut.Load)
		err := l.API.Reschedule(t.Context(), "j", time.Now().Add(time.Hour))
		close(finish)
		if !errors.Is(err, tracking.ErrWrongState) {
			t.Fatalf("the reschedule of a running job gives %v", err)
		}
		t.Log(err)
		l.AwaitAttempts("j", tracking.StateComplete, 1)
	}, "Redis", "PostgreSQL")
}

func TestJobThatWaitsInAWorkerCanBeRescheduled(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, limited := range []string{"concurrency: 8\n    concurrency_limit: {limit: 1}", "concurrency: 1"} {
		e2e.On(t, func(t *testing.T, b e2e.Broker) {
			l := newLab(t, b)
			l.Edit("concurrency: 8", limited)
			// The quick jobs make the worker prefetch.
			l.PublishMany("quick", 200)
			l.runWithStoreCut(new(atomic.Bool), func(ctx context.Context, job *core.Job) error {
				if !strings.HasPrefix(job.ID, "quick") {
					<-consumer.Stopping(ctx)
				}
				return nil
			})
			l.AwaitCount("play", tracking.StateComplete, 200)
			long := l.PublishMany("long", 6)
			l.AwaitCount("play", tracking.StateActive, 1)
			isRunning := func(id string) bool { return l.Job(id).State == tracking.StateActive }
			for _, id := range slices.DeleteFunc(long, isRunning) {
				testenv.Must(t, l.API.Reschedule(t.Context(), id, time.Now().Add(time.Hour)))
				l.AwaitAttempts(id, tracking.StateDelayed, 0)
			}
		}, "Redis", "PostgreSQL")
	}
}

func TestPublishReportsResultsThatExpireBehindASlowJob(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t))
	l.Edit("tracking: {transport: store}", "tracking: {transport: store, max_complete: 10}")
	l.work()
	jobs := `{"jobId":"slow","jobType":"play.job","payload":{"do":["SUCCESS"]}}` + "\n" + strings.Repeat(`{"jobType":"play.job","payload":{"quick":true}}`+"\n", 60)
	publish := l.Start(e2e.Worker, nil, "publish", "--process=play", "--wait", "--delay=1h", "--file="+l.writeFile(jobs))
	l.AwaitCount("play", tracking.StateDelayed, 61)
	l.command("jobs", "retry", "--state=delayed", "--where=payload.quick=true", "--yes")
	l.awaitRuns(60)
	e2e.Eventually(t, limit, "the surplus has expired", func() bool {
		counts, err := l.API.Counts(t.Context(), "play", "")
		return err == nil && counts[tracking.StateComplete] <= 11 && counts[tracking.StateInactive]+counts[tracking.StateActive] == 0
	})
	l.command("jobs", "retry", "slow")
	if publish.Wait(limit) != 0 {
		t.Error("the command has not seen every success")
	}
}

func TestWorkflowRetryCanKeepACheckpoint(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t))
	var firstRow, runs atomic.Int64
	l.runWithStoreCut(new(atomic.Bool), func(ctx context.Context, _ *core.Job) error {
		row, err := consumer.LoadCheckpoint[int64](ctx)
		firstRow.Store(row)
		runs.Add(1)
		return cmp.Or(err, consumer.SaveCheckpoint(ctx, row+20), consumer.Fail(errors.New("bad row")))
	})
	l.command("workflows", "submit", l.writeFile(`{"id":"w","steps":{"import":{"process":"play","type":"import"}}}`))
	failures := 0
	wantFailureFrom := func(row int64) {
		t.Helper()
		failures++
		e2e.Eventually(t, limit, "the step has failed", func() bool {
			_, dead := l.Broker.Counts(t, "play")
			return int(runs.Load()) == failures && dead == 1
		})
		if firstRow.Load() != row {
			t.Errorf("the step began at row %d, want %d", firstRow.Load(), row)
		}
	}
	wantFailureFrom(0)
	l.command("workflows", "retry", "w", "--keep-checkpoint")
	wantFailureFrom(20)
	l.Edit("tracking: {transport: store}\n", "")
	l.command("workflows", "retry", "w", "--keep-checkpoint")
	wantFailureFrom(40)
	l.command("workflows", "retry", "w")
	wantFailureFrom(0)
}

func TestWorkflowRetryRemovesOnlyTheDeadLettersOfTheStepsThatItRunsAgain(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b)
		var isRepaired atomic.Bool
		l.runWithStoreCut(new(atomic.Bool), func(_ context.Context, job *core.Job) error {
			if isRepaired.Load() || job.Type == "fallback" {
				return nil
			}
			return consumer.Fail(errors.New("broken"))
		})
		l.command("workflows", "submit", l.writeFile(`{"id":"one","steps":{"a":{"process":"play","type":"single"}}}`))
		l.command("workflows", "submit", l.writeFile(`{"id":"two","steps":{
			"a":{"process":"play","type":"pair"}, "b":{"process":"play","type":"pair"}, "c":{"process":"play","type":"handled"},
			"d":{"process":"play","type":"fallback","needs":["c"],"when":"fallback"}}}`))
		deadTypes := func() (types []string) {
			var report causes.FailureReport
			e2e.CLI{Lab: l.Lab, Binary: e2e.Worker}.Decode(&report, "failures")
			for _, group := range report.Groups {
				types = append(types, slices.Repeat([]string{group.Type}, group.Dead)...)
			}
			return slices.Sorted(slices.Values(types))
		}
		e2e.Eventually(t, limit, "four steps have died", func() bool {
			status, err := l.API.Workflow(t.Context(), "two")
			return err == nil && status.State == consumer.WorkflowFailed && len(deadTypes()) == 4
		})
		isRepaired.Store(true)
		for _, c := range []struct{ id, left string }{{"two", "handled single"}, {"one", "handled"}} {
			l.command("workflows", "retry", c.id)
			if got := strings.Join(deadTypes(), " "); got != c.left {
				t.Errorf("after the retry of %s, the dead letters are of %q, want %q", c.id, got, c.left)
			}
		}
		l.AwaitCount("play", tracking.StateComplete, 4)
	})
}
