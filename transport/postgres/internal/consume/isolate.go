package consume

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// isolateTries bounds the repeats after an error, which leaves open whether the crash was counted.
const isolateTries = 3

const ReplaceBody = `UPDATE {schema}.consumer_jobs SET body = $3, direct = false WHERE id = $1 AND claim = $2 AND owner <> 0`

var _ core.Isolator = (*Source)(nil)

// Isolate implements core.Isolator. It replaces the body of the row, which stays claimed.
func (s *Source) Isolate(ctx context.Context, d *core.Delivery, body []byte) (*core.Delivery, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	r := lease.RowOf(d)
	var changed int64
	statements := []pgsql.Statement{broker.ShortLockWait, broker.Counted(&changed, ReplaceBody, r.ID, r.Claim, body)}
	if r.IsOrdered() {
		statements = append(statements, pgsql.Exec(freeKeyWithoutJob, r.Key, r.Claim))
	}
	var err error
	for try := 1; try <= isolateTries; try++ {
		if r.Lease.IsLost() {
			return nil, core.ErrStale
		}
		// Returning early could count a crash without the engine knowing.
		err = broker.Run(s.open, s.db.Work, statements...)
		if err == nil || !wait.Sleep(s.open, renewalRetry) {
			break
		}
	}
	switch {
	case err != nil:
		return nil, s.db.Wrap("isolate a job of "+s.Binding.Queue, err)
	case changed == 0:
		r.Lease.Forget(r)
		return nil, core.ErrStale
	}
	isolated := *d // the engine needs the original body to undo the count
	isolated.Body = body
	isolated.Foreign = false
	return &isolated, nil
}
