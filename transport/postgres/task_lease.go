package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// A task lease is a row of consumer_leases for the name $1 and the owner $2. Its id is negative, unlike
// that of a source.
const (
	taskLeaseID = `(hashtextextended($1, 0) | (1::bigint << 63))`

	takeTaskLease = `INSERT INTO {schema}.consumer_leases AS lease (id, queue, ` + leaseOwnerColumn + `, duration, expires_at)
		VALUES (` + taskLeaseID + `, $3, $2, $4::interval, clock_timestamp() + $4::interval)
		ON CONFLICT (id) DO UPDATE SET ` + leaseOwnerColumn + ` = excluded.` + leaseOwnerColumn + `, expires_at = excluded.expires_at WHERE lease.expires_at < now()`

	renewTaskLease = `UPDATE {schema}.consumer_leases SET expires_at = clock_timestamp() + duration WHERE id = ` + taskLeaseID + ` AND ` + leaseOwnerColumn + ` = $2`

	releaseTaskLease = `DELETE FROM {schema}.consumer_leases WHERE id = ` + taskLeaseID + ` AND ` + leaseOwnerColumn + ` = $2`
)

// taskLease lets one program at a time do a task on a queue. Unlike a lock, it needs no connection meanwhile.
type taskLease struct {
	db                 pgsql.DB
	name, queue, owner string
}

func (d *Driver) newTaskLease(name, queue, task string) taskLease {
	return taskLease{db: d.work, name: name, queue: queue, owner: ownerName(fmt.Sprintf("%s %d", task, newToken()))}
}

// take does not wait for another owner.
func (t taskLease) take(ctx context.Context, duration time.Duration) (taken bool, err error) {
	return t.change(ctx, takeTaskLease, t.queue, duration)
}

func (t taskLease) renew(ctx context.Context) (renewed bool, err error) {
	return t.change(ctx, renewTaskLease)
}

func (t taskLease) release(ctx context.Context) {
	// If this fails, the lease expires by itself.
	_, _ = t.change(context.WithoutCancel(ctx), releaseTaskLease)
}

func (t taskLease) change(ctx context.Context, sql string, args ...any) (changed bool, err error) {
	var rows int64
	err = run(ctx, t.db, counted(&rows, sql, append([]any{t.name, t.owner}, args...)...))
	return rows > 0, err
}
