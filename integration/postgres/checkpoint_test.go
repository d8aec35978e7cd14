package postgres

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer"
	sqlpostgres "github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestImportWithCheckpointsInItsTransactionsWritesEachRowOnce(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachPostgres(t, func(t *testing.T, b e2e.Broker) {
		const rows, deploys, kills = 10000, 20, 5
		// Without a store, only the transaction can keep a checkpoint through a kill.
		l := newLab(t, b, "")
		l.Edit("max_attempts: 3", "max_attempts: 1")
		id := l.Publish(`--payload={"import":{"rows":10000,"inTx":true,"stall":9999}}`)
		for i := range deploys + kills {
			before := len(l.Imported(id))
			host := l.work()
			l.AwaitRows(id, before+1)
			l.AwaitRows(id, (i+1)*100)
			if i%5 == 2 {
				host.Kill()
			} else {
				host.Stop(limit)
			}
		}
		l.Mark("go")
		l.work()
		l.AwaitSuccess(5*time.Minute, id)
		var want []string
		for row := range rows {
			want = append(want, strconv.Itoa(row))
		}
		l.wantEffects(want...)
	})
}

func TestKilledHostsJobResumesFromTheTables(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		id := l.Publish(`--payload={"import":{"ms":10}}`)
		host := l.work()
		e2e.Eventually(t, limit, "a checkpoint is stored", func() bool { return !l.DB.IsEmpty("consumer_checkpoints WHERE saves > 1") })
		host.Kill()
		before := len(l.Imported(id))
		l.work()
		l.AwaitRows(id, before+1)
		l.Mark("end")
		l.AwaitState("complete", id)
		repeats := l.Repeats(id)
		if len(repeats) > 0 && repeats[0].Rows >= before {
			t.Errorf("the job has repeated %+v of %d rows", repeats, before)
		}
		e2e.Eventually(t, limit, "the checkpoint is deleted", func() bool { return l.DB.IsEmpty("consumer_checkpoints") })
	})
}

// saveInTx saves a checkpoint in a transaction of pgx, and rolls that back if end returns an error.
func saveInTx(ctx context.Context, pool *pgxpool.Pool, value string, end func(saved error) error) error {
	return pgx.BeginFunc(context.WithoutCancel(ctx), pool, func(tx pgx.Tx) error {
		return end(consumer.SaveCheckpointInTx(context.WithoutCancel(ctx), sqlpostgres.PgxTx(tx), value))
	})
}

func TestOnlyACommittedCheckpointOutlastsAFailure(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), "")
	l.runHandler(time.Minute, func(ctx context.Context, pool *pgxpool.Pool) error {
		err := saveInTx(ctx, pool, "committed", func(saved error) error { return saved })
		if err != nil {
			t.Error(err)
		}
		failure := saveInTx(ctx, pool, "rolled back", func(saved error) error { return errors.Join(saved, errors.New("a later statement fails")) })
		loaded, err := consumer.LoadCheckpoint[string](ctx)
		if loaded != "committed" {
			t.Errorf("the handler loads %q after the rollback: %v", loaded, err)
		}
		return saveInTx(ctx, pool, "rolled back too", func(error) error { return failure })
	})
	e2e.Eventually(t, limit, "a dead letter", func() bool { return !l.DB.IsEmpty("consumer_dead_jobs") })
	shown := l.Command("dlq", "show", "job", "--process=play", "--output=json")
	if !strings.Contains(shown, `"committed"`) || strings.Contains(shown, "rolled back") {
		t.Errorf("the dead letter is %s", shown)
	}
}

func TestAHandlerThatIgnoresItsYieldCannotCommit(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), "")
	commits := make(chan error, 2)
	loaded := make(chan string, 1)
	l.runHandler(time.Minute, func(ctx context.Context, pool *pgxpool.Pool) error {
		value, err := consumer.LoadCheckpoint[string](ctx)
		if value != "" {
			loaded <- value
			return err
		}
		ignore := func(error) error { return nil }
		jobrun.RequestYield(ctx)
		err = saveInTx(ctx, pool, "at the yield", ignore)
		commits <- saveInTx(ctx, pool, "later", ignore)
		commits <- pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return ignore(consumer.FinishInTx(ctx, sqlpostgres.PgxTx(tx))) })
		return err
	})
	for range cap(commits) {
		err := <-commits
		if !errors.Is(err, pgx.ErrTxCommitRollback) {
			t.Fatalf("a commit after the yield returned %v", err)
		}
	}
	value := <-loaded
	if value != "at the yield" {
		t.Errorf("the next run loaded %q", value)
	}
}

func TestAWorkerThatHasLostItsJobCannotCommitACheckpoint(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), "")
	var runs atomic.Int32
	stale := make(chan error, 1)
	loaded := make(chan string, 1)
	l.runHandler(time.Minute, func(ctx context.Context, pool *pgxpool.Pool) error {
		if runs.Add(1) > 1 {
			value, err := consumer.LoadCheckpoint[string](ctx)
			loaded <- value
			return err
		}
		err := saveInTx(ctx, pool, "in time", func(saved error) error { return saved })
		_, lossErr := pool.Exec(context.WithoutCancel(ctx), "UPDATE consumer_jobs SET owner = NULL, claim = NULL")
		// The handler ignores the error of the save.
		stale <- errors.Join(err, lossErr, saveInTx(ctx, pool, "late", func(error) error { return nil }))
		return errors.New("fails after its loss")
	})
	err := <-stale
	if !errors.Is(err, pgx.ErrTxCommitRollback) {
		t.Errorf("the late commit returned %v", err)
	}
	value := <-loaded
	if value != "in time" {
		t.Errorf("the next run loaded %q", value)
	}
}
