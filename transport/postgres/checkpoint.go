package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// rewriteRow runs in a handler's transaction, like finishRow, and has the same timeout.
	rewriteRow = `SELECT {schema}.consumer_rewrite_job($1::text::regclass, $2::bigint, $3::bigint, $4::bytea),
		set_config('idle_in_transaction_session_timeout', '15s', true)`

	selectBody = `SELECT body FROM {schema}.consumer_jobs WHERE id = $1 AND claim = $2`
)

var _ core.TxRewriter = (*claimedRow)(nil)

// RewriteIn implements core.TxRewriter.
func (r *claimedRow) RewriteIn(ctx context.Context, exec core.ExecFunc, body []byte) error {
	table := pgsql.Qualify(r.driver.options.Schema, "consumer_jobs")
	return explainInTx(exec(ctx, r.driver.work.Qualify(rewriteRow), table, r.id, r.claim, body))
}

// CommittedBody implements core.TxRewriter. It returns nil if another worker has the row.
func (r *claimedRow) CommittedBody(ctx context.Context, wait bool) (body []byte, err error) {
	sql := selectBody
	if wait {
		sql += " FOR SHARE"
	}
	read := query(func(row pgsql.Row) error { return row.Scan(&body) }, sql, r.id, r.claim)
	err = run(ctx, r.driver.work, pgsql.Exec(limitLockWait), read)
	return body, r.driver.wrap("read a job of "+r.lease.queue, err)
}

// storeProgress skips a row that a handler's open transaction has locked.
const storeProgress = `UPDATE {schema}.consumer_jobs SET body = $3, direct = false
	WHERE ctid = ANY (ARRAY(SELECT ctid FROM {schema}.consumer_jobs WHERE id = $1 AND claim = $2 AND owner <> 0 FOR UPDATE SKIP LOCKED))`

var _ core.ProgressKeeper = (*claimedRow)(nil)

// KeepProgress implements core.ProgressKeeper.
func (r *claimedRow) KeepProgress(body func() []byte) { r.progress.Store(&body) }

// appendProgress adds a statement that stores the row's latest checkpoint, if its run has saved one.
func (r *claimedRow) appendProgress(statements []pgsql.Statement) []pgsql.Statement {
	progress := r.progress.Load()
	if progress == nil {
		return statements
	}
	body := (*progress)()
	if body == nil {
		return statements
	}
	return append(statements, pgsql.Exec(storeProgress, r.id, r.claim, body))
}
