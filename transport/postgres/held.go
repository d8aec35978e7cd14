package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

// selectHeld reads the due rows of the queue, because no index has the owner.
const selectHeld = `SELECT ` + jobtable.RowColumns + ` FROM ` + jobtable.EachLevel + `, LATERAL (SELECT * FROM {schema}.consumer_jobs
	WHERE queue = $1 AND priority = level AND due_at <= now() AND (owner <> 0 OR finished) OFFSET 0) job`

// HeldJobs visits the messages that the workers of b have claimed. Tracking calls it.
func (d *Driver) HeldJobs(ctx context.Context, b core.Binding, visit func(transport.StoredJob)) error {
	_, err := d.resolve(b)
	if err != nil {
		return err
	}
	var rows []jobtable.Row
	err = broker.Run(ctx, dbOf(d).Shared, jobtable.ReadRows(&rows, selectHeld, b.Queue))
	for _, r := range rows {
		visit(r.Stored(&b))
	}
	return dbOf(d).WrapSetup("read the claimed jobs of "+b.Queue, err)
}
