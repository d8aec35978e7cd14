package pgstore

import (
	"bytes"
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore"
)

const (
	selectUncollected = `SELECT events FROM {schema}.consumer_tracking_changes`
	selectAllEvents   = `SELECT position, events FROM {schema}.consumer_tracking_events ORDER BY position`
	// replaceEvents leaves a row alone that another erasure has changed since it was read.
	replaceEvents = `UPDATE {schema}.consumer_tracking_events SET events = $3 WHERE position = $1 AND events = $2`

	// collectorPause is the wait for another host that is collecting.
	collectorPause = 20 * time.Millisecond
)

// EraseErrors implements recordstore.Backend. It reads the log until that has no error of the jobs.
func (s *Store) EraseErrors(ctx context.Context, ids recordstore.IDSet) error {
	err := s.collectErrors(ctx, ids)
	for err == nil {
		var position int64
		var data []byte
		var updates []pgsql.Statement
		err = pgsql.Run(ctx, s.db, eachRow(pgsql.Exec(selectAllEvents), []any{&position, &data}, func() {
			events := decodeEvents(data)
			if ids.EraseErrors(events) {
				erased := encodeEvents([]recordstore.Row{{Events: events}})
				updates = append(updates, pgsql.Exec(replaceEvents, position, bytes.Clone(data), erased))
			}
		}))
		if err != nil || len(updates) == 0 {
			break
		}
		err = pgsql.Run(ctx, s.db, updates...)
	}
	return err
}

// collectErrors returns when the errors of the jobs have reached the log. Changing them earlier could make
// a collection miss their row.
func (s *Store) collectErrors(ctx context.Context, ids recordstore.IDSet) error {
	for {
		_, err := s.endOfEvents(ctx)
		if err != nil {
			return err
		}
		var data []byte
		isPending := false
		err = pgsql.Run(ctx, s.db, eachRow(pgsql.Exec(selectUncollected), []any{&data}, func() {
			isPending = isPending || ids.EraseErrors(decodeEvents(data))
		}))
		if err != nil || !isPending {
			return err
		}
		if !wait.Sleep(ctx, collectorPause) {
			return ctx.Err()
		}
	}
}
