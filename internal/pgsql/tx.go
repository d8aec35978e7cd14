package pgsql

import (
	"context"
	"strconv"
	"time"
)

// settings last for one transaction, so they are safe behind a pooler and on an application's pool.
//
// A queue's tables go from empty to millions of rows between two runs of ANALYZE. A plan that was
// made for an empty table would scan or sort all of them, so every statement is held to its index.
// The cost that this adds to an unavoidable sort would turn on the JIT compiler.
//
// The two timeouts end the work and free the locks of a caller that has given up or is frozen.
const settings = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
	set_config('enable_sort', 'off', true), set_config('jit', 'off', true),
	set_config('plan_cache_mode', 'force_generic_plan', true),
	set_config('statement_timeout', $1, true), set_config('idle_in_transaction_session_timeout', $1, true),
	CASE WHEN $2 THEN set_config('synchronous_commit', 'off', true)
		WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'on', true) END`

const (
	// timeoutMargin lets the caller's deadline pass first, which gives the better error.
	timeoutMargin = time.Second
	// defaultTimeout applies to a context without a deadline.
	defaultTimeout = time.Minute
)

// Tx is a READ COMMITTED transaction that sends its statements in batches. It is for one goroutine.
// After an error, only Close may be called.
type Tx struct {
	db     DB
	conn   Conn // nil until the first batch
	queued []Statement
	async  bool
}

// Begin returns a transaction without contacting the server. The caller closes it.
func Begin(db DB) *Tx { return &Tx{db: db} }

// Run sends statements as one transaction, in one round trip.
func Run(ctx context.Context, db DB, statements ...Statement) error {
	tx := Begin(db)
	defer tx.Close()
	return tx.Commit(ctx, statements...)
}

// CommitAsync makes Commit return before the changes are on disk. A crash of the server can then undo
// them. Call it before the first batch.
func (tx *Tx) CommitAsync() { tx.async = true }

// Queue adds statements to the next batch.
func (tx *Tx) Queue(statements ...Statement) { tx.queued = append(tx.queued, statements...) }

// Send runs the queued statements and then the given ones. The deadline of the first call's context
// bounds each statement of the transaction, and each pause between two of them.
func (tx *Tx) Send(ctx context.Context, statements ...Statement) error {
	batch := append(tx.queued, statements...)
	tx.queued = nil
	if tx.conn == nil {
		conn, err := tx.db.Acquire(ctx)
		if err != nil {
			return Explain(err)
		}
		tx.conn = conn
		begin := []Statement{Exec("BEGIN ISOLATION LEVEL READ COMMITTED"), Exec(settings, timeoutOf(ctx), tx.async)}
		batch = append(begin, batch...)
	}
	return Explain(tx.conn.Send(ctx, batch))
}

// Chain queues a commit and the start of a new transaction, whose own commit waits for the disk. The
// next batch thus frees the locks that were taken so far, and goes on in the same round trip.
func (tx *Tx) Chain(ctx context.Context) {
	tx.Queue(Exec("COMMIT AND CHAIN"), Exec(settings, timeoutOf(ctx), false))
}

// Commit is Send that also commits. After an error the transaction may have been committed.
func (tx *Tx) Commit(ctx context.Context, statements ...Statement) error {
	tx.Queue(statements...)
	if tx.conn == nil && len(tx.queued) == 0 {
		return nil
	}
	return tx.Send(ctx, Exec("COMMIT"))
}

// Close rolls back unless the transaction is committed, and frees its connection.
func (tx *Tx) Close() {
	if tx.conn != nil {
		tx.conn.Release()
		tx.conn = nil
	}
}

func timeoutOf(ctx context.Context) string {
	timeout := defaultTimeout
	deadline, limited := ctx.Deadline()
	if limited {
		timeout = min(max(time.Until(deadline), 0), 24*time.Hour) + timeoutMargin
	}
	return strconv.FormatInt(timeout.Milliseconds(), 10)
}
