package postgres

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	sqlpostgres "github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// joinedCall is a call in a transaction. Its kind is plain, unique, cancel or workflow.
type joinedCall struct {
	tx, kind string
	// id is the one that the call has returned or cancelled, and key that of a unique job.
	id, key string
}

func TestCallsFollowTheirTransactionsThroughCrashes(t *testing.T) { each(t, mixTransactionsAndCrashes) }

func TestCallsFollowTheirTransactionsBesideOtherFeatures(t *testing.T) {
	testenv.Full(t)
	each(t, func(t *testing.T, l lab) {
		l.Extend("ordering: key")
		l.Extend("order_by: payload.key")
		l.Extend("idempotency: {ttl: 1h}")
		l.Extend("concurrency_limit: {limit: 4, by: type}")
		l.Extend("rate_limit: {limit: 200, per: 1s, burst: 10}")
		l.work()
		mixTransactionsAndCrashes(t, l)
	})
}

// Each transaction also writes its name to the table effects, which therefore says whether it has committed.
func mixTransactionsAndCrashes(t *testing.T, l lab) {
	client, host := l.client(), l.work()
	const applications, rounds = 3, 3
	calls := make([][]joinedCall, applications)
	for round := range rounds {
		var running sync.WaitGroup
		for a := range applications {
			random := rand.New(rand.NewPCG(uint64(round), uint64(a)))
			running.Go(func() {
				for n := range e2e.Sized(8, 200) {
					calls[a] = append(calls[a], l.transactAtRandom(client, random, fmt.Sprintf("tx-%d-%d-%d", round, a, n))...)
				}
			})
		}
		running.Wait()
		host.Kill() // It is in the middle of the last requests.
		host = l.work()
	}
	// No call has read an id, so the cancellations and workflows have depended on the hosts alone.
	l.DB.Exec("UPDATE consumer_jobs SET due_at = now() WHERE due_at > now() + interval '30 minutes'")
	e2e.Eventually(t, 3*limit, "every workflow has ended", func() bool {
		return l.DB.IsEmpty("consumer_job_requests") && len(l.DB.Column("SELECT id FROM consumer_workflows WHERE state = 'running'")) == 0
	})
	l.AwaitEmpty("play", 3*limit)
	l.judge(client, slices.Concat(calls...))
}

func (l lab) transactAtRandom(client *consumer.Client, random *rand.Rand, name string) (calls []joinedCall) {
	ctx := l.T.Context()
	// This comes first, so that it needs no second connection of a pooler.
	waiting, err := playJob.Publish(ctx, client, struct{}{}, consumer.Delay(time.Hour))
	if err != nil {
		l.T.Error(err)
		return nil
	}
	tx, err := l.DB.Pool.Begin()
	if err != nil {
		l.T.Error(err)
		return nil
	}
	defer tx.Rollback()
	_, err = tx.Exec("INSERT INTO effects VALUES ('" + name + "')")
	inTx := client.WithTx(sqlpostgres.Tx(tx))
	calls = []joinedCall{{tx: name, kind: "cancel", id: waiting}}
	err = errors.Join(err, inTx.Cancel(ctx, waiting))
	for range 1 + random.IntN(3) {
		call := joinedCall{tx: name, kind: []string{"plain", "unique", "workflow"}[random.IntN(3)]}
		var failed error
		switch call.kind {
		case "plain":
			call.id, failed = playJob.Publish(ctx, inTx, struct{}{})
		case "unique":
			call.key = fmt.Sprint("key-", name[:4], random.IntN(3))
			call.id, failed = inTx.Publish(ctx, "play", "play.job", map[string]string{"key": call.key}, consumer.Unique(call.key, time.Hour))
		default:
			call.id, failed = inTx.SubmitWorkflow(ctx, chainOf(""))
		}
		err = errors.Join(err, failed)
		calls = append(calls, call)
	}
	switch random.IntN(5) {
	case 0:
		err = errors.Join(err, tx.Rollback())
	case 1:
		_, _ = tx.Exec("SELECT pg_terminate_backend(pg_backend_pid())")
	default:
		err = errors.Join(err, tx.Commit())
	}
	if err != nil {
		l.T.Errorf("transaction %s: %v", name, err)
	}
	return calls
}

func (l lab) judge(client *consumer.Client, calls []joinedCall) {
	t := l.T
	committed, ran := l.DB.Column("SELECT job_id FROM effects"), l.RunIDs()
	var want []string
	firstOf, steps, outcomes := map[string]string{}, 0, map[string]bool{}
	for _, call := range calls {
		hasCommitted := slices.Contains(committed, call.tx)
		outcomes[fmt.Sprint(call.kind, hasCommitted)] = true
		switch {
		case call.kind == "workflow":
			status, err := client.Workflow(t.Context(), call.id)
			if hasCommitted != (status.State == consumer.WorkflowSucceeded) || hasCommitted == errors.Is(err, tracking.ErrNotFound) {
				t.Errorf("%+v has committed: %t, but its workflow is %q (%v)", call, hasCommitted, status.State, err)
			}
			steps += status.Counts.Total
		case call.kind == "unique" && hasCommitted:
			job, err := client.Job(t.Context(), call.id)
			testenv.Must(t, err)
			if first, isKnown := firstOf[call.key]; isKnown && first != job.ID {
				t.Errorf("the key %s leads to %s and to %s", call.key, first, job.ID)
			}
			firstOf[call.key] = job.ID
			want = append(want, job.ID)
		case call.kind == "plain" && hasCommitted, call.kind == "cancel" && !hasCommitted:
			want = append(want, call.id)
		}
	}
	distinct := func(ids []string) []string { return slices.Compact(slices.Sorted(slices.Values(ids))) }
	jobs := slices.DeleteFunc(distinct(ran), func(id string) bool { return strings.HasPrefix(id, "wf_") })
	e2e.SameIDs(t, "the jobs that have run", jobs, distinct(want))
	if got := len(distinct(ran)) - len(jobs); got != steps {
		t.Errorf("%d steps have run, want %d", got, steps)
	}
	if len(outcomes) != 8 {
		t.Errorf("the seeds have only covered %v", outcomes)
	}
}
