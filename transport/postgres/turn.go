package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// The turn $1 is a lease with the holder $2. Its id is negative, unlike that of a source.
const (
	turnID = `(hashtextextended($1, 0) | (1::bigint << 63))`

	takeTurn = `INSERT INTO {schema}.consumer_leases AS lease (id, queue, holder, duration, expires_at)
		VALUES (` + turnID + `, $3, $2, $4::interval, clock_timestamp() + $4::interval)
		ON CONFLICT (id) DO UPDATE SET holder = excluded.holder, expires_at = excluded.expires_at WHERE lease.expires_at < now()`

	renewTurn = `UPDATE {schema}.consumer_leases SET expires_at = clock_timestamp() + duration WHERE id = ` + turnID + ` AND holder = $2`

	releaseTurn = `DELETE FROM {schema}.consumer_leases WHERE id = ` + turnID + ` AND holder = $2`
)

// turn lets one program at a time do a task on a queue. Unlike a lock, it needs no connection meanwhile.
type turn struct {
	db                  pgsql.DB
	name, queue, holder string
}

func (d *Driver) newTurn(name, queue, task string) turn {
	return turn{db: d.work, name: name, queue: queue, holder: holderName(fmt.Sprintf("%s %d", task, newToken()))}
}

// take does not wait for another holder.
func (t turn) take(ctx context.Context, lease time.Duration) (taken bool, err error) {
	return t.change(ctx, takeTurn, t.queue, lease)
}

func (t turn) renew(ctx context.Context) (renewed bool, err error) { return t.change(ctx, renewTurn) }

func (t turn) release(ctx context.Context) {
	_, _ = t.change(context.WithoutCancel(ctx), releaseTurn) // Otherwise it expires.
}

func (t turn) change(ctx context.Context, sql string, args ...any) (changed bool, err error) {
	var rows int64
	err = run(ctx, t.db, counted(&rows, sql, append([]any{t.name, t.holder}, args...)...))
	return rows > 0, err
}
