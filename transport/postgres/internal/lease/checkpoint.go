package lease

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

const (
	// rewriteRow runs in a handler's transaction, like finishRow, and has the same timeout.
	rewriteRow = `SELECT {schema}.consumer_rewrite_job($1::text::regclass, $2::bigint, $3::bigint, $4::bytea),
		set_config('idle_in_transaction_session_timeout', '15s', true)`

	selectBody = `SELECT body FROM {schema}.consumer_jobs WHERE id = $1 AND claim = $2`
)

var _ core.TxRewriter = (*ClaimedRow)(nil)

// RewriteIn implements core.TxRewriter.
func (r *ClaimedRow) RewriteIn(ctx context.Context, exec core.ExecFunc, body []byte) error {
	table := pgsql.Qualify(r.DB.Schema, "consumer_jobs")
	return broker.ExplainInTx(exec(ctx, r.DB.Work.Qualify(rewriteRow), table, r.ID, r.Claim, body))
}

// CommittedBody implements core.TxRewriter. It returns nil if another worker has the row.
func (r *ClaimedRow) CommittedBody(ctx context.Context, wait bool) (body []byte, err error) {
	sql := selectBody
	if wait {
		sql += " FOR SHARE"
	}
	err = broker.Run(ctx, r.DB.Work, broker.ShortLockWait, pgsql.Exec(sql, r.ID, r.Claim).Into(&body))
	return body, r.DB.Wrap("read a job of "+r.Lease.Queue, err)
}

// storeProgress skips a row that a handler's open transaction has locked.
const storeProgress = `UPDATE {schema}.consumer_jobs SET body = $3, direct = false
	WHERE ctid = ANY (ARRAY(SELECT ctid FROM {schema}.consumer_jobs WHERE id = $1 AND claim = $2 AND owner <> 0 FOR UPDATE SKIP LOCKED))`

var _ core.ProgressKeeper = (*ClaimedRow)(nil)

// KeepProgress implements core.ProgressKeeper.
func (r *ClaimedRow) KeepProgress(body func() []byte) { r.progress.Store(&body) }

// appendProgress adds a statement that stores the row's latest checkpoint, if its run has saved one.
func (r *ClaimedRow) appendProgress(statements []pgsql.Statement) []pgsql.Statement {
	progress := r.progress.Load()
	if progress == nil {
		return statements
	}
	body := (*progress)()
	if body == nil {
		return statements
	}
	return append(statements, pgsql.Exec(storeProgress, r.ID, r.Claim, body))
}
