package postgres

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	sqlpostgres "github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/postgres"
)

func TestHandlersWriteExactlyOnceThroughKills(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		l.Edit("max_crashes: 3", "max_crashes: 50")
		seed := uint64(time.Now().UnixNano())
		t.Logf("seed %d", seed)
		random := rand.New(rand.NewPCG(seed, 0))
		const perKill = 100
		var published []string
		for range e2e.Sized(2, 30) {
			before := len(l.ReadLedger())
			published = append(published, l.Lab.Push("play", "play.job", len(published), perKill, func(int) string { return `{"commit":true,"ms":5}` })...)
			host := l.work()
			goal := before + 1 + random.IntN(perKill/2)
			e2e.Eventually(t, limit, "the worker is at work", func() bool { return len(l.ReadLedger()) >= goal })
			host.Kill()
		}
		l.work()
		l.AwaitEmpty("play", time.Minute)
		l.wantEffects(published...)
		l.AwaitState("complete", published...)
	})
}

func TestACommittedJobSucceedsWhateverFollows(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		ids := []string{
			l.Publish(`--payload={"commit":true,"do":["FAIL"]}`),
			l.Publish(`--payload={"commit":true,"do":["RETRY"]}`),
			l.Publish(`--payload={"commit":true,"do":["PANIC"]}`),
		}
		host := l.work()
		l.AwaitState("complete", ids...)
		l.AwaitEmpty("play", limit)

		killer := l.Publish(`--payload={"commit":true,"do":["KILL"]}`)
		host.AwaitKilled()
		l.Command("jobs", "cancel", killer) // too late
		l.work()
		l.AwaitEmpty("play", limit)
		l.AwaitState("complete", killer)
		l.wantEffects(append(ids, killer)...)
		e2e.SameIDs(t, "runs", l.RunIDs(), append(ids, killer))
		e2e.SameIDs(t, "dead letters", l.Lab.Contents("play").Dead, nil)
	})
}

func TestAJobThatIsRescheduledAsItStartsCommitsOnce(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		driver, err := postgres.Open(l.URL(), postgres.Options{})
		testenv.Must(t, err)
		defer driver.Close(t.Context())
		tracker := track.New(tracking.NewPostgresStore(driver), tracking.Options{}, nil)
		defer tracker.Drain(t.Context())
		id := l.Publish(`--payload={"commit":true}`, "--delay=1h")
		l.work()
		ctx := t.Context()
		locked, err := tracker.Actions.Lock(ctx, id)
		testenv.Must(t, err)
		next := locked.Replacements[0].Next
		// The worker admits the job as it would have just before the lock.
		l.DB.Exec("UPDATE consumer_tracking_records SET marker = NULL")
		l.DB.Exec("UPDATE consumer_jobs SET due_at = '2001-01-01'")
		e2e.Eventually(t, limit, "the old job has had its turn", func() bool { return l.DB.IsEmpty("consumer_jobs WHERE due_at = '2001-01-01'") })
		l.insert(string(next.Append(nil)), 0)
		tracker.Recorder.Published(ctx, "play", core.Outgoing{Job: next})
		testenv.Must(t, locked.FinishOne(ctx, nil))
		l.AwaitEmpty("play", limit)
		l.wantEffects(id)
	})
}

func TestARetriedJobThatStartsAtOnceIsNotPostponed(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		driver, err := postgres.Open(l.URL(), postgres.Options{})
		testenv.Must(t, err)
		defer driver.Close(t.Context())
		tracker := track.New(tracking.NewPostgresStore(driver), tracking.Options{}, nil)
		defer tracker.Drain(t.Context())
		l.work()
		first := l.Publish(`--payload={"commit":true}`) // from then on, the process confirms its runs
		l.AwaitState("complete", first)
		id := l.Publish(`--payload={"commit":true}`, "--delay=1h")
		ctx := t.Context()
		locked, err := tracker.Actions.Lock(ctx, id)
		testenv.Must(t, err)
		next := locked.Replacements[0].Next
		l.insert(string(next.Append(nil)), 0)
		tracker.Recorder.Published(ctx, "play", core.Outgoing{Job: next})
		e2e.Eventually(t, limit, "the new job has started", func() bool {
			record, err := tracker.Queries.Get(ctx, id)
			return err == nil && len(record.Attempts) > 0
		})
		time.Sleep(100 * time.Millisecond) // for the worker to see the lock
		testenv.Must(t, locked.FinishOne(ctx, nil))
		l.AwaitState("complete", id)
		record, err := tracker.Queries.Get(t.Context(), id)
		testenv.Must(t, err)
		if len(record.Attempts) != 1 {
			t.Errorf("the attempts are %+v, want one", record.Attempts)
		}
	})
}

// runHandler runs a worker in this program, whose one job has one attempt.
func (l lab) runHandler(timeout time.Duration, handler func(context.Context, *pgxpool.Pool) error) {
	t := l.T
	pool, err := pgxpool.New(t.Context(), l.URL())
	testenv.Must(t, err)
	t.Cleanup(pool.Close)
	driver, err := postgres.NewFromPool(pool, postgres.Options{})
	testenv.Must(t, err)
	worker := consumer.NewWorker(driver, "play", consumer.WithLogger(slog.New(slog.DiscardHandler)),
		consumer.WithQueue("play", consumer.QueueConfig{HandlerTimeout: timeout, Retry: consumer.RetryPolicy{MaxAttempts: 1}}))
	consumer.Handle(worker, "play.job", func(ctx context.Context, _ struct{}) error { return handler(ctx, pool) })
	l.insert(keyed("job", ""), 0)
	var running sync.WaitGroup
	running.Go(func() {
		defer driver.Close(context.Background())
		err := worker.Run(t.Context())
		if err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
}

// finish writes an effect and finishes the job. It calls between before it commits, and ignores the error of FinishInTx.
func finish(ctx context.Context, pool *pgxpool.Pool, between func()) error {
	ctx = context.WithoutCancel(ctx)
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "INSERT INTO effects VALUES ('job')")
		consumer.FinishInTx(ctx, sqlpostgres.PgxTx(tx))
		between()
		return err
	})
}

func TestAWorkerThatHasLostItsJobCannotCommit(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), "")
	var runs atomic.Int32
	stale := make(chan error, 1)
	l.runHandler(time.Minute, func(ctx context.Context, pool *pgxpool.Pool) error {
		if runs.Add(1) > 1 {
			return finish(ctx, pool, func() {})
		}
		_, err := pool.Exec(context.WithoutCancel(ctx), "UPDATE consumer_jobs SET owner = NULL, claim = NULL")
		stale <- errors.Join(err, finish(ctx, pool, func() {}))
		return nil
	})
	if err := <-stale; !errors.Is(err, pgx.ErrTxCommitRollback) {
		t.Errorf("the first commit returned %v", err)
	}
	l.AwaitEmpty("play", limit)
	l.wantEffects("job")
}

func TestAJobThatCommitsAfterItsLastAttemptWasAbandonedIsNoDeadLetter(t *testing.T) {
	t.Parallel()
	// Tests share the database. The lock on its own effects tells which handler a worker waits for.
	const waiting = `SELECT EXISTS (SELECT FROM pg_stat_activity worker, pg_locks handler
		WHERE worker.query LIKE '%consumer_dead_jobs%' AND handler.relation = 'effects'::regclass
			AND handler.pid = ANY (pg_blocking_pids(worker.pid)))`
	for name, late := range map[string]time.Duration{"while the worker waits for the row": 0, "after it has given up": time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), "")
			l.runHandler(time.Second, func(ctx context.Context, pool *pgxpool.Pool) error {
				return finish(ctx, pool, func() {
					// The worker waits only briefly, so a busy machine can miss it.
					seen := false
					for end := time.Now().Add(10 * time.Second); !seen && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
						pool.QueryRow(t.Context(), waiting).Scan(&seen)
					}
					time.Sleep(late)
				})
			})
			l.AwaitEmpty("play", time.Minute)
			l.wantEffects("job")
			e2e.SameIDs(t, "dead letters", l.Lab.Contents("play").Dead, nil)
		})
	}
}
