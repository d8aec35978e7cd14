package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

var _ core.QueuePauser = (*Driver)(nil)

// PauseQueue pauses or resumes a queue for all current and future workers. It holds for every claim
// that starts after the call.
func (d *Driver) PauseQueue(ctx context.Context, b core.Binding, paused bool) error {
	_, err := d.resolve(b)
	if err != nil {
		return err
	}
	op, sql := "resume ", jobtable.DeletePause
	if paused {
		op, sql = "pause ", jobtable.InsertPause
	}
	err = broker.Run(ctx, dbOf(d).Shared, pgsql.Exec(sql, b.Queue), dbOf(d).Notification(b.Queue))
	groupOf(d).Announce(b.Queue)
	return dbOf(d).WrapSetup(op+b.Queue, err)
}
