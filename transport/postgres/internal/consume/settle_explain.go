package consume

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

// SelectFates reads what has become of the rows $1, which the leases $2 have claimed.
const SelectFates = `SELECT job.id IS NOT NULL, coalesce(job.claim, 0), coalesce(job.owner, 0) <> 0,
		coalesce((SELECT claim FROM {schema}.consumer_dead_jobs WHERE job_row = item.id LIMIT 1), 0),
		(SELECT true FROM {schema}.consumer_leases WHERE id = item.lease AND NOT closed) IS NOT NULL
	FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY AS item (id, lease, position)
	LEFT JOIN LATERAL (SELECT id, claim, owner FROM {schema}.consumer_jobs WHERE id = item.id OFFSET 0) job ON true
	ORDER BY item.position`

// fate is the state of a row that a settlement has not changed.
type fate struct {
	exists bool
	claim  int64
	owned  bool
	// deadClaim is the claim of the row's dead letter, or 0 if it has none.
	deadClaim int64
	leased    bool // the lease of the delivery still exists
}

// explain sets the results of the items that a committed transaction has not applied.
func (s *Source) explain(ctx context.Context, items []*settlement) {
	if len(items) == 0 {
		return
	}
	ids := make([]int64, len(items))
	leases := make([]int64, len(items))
	for i, item := range items {
		ids[i] = item.row.ID
		leases[i] = item.row.Lease.ID
	}
	var fates []fate
	fields := func(f *fate) []any { return []any{&f.exists, &f.claim, &f.owned, &f.deadClaim, &f.leased} }
	err := broker.Read(ctx, s.db.Work, pgsql.Exec(SelectFates, ids, leases).Collect(&fates, fields))
	for i, item := range items {
		if err != nil {
			item.result = s.db.Wrap("settle a job of "+s.Binding.Queue, err)
			continue
		}
		item.result = fates[i].resultOf(item)
		if !fates[i].leased {
			s.loseLease(item.row.Lease)
		}
	}
}

// resultOf reports success only if the database holds the item's outcome.
func (f fate) resultOf(item *settlement) error {
	sameClaim := f.claim == item.row.Claim
	var applied bool
	switch {
	case sameClaim && f.owned:
		return cmp.Or(item.refusal, ErrRowLocked)
	case item.Verdict == core.VerdictDone:
		// The row is gone and has no dead letter. While the lease exists, no other worker can have had the
		// row, so an earlier try of this settlement has deleted it. Without the lease, that is not certain.
		applied = !f.exists && f.deadClaim == 0 && f.leased
	case item.Verdict == core.VerdictDead:
		applied = item.row.InDoubt && f.deadClaim == item.row.Claim
	default:
		applied = item.row.InDoubt && sameClaim
	}
	if !applied {
		return core.ErrStale
	}
	return nil
}
