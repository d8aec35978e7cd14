package pgsql

import (
	"cmp"
	"context"
	_ "embed"
	"strconv"
	"time"
)

//go:embed sql/settings.sql
var settings string

const (
	// timeoutMargin lets the caller's deadline pass first, which gives the better error.
	timeoutMargin = time.Second
	// defaultTimeout applies to a context without a deadline.
	defaultTimeout = time.Minute
	// defaultSilence and the interval at which pools look for silent sessions add up to the default lease.
	defaultSilence = 10 * time.Second
)

// Tx is a READ COMMITTED transaction that sends its statements in batches. It is for one goroutine.
// After an error, only Close may be called.
type Tx struct {
	db      DB
	conn    Conn // It is nil until the first batch.
	queued  []Statement
	async   bool
	silence time.Duration
	// yields means that silence between two batches ends the transaction only if another waits for its locks.
	yields bool
}

// Begin returns a transaction without contacting the server. The caller closes it.
func Begin(db DB) *Tx { return &Tx{db: db} }

// Run sends statements as one transaction, in one round trip.
func Run(ctx context.Context, db DB, statements ...Statement) error {
	tx := Begin(db)
	defer tx.Close()
	return tx.Commit(ctx, statements...)
}

// RunAlone runs a statement outside a transaction, and without the settings that spoil the plans of system views.
func RunAlone(ctx context.Context, db DB, statement Statement) error {
	conn, err := db.Acquire(ctx)
	if err != nil {
		return Explain(err)
	}
	defer conn.Release()
	return Explain(conn.Send(ctx, []Statement{statement}))
}

// CommitAsync makes Commit return before the changes are on disk. A crash of the server can then undo
// them. Call it before the first batch.
func (tx *Tx) CommitAsync() { tx.async = true }

// AllowSilence sets how long the server may wait for this client before the transaction is ended and its
// locks are freed. The default is the deadline, but at most 10 s. Call it before the first batch.
func (tx *Tx) AllowSilence(limit time.Duration) { tx.silence = limit }

// YieldAfter is AllowSilence for a client that computes between two batches, and may just be busy. If no other
// transaction waits for its locks then, it may be silent for the default time.
func (tx *Tx) YieldAfter(limit time.Duration) {
	tx.silence = limit
	tx.yields = true
}

// Queue adds statements to the next batch.
func (tx *Tx) Queue(statements ...Statement) { tx.queued = append(tx.queued, statements...) }

// Send runs the queued statements and then the given ones. The deadline of the first call's context
// bounds each statement of the transaction.
func (tx *Tx) Send(ctx context.Context, statements ...Statement) error {
	batch := append(tx.queued, statements...)
	tx.queued = nil
	if tx.conn == nil {
		conn, err := tx.db.Acquire(ctx)
		if err != nil {
			return Explain(err)
		}
		tx.conn = conn
		batch = append(tx.opening(ctx), batch...)
	}
	return Explain(tx.conn.Send(ctx, batch))
}

func (tx *Tx) opening(ctx context.Context) []Statement {
	timeout := timeoutOf(ctx)
	silence := cmp.Or(tx.silence, min(timeout, defaultSilence))
	idle := silence
	if tx.yields {
		idle = min(timeout, defaultSilence)
	}
	return []Statement{
		Exec("BEGIN ISOLATION LEVEL READ COMMITTED"),
		Exec(settings, milliseconds(timeout), milliseconds(idle), tx.async, markOf(silence)),
	}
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

// LimitLockWait returns a statement after which a wait for a lock ends with CodeLockTimeout.
func LimitLockWait(limit time.Duration) Statement {
	return Exec("SELECT set_config('lock_timeout', $1, true)", milliseconds(limit))
}

func timeoutOf(ctx context.Context) time.Duration {
	deadline, limited := ctx.Deadline()
	if !limited {
		return defaultTimeout
	}
	return min(max(time.Until(deadline), 0), 24*time.Hour) + timeoutMargin
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
