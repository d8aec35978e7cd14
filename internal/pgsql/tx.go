package pgsql

import (
	"cmp"
	"context"
	"slices"
	"time"
)

var (
	begin  = Exec("BEGIN ISOLATION LEVEL READ COMMITTED")
	commit = Exec("COMMIT")
)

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
	isOpen  bool // The server has got BEGIN.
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

// Read is Run for queries that change no row, and take no lock or setting. A tuned session gets only the queries.
func Read(ctx context.Context, db DB, queries ...Statement) error {
	if isDone, err := ReadGathered(ctx, db, queries); isDone {
		return err
	}
	tx := Begin(db)
	defer tx.Close()
	err := tx.Connect(ctx)
	if err != nil {
		return err
	}
	if tx.conn.IsTuned() {
		return tx.Read(ctx, queries...)
	}
	return tx.Commit(ctx, queries...)
}

// RunAlone runs a query without the settings that spoil the plans of system views.
func RunAlone(ctx context.Context, db DB, query Statement) error {
	conn, err := db.Acquire(ctx)
	if err != nil {
		return Explain(err)
	}
	defer conn.Release()
	if conn.IsTuned() {
		return Explain(conn.Send(ctx, []Statement{Exec(untuneTransaction), query}))
	}
	return Explain(conn.Send(ctx, []Statement{query}))
}

// RunBare sends nothing but the statement, which may be one that no transaction can contain.
func RunBare(ctx context.Context, db DB, statement Statement) error {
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
	err := tx.Connect(ctx)
	if err != nil {
		return err
	}
	tx.Queue(statements...)
	if !tx.isOpen {
		tx.prependSettings(tx.takeSettings(ctx))
		tx.queued = slices.Insert(tx.queued, 0, begin)
		tx.isOpen = true
	}
	return tx.flush(ctx)
}

// Read is Send for queries that change no row, and take no lock or setting. Each has a snapshot of its own in any
// case, so a tuned session opens no transaction for them.
func (tx *Tx) Read(ctx context.Context, queries ...Statement) error {
	if tx.conn == nil && len(tx.queued) == 0 {
		if isDone, err := ReadGathered(ctx, tx.db, queries); isDone {
			return err
		}
	}
	err := tx.Connect(ctx)
	if err != nil {
		return err
	}
	if len(tx.queued) > 0 || !tx.conn.IsTuned() {
		return tx.Send(ctx, queries...)
	}
	return Explain(tx.conn.Send(ctx, queries))
}

// Commit is Send that also commits. After an error the transaction may have been committed.
func (tx *Tx) Commit(ctx context.Context, statements ...Statement) error {
	tx.Queue(statements...)
	if !tx.isOpen && len(tx.queued) == 0 {
		return nil
	}
	err := tx.Connect(ctx)
	if err != nil {
		return err
	}
	if tx.isOpen || !tx.conn.IsTuned() {
		return tx.Send(ctx, commit)
	}
	// The server makes one transaction of a batch, and this session has the right isolation level.
	settings := tx.takeSettings(ctx)
	if len(tx.queued) > 0 && tx.queued[0].carrying != "" {
		tx.carry(settings)
	} else {
		tx.prependSettings(settings)
	}
	return tx.flush(ctx)
}

// Connect waits for the connection of the transaction, unless it has one. It sends no statement.
func (tx *Tx) Connect(ctx context.Context) error {
	if tx.conn != nil {
		return nil
	}
	conn, err := tx.db.Acquire(ctx)
	if err == nil {
		tx.conn = conn
	}
	return Explain(err)
}

func (tx *Tx) flush(ctx context.Context) error {
	batch := tx.queued
	tx.queued = nil
	return Explain(tx.conn.Send(ctx, batch))
}

// settings are the values of limits.
type settings struct {
	timeout, idle, silence, lockWait time.Duration
	async                            bool
}

func (s settings) args() []any {
	return []any{milliseconds(s.timeout), milliseconds(s.idle), s.async, markOf(s.silence), milliseconds(s.lockWait)}
}

// takeSettings removes a leading LimitLockWait from the batch.
func (tx *Tx) takeSettings(ctx context.Context) settings {
	s := settings{timeout: timeoutOf(ctx), async: tx.async}
	s.silence = cmp.Or(tx.silence, min(s.timeout, defaultSilence))
	s.idle = s.silence
	if tx.yields {
		s.idle = min(s.timeout, defaultSilence)
	}
	if len(tx.queued) > 0 && tx.queued[0].lockWait > 0 {
		s.lockWait = tx.queued[0].lockWait
		tx.queued = tx.queued[1:]
	}
	return s
}

func (tx *Tx) prependSettings(s settings) {
	sql := tuneTransaction
	if tx.conn.IsTuned() {
		sql = limitTransaction
	}
	tx.queued = slices.Insert(tx.queued, 0, Exec(sql, s.args()...))
}

// carry adds the settings to the first statement. The timeout comes too late for that one, so it limits its waits for rows instead.
func (tx *Tx) carry(s settings) {
	s.lockWait = cmp.Or(s.lockWait, s.timeout)
	first := &tx.queued[0]
	first.SQL = first.carrying
	first.Args = slices.Concat(first.Args, s.args())
}

// Close rolls back unless the transaction is committed, and frees its connection.
func (tx *Tx) Close() {
	if tx.conn != nil {
		tx.conn.Release()
		tx.conn = nil
		tx.isOpen = false
	}
}

func timeoutOf(ctx context.Context) time.Duration {
	deadline, limited := ctx.Deadline()
	if !limited {
		return defaultTimeout
	}
	return min(max(time.Until(deadline), 0), 24*time.Hour) + timeoutMargin
}
