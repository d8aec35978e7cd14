package postgres

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	selectLastDeadLetter = `SELECT id FROM {schema}.consumer_dead_jobs WHERE queue = $1 ORDER BY id DESC LIMIT 1`

	// selectDeadLetters reads the ids above $2 and up to $3. It stops at $4 rows or after $5 bytes.
	selectDeadLetters = `SELECT id, job_id, record FROM (
			SELECT id, job_id, record, sum(octet_length(record)) OVER (ROWS UNBOUNDED PRECEDING) - octet_length(record) AS bytes_before
			FROM (SELECT id, job_id, record FROM {schema}.consumer_dead_jobs WHERE queue = $1 AND id > $2 AND id <= $3 ORDER BY id LIMIT $4) page) sized
		WHERE bytes_before < $5`

	// The subquery looks up each id by itself, even in a plan that was made for an empty table.
	deleteDeadLetters = `DELETE FROM {schema}.consumer_dead_jobs WHERE ctid = ANY (ARRAY(
		SELECT letter.ctid FROM unnest($2::bigint[]) AS wanted,
		LATERAL (SELECT ctid FROM {schema}.consumer_dead_jobs WHERE queue = $1 AND id = wanted FOR UPDATE) letter)) RETURNING id`
)

// deadLetters is the dead-letter store of one queue.
type deadLetters struct {
	driver  *Driver
	queue   string
	binding core.Binding
}

var (
	_ deadletter.Opener = (*Driver)(nil)
	_ deadletter.Mover  = (*deadLetterPage)(nil)
)

// OpenDeadLetters implements deadletter.Opener.
func (d *Driver) OpenDeadLetters(_ context.Context, b core.Binding) (deadletter.Store, error) {
	_, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return &deadLetters{driver: d, queue: b.Queue, binding: b}, nil
}

func (l *deadLetters) wrap(verb string, err error) error {
	return l.driver.wrapSetup(verb+" the dead letters of "+l.queue, err)
}

func (l *deadLetters) Count(ctx context.Context) (count int64, err error) {
	err = run(ctx, l.driver.shared, pgsql.Exec(countDeadLetters, l.queue, int64(math.MaxInt64)).Into(&count))
	return count, l.wrap("count", err)
}

func (l *deadLetters) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	var after, last int64
	err := run(ctx, l.driver.shared, pgsql.Exec(selectLastDeadLetter, l.queue).Into(&last))
	// Many visits end after a few entries, so the pages start small.
	for size := 64; err == nil && after < last; size = min(4*size, maxBatch) {
		page := &deadLetterPage{store: l, ids: map[*deadletter.Entry]int64{}}
		err = run(ctx, l.driver.shared, query(func(row pgsql.Row) error {
			var jobID string
			var record []byte
			err := row.Scan(&after, &jobID, &record)
			entry := deadletter.Read(record)
			if entry.Record.Job == nil && len(entry.Record.Raw) > 0 {
				// The record of a message that is no job lacks the id under which it was logged.
				entry.ID = pgsql.FromText(jobID)
			}
			page.entries = append(page.entries, entry)
			page.ids[entry] = after
			return err
		}, selectDeadLetters, l.queue, after, last, size, maxBatchBytes))
		if err != nil || len(page.entries) == 0 {
			break
		}
		err := visit(page)
		if errors.Is(err, deadletter.ErrEnough) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return l.wrap("read", err)
}

// deadLetterPage is a range of a queue's dead letters.
type deadLetterPage struct {
	store   *deadLetters
	entries []*deadletter.Entry
	ids     map[*deadletter.Entry]int64
}

func (p *deadLetterPage) Entries() []*deadletter.Entry { return p.entries }

// deletion returns a statement that deletes entries and stores the ids of those that existed. It locks
// them in the order of their ids, so that two commands cannot deadlock.
func (p *deadLetterPage) deletion(deleted *[]int64, entries []*deadletter.Entry) pgsql.Statement {
	ids := make([]int64, len(entries))
	for i, entry := range entries {
		ids[i] = p.ids[entry]
	}
	slices.Sort(ids)
	return pgsql.Column(deleted, deleteDeadLetters, p.store.queue, ids)
}

func (p *deadLetterPage) Remove(ctx context.Context, entries []*deadletter.Entry) (int, error) {
	var deleted []int64
	err := run(context.WithoutCancel(ctx), p.store.driver.shared, p.deletion(&deleted, entries))
	if err != nil {
		return 0, p.store.wrap("remove", err)
	}
	return len(deleted), nil
}

// Move implements deadletter.Mover for the publishers of the same driver.
func (p *deadLetterPage) Move(ctx context.Context, to deadletter.Target, entries []*deadletter.Entry, msgs []core.Message) (int, error) {
	d := p.store.driver
	target, ok := to.(*publisher)
	if !ok || target.driver != d {
		return 0, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandTimeout)
	defer cancel()
	tx := pgsql.Begin(d.shared)
	defer tx.Close()
	var deleted []int64
	err := tx.Send(ctx, p.deletion(&deleted, entries))
	if err != nil {
		return 0, p.store.wrap("replay", err)
	}
	var revived []core.Message
	for i, entry := range entries {
		if slices.Contains(deleted, p.ids[entry]) {
			revived = append(revived, msgs[i])
		}
	}
	err = tx.Commit(ctx, insertStatement(target.queue, revived))
	if err != nil {
		return 0, p.store.wrap("replay", err)
	}
	d.watcher.announce(target.queue)
	return len(revived), nil
}
