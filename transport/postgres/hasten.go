package postgres

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

const (
	hastenPage = 500

	// selectDelayed reads up to $5 delayed rows of queue $1 and priority $2 after the position ($3, $4), and fewer if
	// their bodies exceed $6 bytes.
	selectDelayed = `SELECT ` + jobtable.RowColumns + ` FROM (
			SELECT *, sum(octet_length(body)) OVER (ORDER BY due_at, id) - octet_length(body) AS bytes_before FROM (
				SELECT * FROM {schema}.consumer_jobs
				WHERE queue = $1 AND priority = $2 AND (due_at, id) > ($3, $4) AND due_at > now() AND NOT direct
				ORDER BY due_at, id LIMIT $5) page) sized
		WHERE bytes_before < $6 ORDER BY due_at, id`

	// hastenRows gives the rows $1 times that follow their order in that array.
	hastenRows = `UPDATE {schema}.consumer_jobs SET due_at = now() + array_position($1::bigint[], id) * interval '1 microsecond'
		WHERE id = ANY (ARRAY(SELECT id FROM {schema}.consumer_jobs WHERE id = ANY ($1) AND owner IS NULL AND due_at > now() FOR UPDATE SKIP LOCKED))`
)

var _ brokerops.Hastener = (*Driver)(nil)

// Hasten implements brokerops.Hastener. It chooses the rows before it changes any, because workers postpone some of
// them again, and the search would meet those.
func (d *Driver) Hasten(ctx context.Context, b core.Binding, matches func(transport.StoredJob) bool) error {
	db := dbOf(d)
	ids, err := d.findDelayed(ctx, b, matches)
	for page := range slices.Chunk(ids, hastenPage) {
		if err == nil {
			err = broker.Run(ctx, db.Shared, pgsql.Exec(hastenRows, page), db.Notification(b.Queue))
			groupOf(d).Announce(b.Queue)
		}
	}
	return db.WrapSetup("end delays in "+b.Queue, err)
}

func (d *Driver) findDelayed(ctx context.Context, b core.Binding, matches func(transport.StoredJob) bool) (ids []int64, _ error) {
	for _, level := range jobtable.Levels {
		for after := jobtable.Front; ; {
			var rows []jobtable.Row
			read := jobtable.ReadRows(&rows, selectDelayed, b.Queue, level, after.Due, after.ID, hastenPage, broker.MaxBatchBytes)
			err := broker.Run(ctx, dbOf(d).Shared, read)
			if err != nil {
				return nil, err
			}
			if len(rows) == 0 {
				break
			}
			for _, r := range rows {
				job := r.Stored(&b)
				job.Due = r.DueTime()
				if matches(job) {
					ids = append(ids, r.ID)
				}
				after = r.Position
			}
		}
	}
	return ids, nil
}
