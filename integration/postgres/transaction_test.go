package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/database"
	sqlpostgres "github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/postgres"
)

var playJob = consumer.Define[struct{}]("play", "play.job")

// transact calls use in a transaction, which it then commits or rolls back.
func (l lab) transact(client *consumer.Client, commit bool, use func(*consumer.Client)) {
	l.T.Helper()
	tx, err := l.DB.Pool.Begin()
	testenv.Must(l.T, err)
	defer tx.Rollback()
	use(client.WithTx(sqlpostgres.Tx(tx)))
	if commit {
		testenv.Must(l.T, tx.Commit())
	}
}

func (l lab) publish(client *consumer.Client, options ...consumer.PublishOption) string {
	l.T.Helper()
	id, err := playJob.Publish(l.T.Context(), client, struct{}{}, options...)
	testenv.Must(l.T, err)
	return id
}

func (l lab) wantJob(client *consumer.Client, id, meant string, state tracking.State) {
	l.T.Helper()
	job, err := client.Job(l.T.Context(), id)
	if err != nil || job.ID != meant || job.State != state {
		l.T.Errorf("the id %s leads to job %s, which is %s (%v); want %s, %s", id, job.ID, job.State, err, meant, state)
	}
}

// codeClient has no config file, and so knows no queue at first.
func (l lab) codeClient() *consumer.Client {
	driver, err := postgres.Open(l.URL(), postgres.Options{})
	testenv.Must(l.T, err)
	client := consumer.NewClient(driver)
	l.T.Cleanup(func() {
		client.Close()
		driver.Close(context.Background())
	})
	return client
}

func chainOf(id string) consumer.Workflow {
	return consumer.Workflow{ID: id, Steps: consumer.Chain(consumer.Step("charge", "play", "play.job", nil), consumer.Step("ship", "play", "play.job", nil))}
}

func TestACancellationFollowsItsTransaction(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		client := l.client()
		cancel := func(id string) func(*consumer.Client) {
			return func(c *consumer.Client) { testenv.Must(t, c.Cancel(t.Context(), id)) }
		}
		l.transact(client, false, cancel(l.publish(client, consumer.ID("rolled-back"))))
		l.transact(client, true, cancel(l.publish(client, consumer.ID("read"))))
		l.wantJob(l.codeClient(), "read", "read", tracking.StateDiscarded)
		// No program reads these before the host starts, and finds the jobs beside their cancellations.
		l.insert(keyed("inserted", ""), 0)
		l.insert(keyed("from-a-library", `"publishId":"p"`), 0)
		l.transact(client, true, func(c *consumer.Client) {
			l.publish(c, consumer.ID("own"))
			l.publish(c, consumer.ID("own-unique"), consumer.UniqueUntilFinished("k"))
			for _, id := range []string{"inserted", "from-a-library", "own", "own-unique", "own"} {
				cancel(id)(c)
			}
		})
		l.work()
		l.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", l.RunIDs(), []string{"rolled-back"})
		l.AwaitState("discarded", "read", "inserted", "from-a-library", "own", "own-unique")

		l.AwaitState("complete", "rolled-back")
		l.transact(client, true, func(c *consumer.Client) {
			for id, want := range map[string]error{"rolled-back": tracking.ErrWrongState, "unknown": tracking.ErrNotFound, "read": nil} {
				if err := c.Cancel(t.Context(), id); !errors.Is(err, want) {
					t.Errorf("cancelling %s returns %v, want %v", id, err, want)
				}
			}
		})
	})
}

func TestAWorkerHoldsAJobBackUntilItsCancellationIsCarriedOut(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), stores)
	client := l.client()
	l.publish(client, consumer.ID("cancelled"))
	l.transact(client, true, func(c *consumer.Client) { testenv.Must(t, c.Cancel(t.Context(), "cancelled")) })
	l.publish(client, consumer.ID("later"))
	l.DB.Exec("UPDATE consumer_job_requests SET queue = 'unserved'")
	l.work()
	l.AwaitSuccess(limit, "later")
	l.DB.Exec("UPDATE consumer_job_requests SET queue = 'play'")
	l.AwaitEmpty("play", limit)
	e2e.SameIDs(t, "runs", l.RunIDs(), []string{"later"})
}

func TestATransactionReplacesAJobUnderItsIDOrKey(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		client := l.client()
		replace := func(c *consumer.Client, old string, options ...consumer.PublishOption) string {
			testenv.Must(t, c.Cancel(t.Context(), old))
			id, err := c.Publish(t.Context(), "play", "play.job", map[string]bool{"new": true}, options...)
			testenv.Must(t, err)
			return id
		}
		var want []string
		for _, options := range [][]consumer.PublishOption{
			{consumer.ID("same")},
			{consumer.UniqueUntilFinished("a")},
			{consumer.Unique("b", time.Hour)},
			{consumer.ID("both"), consumer.UniqueUntilFinished("c")},
		} {
			old := l.publish(client, options...)
			l.transact(client, true, func(c *consumer.Client) { want = append(want, replace(c, old, options...)) })
		}
		l.transact(client, true, func(c *consumer.Client) {
			key := consumer.UniqueUntilFinished("d")
			want = append(want, replace(c, l.publish(c, key), key))
		})
		l.work()
		l.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", l.RunIDs(), want)
		l.AwaitState("complete", want...)
		for _, run := range l.ReadLedger() {
			if string(run.Payload) != `{"new":true}` {
				t.Errorf("a replaced job has run: %+v", run)
			}
		}
	})
}

func TestADuplicateInATransactionGetsTheFirstID(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		client := l.codeClient()
		var firsts []string
		for _, key := range []consumer.PublishOption{consumer.UniqueUntilFinished(`é "7"`), consumer.Unique("window", time.Hour)} {
			var ids []string
			add := func(c *consumer.Client) { ids = append(ids, l.publish(c, key)) }
			l.transact(client, false, func(c *consumer.Client) { l.publish(c, key) })
			l.transact(client, true, func(c *consumer.Client) {
				add(c)
				add(c)
			})
			l.transact(client, true, add)
			l.wantJob(client, ids[0], ids[0], tracking.StateInactive) // This moves the key to the state store.
			l.transact(client, true, add)
			if len(slices.Compact(slices.Clone(ids))) != 1 {
				t.Errorf("one key has the ids %v", ids)
			}
			firsts = append(firsts, ids[0])
		}
		l.transact(client, true, func(c *consumer.Client) {
			unique := playJob.Request(struct{}{}, consumer.UniqueUntilFinished("batch"))
			ids, err := c.PublishBatch(t.Context(), "play", []consumer.Request{unique, playJob.Request(struct{}{}), unique})
			if err != nil || ids[0] != ids[2] || ids[0] == ids[1] {
				t.Fatalf("the batch has the ids %v (%v)", ids, err)
			}
			firsts = append(firsts, ids[:2]...)
		})
		l.work()
		testenv.Must(t, client.Wait(t.Context(), firsts[0], nil))
		l.transact(client, true, func(c *consumer.Client) {
			firsts = append(firsts, l.publish(c, consumer.UniqueUntilFinished(`é "7"`)))
		})
		l.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", l.RunIDs(), firsts)
	})
}

func TestAPlainPublishComesAfterTheKeysThatATransactionHasCommitted(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), stores)
	client := l.codeClient()
	unique, debounced := consumer.UniqueUntilFinished("import-7"), consumer.Debounce("index-7", time.Second)
	var first string
	l.transact(client, true, func(c *consumer.Client) {
		first = l.publish(c, unique)
		l.publish(c, debounced)
	})
	if id, err := playJob.Publish(t.Context(), client, struct{}{}, unique); !errors.Is(err, consumer.ErrDuplicate) || id != first {
		t.Errorf("the duplicate of %s returns %s, %v", first, id, err)
	}
	latest := l.publish(client, debounced)
	l.work()
	l.AwaitEmpty("play", limit)
	e2e.SameIDs(t, "runs", l.RunIDs(), []string{first, latest})
}

func TestStatusReportsACommittedWorkflowThatNoWorkerTakes(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), stores)
	l.transact(l.client(), true, func(c *consumer.Client) {
		_, err := c.SubmitWorkflow(t.Context(), chainOf(""))
		testenv.Must(t, err)
	})
	e2e.Eventually(t, 3*limit, "status names the missing worker", func() bool {
		_, report, _ := l.Run(e2e.Worker, "status")
		return strings.Contains(report, "no live worker")
	})
}

func TestTheLoserOfARaceLeadsToTheWinner(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), stores)
	client := l.client()
	var winners, losers []string
	for _, level := range []pgx.TxIsoLevel{pgx.ReadCommitted, pgx.RepeatableRead, pgx.Serializable} {
		conn, err := pgx.Connect(t.Context(), l.URL())
		testenv.Must(t, err)
		defer conn.Close(context.Background())
		key := consumer.UniqueUntilFinished(string(level))
		testenv.Must(t, pgx.BeginTxFunc(t.Context(), conn, pgx.TxOptions{IsoLevel: level}, func(tx pgx.Tx) error {
			losers = append(losers, l.publish(client.WithTx(database.PgxTx(tx)), key))
			if level != pgx.Serializable && l.publish(client.WithTx(database.PgxTx(tx)), key) != losers[len(losers)-1] {
				t.Errorf("at %s, a repeat in the transaction has got another id", level)
			}
			l.transact(client, true, func(c *consumer.Client) { winners = append(winners, l.publish(c, key, consumer.Delay(time.Hour))) })
			l.wantJob(client, winners[len(winners)-1], winners[len(winners)-1], tracking.StateDelayed)
			return nil
		}))
	}
	for i := range losers {
		l.wantJob(client, losers[i], winners[i], tracking.StateDelayed)
	}
	testenv.Must(t, client.Cancel(t.Context(), losers[0]))
	l.transact(client, true, func(c *consumer.Client) { testenv.Must(t, c.Cancel(t.Context(), losers[1])) })
	testenv.Must(t, client.Retry(t.Context(), losers[2]))
	l.work()
	testenv.Must(t, client.Wait(t.Context(), losers[2], nil))
	l.AwaitState("discarded", winners[:2]...)
	e2e.SameIDs(t, "runs", l.RunIDs(), winners[2:])
}

func TestAWorkflowExistsOnlyIfItsTransactionCommits(t *testing.T) {
	each(t, func(t *testing.T, l lab) {
		client := l.codeClient()
		submit := func(id string) func(*consumer.Client) {
			return func(c *consumer.Client) {
				got, err := c.SubmitWorkflow(t.Context(), chainOf(id))
				if err != nil || got != id {
					t.Fatalf("submitting %s returns %q, %v", id, got, err)
				}
			}
		}
		l.transact(client, false, submit("rolled-back"))
		l.transact(client, true, submit("read"))
		status, err := l.codeClient().Workflow(t.Context(), "read")
		if err != nil || status.State != consumer.WorkflowRunning {
			t.Errorf("before any host has run, the workflow is %+v (%v)", status, err)
		}
		l.transact(client, true, func(c *consumer.Client) {
			submit("read")(c)
			submit("twice")(c)
			submit("twice")(c)
			other := consumer.Workflow{ID: "read", Steps: consumer.Step("other", "play", "play.job", nil)}
			if _, err := c.SubmitWorkflow(t.Context(), other); !errors.Is(err, tracking.ErrWrongState) {
				t.Errorf("another graph under a taken id returns %v", err)
			}
		})
		l.work()
		e2e.Eventually(t, limit, "the host has run four steps", func() bool { return len(l.RunIDs()) >= 4 })
		for _, id := range []string{"read", "twice"} {
			if status, err := client.WaitWorkflow(t.Context(), id); err != nil || status.State != consumer.WorkflowSucceeded {
				t.Errorf("workflow %s has ended as %+v (%v)", id, status, err)
			}
		}
		page, err := client.Workflows(t.Context(), consumer.WorkflowQuery{})
		if err != nil || len(page.Workflows) != 2 || len(l.RunIDs()) != 4 {
			t.Errorf("the workflows are %+v (%v), and the runs %v", page, err, l.RunIDs())
		}
	})
}

func TestAnAdapterWithoutQueryKeepsItsPromisesOrRefuses(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), stores)
	client := l.client()
	key := consumer.UniqueUntilFinished("k")
	first := l.publish(client, key)
	tx, err := l.DB.Pool.Begin()
	testenv.Must(t, err)
	defer tx.Rollback()
	inTx := client.WithTx(database.Tx{Dialect: database.Postgres, Exec: sqlpostgres.Tx(tx).Exec})
	second := l.publish(inTx, key)
	_, err = inTx.SubmitWorkflow(t.Context(), chainOf("w"))
	testenv.Must(t, err)
	if err := inTx.Cancel(t.Context(), first); !errors.Is(err, consumer.ErrInvalid) {
		t.Errorf("the cancellation returns %v", err)
	}
	testenv.Must(t, tx.Commit())
	l.wantJob(client, second, first, tracking.StateInactive)
	_, err = client.Workflow(t.Context(), "w")
	testenv.Must(t, err)
}

func TestATransactionRefusesToCancelAJobWhoseRecordIsElsewhere(t *testing.T) {
	t.Parallel()
	l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), "tracking: {transport: records}\n")
	l.Edit("transports:\n", fmt.Sprintf("transports:\n  records: {url: %q}\n", e2e.NewPostgres(t, testsql.Postgres).URL()))
	client := l.client()
	id := l.publish(client)
	l.transact(client, true, func(c *consumer.Client) {
		if err := c.Cancel(t.Context(), id); !errors.Is(err, consumer.ErrInvalid) {
			t.Errorf("the cancellation returns %v", err)
		}
	})
	l.wantJob(client, id, id, tracking.StateInactive)
}
