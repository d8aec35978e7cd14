package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// isolateTries bounds the repeats after an error, which leaves open whether the crash was counted.
const isolateTries = 3

const replaceBody = `UPDATE {schema}.consumer_jobs SET body = $3, direct = false WHERE id = $1 AND claim = $2 AND owner <> 0`

var _ core.Isolator = (*source)(nil)

// Isolate implements core.Isolator. It replaces the body of the row, which stays claimed.
func (s *source) Isolate(ctx context.Context, d *core.Delivery, body []byte) (*core.Delivery, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	r := rowOf(d)
	var changed int64
	statements := []pgsql.Statement{pgsql.Exec(limitLockWait), counted(&changed, replaceBody, r.id, r.claim, body)}
	if r.isOrdered() {
		statements = append(statements, pgsql.Exec(freeKeyWithoutJob, r.key, r.claim))
	}
	var err error
	for try := 1; try <= isolateTries; try++ {
		if r.lease.isLost() {
			return nil, core.ErrStale
		}
		// Returning early could count a crash without the engine knowing.
		err = run(s.open, s.driver.work, statements...)
		if err == nil || !wait.Sleep(s.open, renewalRetry) {
			break
		}
	}
	switch {
	case err != nil:
		return nil, s.driver.wrap("isolate a job of "+s.binding.Queue, err)
	case changed == 0:
		r.lease.forget(r)
		return nil, core.ErrStale
	}
	isolated := *d // the engine needs the original body to undo the count
	isolated.Body = body
	isolated.Foreign = false
	return &isolated, nil
}
