// Package sqldead keeps dead letters in a SQL table.
//
// The record column holds the whole dead letter. The other columns are copies for searching.
package sqldead

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/sqldb"
)

const (
	table        = "consumer_dead_letters"
	queryTimeout = 30 * time.Second
)

// Access is what a Store does with its table.
var Access = sqldb.Access{Table: table, Insert: []string{"process", "job_id", "job_type", "reason", "error", "failed_at", "record"}, Delete: true}

// Store holds the dead letters of one process. It is safe for concurrent use.
type Store struct {
	db      *sqldb.DB
	process string
}

var (
	_ core.DeadSink    = (*Store)(nil)
	_ deadletter.Store = (*Store)(nil)
	_ deadops.Searcher = (*Store)(nil)
	_ deadops.Seeker   = (*Store)(nil)
	_ deadops.Excluder = (*Store)(nil)
)

// New returns the store of a process.
func New(db *sqldb.DB, process string) *Store { return &Store{db, process} }

// Store inserts records. It returns nil if all are stored, else one error (or nil) for each.
func (s *Store) Store(ctx context.Context, records []*core.DeadRecord) (errs []error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	bodies := slicex.Map(records, func(record *core.DeadRecord) string { return string(deadletter.Append(nil, record)) })
	for from, to := range sqldb.Chunks(bodies) {
		err := sqldb.Wrap("store dead letters", s.insert(ctx, bodies[from:to]))
		if err != nil && errs == nil {
			errs = make([]error, len(records))
		}
		for i := from; err != nil && i < to; i++ {
			errs[i] = err
		}
	}
	return errs
}

func (s *Store) insert(ctx context.Context, bodies []string) error {
	var args []any
	for _, body := range bodies {
		entry := deadletter.Read([]byte(body)) // index the values that a filter will see
		record, jobType := entry.Record, ""
		if record.Job != nil {
			jobType = record.Job.Type
		}
		args = append(args, s.process, indexed(entry.ID), indexed(jobType), indexed(record.Reason), sqldb.Text(record.Error), record.At.Unix(), body)
	}
	query := sqldb.Insert(table, Access.Insert, "?,?,?,?,?,?,?", len(bodies))
	return s.db.Write(ctx, func(tx *sqldb.Tx) error { return tx.Exec(ctx, query, args...) })
}

// indexed returns the part of a text that fits an indexed column.
func indexed(text string) string {
	runes := []rune(sqldb.Text(text))
	return string(runes[:min(len(runes), 255)])
}

// Count returns the number of dead letters.
func (s *Store) Count(ctx context.Context) (int64, error) { return s.aggregate(ctx, "count(*)") }

func (s *Store) aggregate(ctx context.Context, expression string) (n int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err = s.db.Read(ctx, func(tx *sqldb.Tx) error {
		return tx.Get(ctx, &n, "SELECT "+expression+" FROM "+table+" WHERE process = ?", s.process)
	})
	return n, sqldb.Wrap("read dead letters", err)
}

func (s *Store) verifyDelete(ctx context.Context) error {
	return s.db.Verify(ctx, sqldb.Access{Table: table, Delete: true})
}

// Exclude takes the process's replay lock. The returned context ends if the lock is lost.
func (s *Store) Exclude(ctx context.Context) (context.Context, func(), error) {
	if err := s.verifyDelete(ctx); err != nil { // otherwise every replay would publish the same jobs
		return nil, nil, sqldb.Wrap("replay dead letters", err)
	}
	lock, err := s.db.TryLock(ctx, "replay:"+s.process)
	if errors.Is(err, sqldb.ErrLocked) {
		return nil, nil, fmt.Errorf("another replay of process %s is running: wait until it ends", s.process)
	} else if err != nil {
		return nil, nil, sqldb.Wrap("lock dead letters", err)
	}
	held, cancel := context.WithCancelCause(ctx)
	stop := wait.Every(ctx, time.Second, func() {
		ping, done := context.WithTimeout(ctx, queryTimeout)
		defer done()
		if err := lock.Exec(ping, "SELECT 1"); err != nil {
			cancel(fmt.Errorf("lost the replay lock: %w", err))
		}
	})
	return held, func() {
		stop()
		cancel(nil)
		lock.Close()
	}, nil
}
