package publish

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore/pgstore"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
)

// Publisher inserts the jobs of one queue.
type Publisher struct {
	DB *broker.Database
	// Announce wakes the sources of the same driver.
	Announce func(queue string)
	Queue    string
	binding  core.Binding
	groups   *groupCommit
	// refusedAt is when the server last refused to file jobs, or nil.
	refusedAt atomic.Pointer[time.Time]
	// securedAt is when an insert last turned out to need a policy of row-level security, or nil.
	securedAt atomic.Pointer[time.Time]

	mu     sync.RWMutex // read-locked during a Publish
	closed bool
}

// New returns a publisher for a valid binding.
func New(db *broker.Database, b core.Binding, announce func(queue string)) *Publisher {
	p := &Publisher{DB: db, Announce: announce, Queue: b.Queue, binding: b}
	p.groups = newGroupCommit(p.commit)
	return p
}

// Publish stores each batch of messages in a transaction. After a failure it sends no further batch.
func (p *Publisher) Publish(ctx context.Context, msgs []core.Message) []error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	var failure error
	if p.closed {
		failure = core.NotStored(core.ErrClosed)
	}
	var errs []error
	for start := 0; start < len(msgs); {
		end := start + jobtable.BatchLen(msgs[start:])
		err := jobtable.CheckSize(msgs[start].Body)
		if err == nil {
			err = failure
		}
		if err == nil {
			err = p.insert(ctx, msgs[start:end])
			failure = core.NotStored(err)
		}
		if err != nil && errs == nil {
			errs = make([]error, len(msgs))
		}
		for i := start; i < end && err != nil; i++ {
			errs[i] = err
		}
		start = end
	}
	return errs
}

func (p *Publisher) insert(ctx context.Context, msgs []core.Message) error {
	err := p.store(ctx, msgs)
	if err == nil {
		p.Announce(p.Queue)
		return nil
	}
	_, isUnsent := errors.AsType[unsentError](err)
	failure := p.DB.WrapSetup("publish to "+p.Queue, err)
	if isUnsent || pgsql.IsRefusal(err) {
		return core.NotStored(failure)
	}
	return failure
}

// unsentError is that of a transaction which has got no connection.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// isRecent reports whether a refusal still decides how jobs are stored.
func isRecent(refusal *time.Time) bool { return refusal != nil && time.Since(*refusal) <= time.Minute }

// store also serves a producer whom a policy of row-level security allows to insert.
func (p *Publisher) store(ctx context.Context, msgs []core.Message) error {
	if isRecent(p.securedAt.Load()) {
		return p.storeUnderPolicies(ctx, msgs)
	}
	err := p.storeAndFile(ctx, msgs)
	if pgsql.Code(err) != pgsql.CodeNoPermission {
		return err
	}
	err = p.storeUnderPolicies(ctx, msgs)
	if err == nil {
		p.securedAt.Store(new(time.Now()))
	}
	return err
}

// storeUnderPolicies only inserts, because a policy refuses a new row aloud, but hides the others.
func (p *Publisher) storeUnderPolicies(ctx context.Context, msgs []core.Message) error {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	tx := pgsql.Begin(p.DB.Shared)
	defer tx.Close()
	tx.AllowSilence(broker.CommandTimeout)
	if err := tx.AcceptPolicies(ctx); err != nil {
		return unsentError{err}
	}
	return tx.Commit(ctx, jobtable.InsertStatement(p.Queue, msgs))
}

// storeAndFile leaves the jobs of a keyed queue to the intake for a while if this user may only insert them.
func (p *Publisher) storeAndFile(ctx context.Context, msgs []core.Message) error {
	if p.binding.IsKeyed() && !isRecent(p.refusedAt.Load()) {
		err := p.storeWithRecords(ctx, keytable.FilingInsert(ctx, &p.binding, msgs), msgs)
		if !pgsql.IsRefusal(err) {
			return err
		}
		if pgsql.NeedsOperator(err) {
			p.refusedAt.Store(new(time.Now()))
		}
	}
	return p.storeWithRecords(ctx, jobtable.InsertStatement(p.Queue, msgs), msgs)
}

// storeWithRecords writes the jobs' records in the same transaction, if they belong in this schema. A fault of
// their tables does not fail the publish.
func (p *Publisher) storeWithRecords(ctx context.Context, jobs pgsql.Statement, msgs []core.Message) error {
	statements := []pgsql.Statement{jobs}
	committed := func() {}
	var lockWait time.Duration
	records := pgstore.CarriedTo(p.DB.Stores, msgs)
	if records != nil {
		var inserts []pgsql.Statement
		inserts, committed = pgstore.Insert(records, msgs)
		statements = append(statements, inserts...)
		lockWait = recordLockWait
	}
	commit := p.groups.alone
	if p.fitsGroup(msgs, statements) {
		commit = p.groups.commit
	}
	err := commit(ctx, lockWait, statements)
	if err == nil {
		committed()
	}
	if pgsql.IsRefusal(err) && lockWait > 0 {
		return p.groups.alone(ctx, 0, statements[:1])
	}
	return err
}

// fitsGroup is false for a keyed queue, whose callers would lock keys in no order. It is also false for a record that takes
// several statements, because those pass their results through a setting of the transaction.
func (p *Publisher) fitsGroup(msgs []core.Message, statements []pgsql.Statement) bool {
	isSmall := len(msgs) == 1 && len(msgs[0].Body) <= maxGroupedBody
	return isSmall && len(statements) <= 2 && !p.binding.IsKeyed()
}

// recordLockWait limits the wait for a record that another transaction is inserting. It is below deadlock_timeout.
const recordLockWait = 250 * time.Millisecond

func (p *Publisher) commit(ctx context.Context, lockWait time.Duration, statements func() []pgsql.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	tx := pgsql.Begin(p.DB.Shared)
	defer tx.Close()
	err := ctx.Err()
	if err == nil {
		err = cmp.Or(tx.Connect(ctx), ctx.Err())
	}
	if err != nil {
		return unsentError{err}
	}
	batch := statements()
	if len(batch) == 0 { // All callers have left.
		return nil
	}
	tx.AllowSilence(broker.CommandTimeout) // A large job takes long to send, and no other job waits for a new row.
	if lockWait > 0 {
		tx.Queue(pgsql.LimitLockWait(lockWait))
	}
	return tx.Commit(ctx, batch...)
}

// Close waits for the running calls of Publish, and refuses later ones.
func (p *Publisher) Close(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	return nil
}
