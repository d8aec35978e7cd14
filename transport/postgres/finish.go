package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// finishRow runs in a handler's transaction, which keeps the row locked until it ends. The timeout
	// ends that of a frozen host, whose job no other worker could recover meanwhile.
	finishRow = `SELECT {schema}.consumer_finish_job($1::text::regclass, $2::bigint, $3::bigint),
		set_config('idle_in_transaction_session_timeout', '15s', true)`

	// selectFinished waits for a commit whose reply the handler has missed.
	selectFinished = `SELECT finished FROM {schema}.consumer_jobs WHERE id = $1 FOR SHARE`

	// releaseFinished keeps a job that has committed from becoming a dead letter. Its next delivery succeeds.
	releaseFinished = `UPDATE {schema}.consumer_jobs SET owner = NULL WHERE id = $1 AND claim = $2 AND owner <> 0 AND finished`
)

var _ core.TxFinisher = (*claimedRow)(nil)

// FinishIn implements core.TxFinisher.
func (r *claimedRow) FinishIn(ctx context.Context, exec core.ExecFunc) error {
	table := pgsql.Qualify(r.driver.options.Schema, "consumer_jobs")
	return explainInTx(exec(ctx, r.driver.work.Qualify(finishRow), table, r.id, r.claim))
}

// IsFinished implements core.TxFinisher.
func (r *claimedRow) IsFinished(ctx context.Context) (finished bool, err error) {
	err = run(ctx, r.driver.work, pgsql.Exec(selectFinished, r.id).Into(&finished))
	return finished, r.driver.wrap("read a job of "+r.lease.queue, err)
}
