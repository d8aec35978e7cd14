package postgres

import (
	"context"
	"crypto/sha256"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// finishRow runs in a handler's transaction, which keeps the row locked until it ends. The timeout
	// ends that of a frozen host, whose job no other worker could recover meanwhile.
	finishRow = `SELECT {schema}.consumer_finish_job($1::text::regclass, $2::bigint, $3::bigint, $4::bytea),
		set_config('idle_in_transaction_session_timeout', '15s', true)`

	// selectFinished waits for a commit whose reply the handler has missed.
	selectFinished = `SELECT finished FROM {schema}.consumer_jobs WHERE id = $1 FOR SHARE`

	// releaseFinished keeps a job that has committed from becoming a dead letter. Its next delivery succeeds.
	releaseFinished = `UPDATE {schema}.consumer_jobs SET owner = NULL WHERE id = $1 AND claim = $2 AND owner <> 0 AND finished`
)

var _ core.TxFinisher = (*claimedRow)(nil)

// FinishIn implements core.TxFinisher.
func (r *claimedRow) FinishIn(ctx context.Context, exec core.ExecFunc, key string) error {
	table := pgsql.Qualify(r.driver.options.Schema, "consumer_jobs")
	err := exec(ctx, r.driver.work.Qualify(finishRow), table, r.id, r.claim, hashWorkKey(r.lease.queue, key))
	if pgsql.Code(err) == codeUniqueViolation {
		return core.ErrKeyFinished
	}
	if err == nil {
		r.marked.Store(true)
	}
	return explainInTx(err)
}

// hashWorkKey is empty for a job without a key.
func hashWorkKey(queue, key string) []byte {
	if key == "" {
		return []byte{}
	}
	sum := sha256.Sum256([]byte(queue + "\x00" + key))
	return sum[:16]
}

// warnOfRollbacks tells of handlers that have called FinishInTx and ended their job without a commit.
func (s *source) warnOfRollbacks(items []*settlement) {
	for _, item := range items {
		if item.Verdict == core.VerdictDone && item.changed > 0 && item.row.marked.Load() && !item.wasFinished {
			s.warn("job.not_committed", "ref", item.D.Ref, "detail", "the job has ended, but the transaction of FinishInTx has not committed")
		}
	}
}

// IsFinished implements core.TxFinisher.
func (r *claimedRow) IsFinished(ctx context.Context) (finished bool, err error) {
	err = run(ctx, r.driver.work, pgsql.Exec(selectFinished, r.id).Into(&finished))
	return finished, r.driver.wrap("read a job of "+r.lease.queue, err)
}
