package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	selectPaused = `SELECT EXISTS (SELECT FROM {schema}.consumer_paused_queues WHERE queue = $1)`
	insertPause  = `INSERT INTO {schema}.consumer_paused_queues (queue) VALUES ($1) ON CONFLICT DO NOTHING`
	deletePause  = `DELETE FROM {schema}.consumer_paused_queues WHERE queue = $1`
)

var _ core.QueuePauser = (*Driver)(nil)

// PauseQueue pauses or resumes a queue for all current and future workers. It holds for every claim
// that starts after the call.
func (d *Driver) PauseQueue(ctx context.Context, b core.Binding, paused bool) error {
	_, err := d.resolve(b)
	if err != nil {
		return err
	}
	op, sql := "resume ", deletePause
	if paused {
		op, sql = "pause ", insertPause
	}
	err = run(ctx, d.shared, pgsql.Exec(sql, b.Queue), d.notification(b.Queue))
	d.watcher.announce(b.Queue)
	return d.wrapSetup(op+b.Queue, err)
}
