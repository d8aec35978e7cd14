package deadtable

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/publish"
)

const (
	selectLastDeadLetter = `SELECT id FROM {schema}.consumer_dead_jobs WHERE queue = $1 ORDER BY id DESC LIMIT 1`

	// selectDeadLetters reads the ids above $2 and up to $3. It stops at $4 rows or after $5 bytes.
	// $6 has the wanted job ids, or is null. A row without a type has no job, and may be known by another id.
	selectDeadLetters = `SELECT id, job_id, record FROM (
			SELECT id, job_id, record, sum(octet_length(record)) OVER (ROWS UNBOUNDED PRECEDING) - octet_length(record) AS bytes_before
			FROM (SELECT id, job_id, record FROM {schema}.consumer_dead_jobs WHERE queue = $1 AND id > $2 AND id <= $3
				AND ($6::text[] IS NULL OR job_id = ANY ($6) OR job_type = '') ORDER BY id LIMIT $4) page) sized
		WHERE bytes_before < $5`

	// The subquery looks up each id by itself, even in a plan that was made for an empty table.
	deleteDeadLetters = `DELETE FROM {schema}.consumer_dead_jobs WHERE ctid = ANY (ARRAY(
		SELECT letter.ctid FROM unnest($2::bigint[]) AS wanted,
		LATERAL (SELECT ctid FROM {schema}.consumer_dead_jobs WHERE queue = $1 AND id = wanted FOR UPDATE) letter)) RETURNING id`
)

// Store is the dead-letter store of one queue.
type Store struct {
	db      *broker.Database
	queue   string
	binding core.Binding
}

// New returns the dead letters of a valid binding.
func New(db *broker.Database, b core.Binding) *Store {
	return &Store{db: db, queue: b.Queue, binding: b}
}

var (
	_ deadops.Mover    = (*deadLetterPage)(nil)
	_ deadops.Seeker   = (*Store)(nil)
	_ deadops.Searcher = (*Store)(nil)
)

func (l *Store) wrap(verb string, err error) error {
	return l.db.WrapSetup(verb+" the dead letters of "+l.queue, err)
}

// Count implements deadletter.Store.
func (l *Store) Count(ctx context.Context) (count int64, err error) {
	err = broker.Run(ctx, l.db.Shared, pgsql.Exec(SelectCount, l.queue, int64(math.MaxInt64)).Into(&count))
	return count, l.wrap("count", err)
}

// Visit implements deadletter.Store.
func (l *Store) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	return l.Search(ctx, deadletter.Filter{}, visit)
}

// Search implements deadops.Searcher. The server applies the filter's ids.
func (l *Store) Search(ctx context.Context, f deadletter.Filter, visit func(deadletter.Page) error) error {
	return l.visitAfter(ctx, f, 0, func(page *deadLetterPage) error { return visit(page) })
}

// Seek implements deadops.Seeker. A position is the id of a row.
func (l *Store) Seek(ctx context.Context, f deadletter.Filter, from int64, visit func(*deadletter.Entry, int64) error) error {
	return l.visitAfter(ctx, f, from-1, func(page *deadLetterPage) error {
		return deadops.EachOf(page, func(e *deadletter.Entry) error { return visit(e, page.ids[e]) })
	})
}

// wantedIDs is nil unless the column job_id has each id that f selects.
func wantedIDs(f deadletter.Filter) []string {
	ids, _ := f.Where.(deadletter.IDs)
	if f.ID != "" {
		ids = []string{f.ID}
	}
	// A job that cannot be read any more is known by a derived id, and its JSON has replaced invalid UTF-8.
	mayDiffer := func(id string) bool {
		isDerived := len(id) == len(jobid.Derive("", nil)) && strings.HasPrefix(id, "job_")
		return isDerived || strings.ContainsRune(id, utf8.RuneError) || pgsql.Text(id) != id
	}
	if slices.ContainsFunc(ids, mayDiffer) {
		return nil
	}
	return ids
}

func (l *Store) visitAfter(ctx context.Context, f deadletter.Filter, after int64, visit func(*deadLetterPage) error) error {
	var last int64
	ids := wantedIDs(f)
	err := broker.Run(ctx, l.db.Shared, pgsql.Exec(selectLastDeadLetter, l.queue).Into(&last))
	// Many visits end after a few entries, so the pages start small.
	for size := 64; err == nil && after < last; size = min(4*size, broker.MaxBatch) {
		page := &deadLetterPage{store: l, ids: map[*deadletter.Entry]int64{}}
		err = broker.Run(ctx, l.db.Shared, broker.Query(func(row pgsql.Row) error {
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
		}, selectDeadLetters, l.queue, after, last, size, broker.MaxBatchBytes, ids))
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
	store   *Store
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
	err := broker.Run(context.WithoutCancel(ctx), p.store.db.Shared, p.deletion(&deleted, entries))
	if err != nil {
		return 0, p.store.wrap("remove", err)
	}
	return len(deleted), nil
}

// Move implements deadops.Mover for the publishers of the same driver.
func (p *deadLetterPage) Move(ctx context.Context, to deadops.Target, entries []*deadletter.Entry, msgs []core.Message) (int, error) {
	db := p.store.db
	target, ok := to.(*publish.Publisher)
	if !ok || target.DB != db {
		return 0, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), broker.CommandTimeout)
	defer cancel()
	tx := pgsql.Begin(db.Shared)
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
	err = tx.Commit(ctx, jobtable.InsertStatement(target.Queue, revived))
	if err != nil {
		return 0, p.store.wrap("replay", err)
	}
	target.Announce(target.Queue)
	return len(revived), nil
}
