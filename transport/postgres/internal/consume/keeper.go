package consume

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

const (
	renewalsPerLease = 3
	// renewalRetry is the pause after a failed renewal.
	renewalRetry = 200 * time.Millisecond
	// minPause lets the requests of sources that start or fail together share one round.
	minPause = 10 * time.Millisecond
)

const (
	// renewLeases returns the time, whether a lease of another worker has expired, and those of the leases $1 that still
	// exist. For each it also returns the number of live leases of its queue before it, and in all.
	renewLeases = `WITH renewed AS (
			UPDATE {schema}.consumer_leases SET expires_at = clock_timestamp() + duration WHERE id = ANY ($1) AND NOT closed RETURNING id, queue),
		live AS MATERIALIZED (
			SELECT queue, array_agg(id ORDER BY id) AS ids FROM {schema}.consumer_leases
			WHERE id > 0 AND NOT closed AND (expires_at > now() OR id = ANY ($1)) GROUP BY queue)
		SELECT now(), EXISTS (SELECT FROM {schema}.consumer_leases WHERE expires_at < now() AND id <> ALL ($1)),
			array_agg(id), array_agg(coalesce(array_position(ids, id) - 1, 0)), array_agg(coalesce(cardinality(ids), 0))
		FROM renewed LEFT JOIN live USING (queue)`

	reportLostClaims = `UPDATE {schema}.consumer_leases SET lost_claims = $2 WHERE id = $1`

	limitConfirmWait = `SELECT set_config('lock_timeout', '250ms', true)`

	SelectClaims = `SELECT id, coalesce(claim, 0) FROM {schema}.consumer_jobs WHERE id = ANY ($1)`
)

// keeper renews the leases of all sources of a driver in one transaction, and deletes the expired leases
// of other workers.
type keeper struct {
	group   *Group
	db      *broker.Database
	hurried chan struct{} // capacity 1
	contact leasetime.Contact
	// GraceEnds is set by the first renewal that succeeds; see leasetime.Grace. It is owned by run.
	GraceEnds time.Time
	// Spared is set from a renewal that has found expired leases until their deletion.
	Spared atomic.Pointer[Expiry]
}

// Expiry is a renewal that has found expired leases.
type Expiry struct {
	ServerTime   time.Time
	ReachableFor time.Duration
}

// NewKeeper returns a keeper for the sources of g, and does not start it.
func NewKeeper(g *Group) *keeper { return &keeper{group: g, db: g.db, hurried: make(chan struct{}, 1)} }

// Hurry asks for a renewal soon.
func (k *keeper) Hurry() { notify.Wake(k.hurried) }

// renewalInterval allows two renewals to fail before the shortest lease expires.
func renewalInterval(sources []*Source) time.Duration {
	interval := lease.Forever
	for _, s := range sources {
		interval = min(interval, s.options.Lease/renewalsPerLease)
	}
	return interval
}

// pause waits for the interval of a background task or for a request, but at least for minPause. It returns
// false if ctx has ended.
func pause(ctx context.Context, interval time.Duration, hurried <-chan struct{}) bool {
	timer := time.NewTimer(interval)
	defer timer.Stop()
	wait.Sleep(ctx, min(minPause, interval))
	select {
	case <-timer.C:
	case <-hurried:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (k *keeper) run(ctx context.Context) {
	for next := lease.Forever; pause(ctx, next, k.hurried); {
		sources := k.group.Sources.All()
		next = renewalInterval(sources)
		if len(sources) == 0 {
			k.contact.Suspend()
			continue
		}
		began := time.Now()
		err := k.Renew(ctx, sources, next)
		next -= time.Since(began)
		if k.Spared.Load() != nil {
			next = min(next, time.Until(k.GraceEnds))
		}
		if err != nil {
			next = renewalRetry
		}
		for _, s := range sources {
			s.health.setLeaseError(k.db.Wrap("renew the lease", err))
		}
	}
}

// renewal is one lease's part in a round of the keeper.
type renewal struct {
	source      *Source
	lease       *lease.Lease
	lostClaims  []int64
	unconfirmed []*lease.ClaimedRow
}

func (k *keeper) Renew(ctx context.Context, sources []*Source, interval time.Duration) error {
	// A second attempt, on another connection, must fit in before the lease expires.
	ctx, cancel := context.WithTimeout(ctx, max(interval, time.Second))
	defer cancel()
	tx := pgsql.Begin(k.db.Leases)
	defer tx.Close()
	var renewals []renewal
	var rowIDs []int64
	leaseIDs := []int64{} // A nil slice would be NULL.
	for _, s := range sources {
		l := s.CurrentLease()
		if l == nil {
			continue
		}
		r := renewal{source: s, lease: l, lostClaims: l.UnreportedClaims(), unconfirmed: l.UnconfirmedRows()}
		if r.lostClaims != nil {
			tx.Queue(pgsql.Exec(reportLostClaims, l.ID, r.lostClaims))
		}
		for _, row := range r.unconfirmed {
			rowIDs = append(rowIDs, row.ID)
		}
		renewals = append(renewals, r)
		leaseIDs = append(leaseIDs, l.ID)
	}
	var renewed []int64
	var positions, workers []int
	var serverTime time.Time
	var hasExpired bool
	k.contact.Try()
	began := time.Now()
	err := tx.Commit(ctx, pgsql.Exec(renewLeases, leaseIDs).Into(&serverTime, &hasExpired, &renewed, &positions, &workers))
	if err != nil {
		return err
	}
	maxGap := interval + interval/2
	k.contact.Succeed(maxGap)
	for _, r := range renewals {
		i := slices.Index(renewed, r.lease.ID)
		r.finish(began, i >= 0)
		if i >= 0 {
			r.source.wakeOrder.SetPosition(positions[i], workers[i], serverTime)
		}
	}
	tx.Close()
	if k.GraceEnds.IsZero() {
		k.GraceEnds = time.Now().Add(leasetime.Grace(renewalsPerLease * interval))
	}
	k.Spared.Store(nil)
	if hasExpired {
		k.Spared.Store(&Expiry{ServerTime: serverTime, ReachableFor: k.contact.Unbroken(maxGap)})
	}
	if !began.Before(k.GraceEnds) {
		k.DeleteExpired(ctx)
	}
	claims, err := k.readClaims(ctx, rowIDs)
	if err == nil { // otherwise the next round tries again
		for _, r := range renewals {
			r.confirm(claims)
		}
	}
	if len(renewals) < len(sources) {
		k.group.Recoverer.Hurry()
	}
	return nil
}

// DeleteExpired deletes the leases that had expired at the latest renewal. It must not be part of that, or
// use a later time: the server may stall before it runs a request, and then find every lease expired.
func (k *keeper) DeleteExpired(ctx context.Context) {
	found := k.Spared.Swap(nil)
	if found == nil {
		return
	}
	var deleted int64
	// After an error, the next round tries again.
	_ = broker.Run(ctx, k.db.Leases, broker.Counted(&deleted, lease.DeleteExpiredLeases, found.ReachableFor.Microseconds(), found.ServerTime))
	if deleted > 0 {
		k.group.Recoverer.Hurry()
	}
}

// readClaims returns the claim of each row that exists. It is apart from the renewal and gives up soon,
// so that leases outlast a lock on the table of jobs, such as that of VACUUM FULL.
func (k *keeper) readClaims(ctx context.Context, ids []int64) (map[int64]int64, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	claims := map[int64]int64{}
	err := broker.RunUnlessLocked(ctx, k.db.Leases, limitConfirmWait, broker.Query(func(row pgsql.Row) error {
		var id, claim int64
		err := row.Scan(&id, &claim)
		claims[id] = claim
		return err
	}, SelectClaims, ids))
	return claims, err
}

// finish applies a committed round.
func (r renewal) finish(began time.Time, renewed bool) {
	if !renewed {
		r.source.loseLease(r.lease)
		return
	}
	r.lease.Term.Renew(began, r.source.options.Lease)
	if r.lostClaims != nil {
		r.lease.MarkReported(r.lostClaims)
		r.source.group.Recoverer.Hurry()
	}
}

// confirm detects claims that a crash of the server has undone:
//
//  1. A claim commits without waiting for the disk, and its jobs start.
//  2. The server crashes and restarts, so the rows are waiting again.
//  3. A renewal commits, which brings all earlier claims that still exist to disk.
//
// claims was read after step 3, so a row that has its claim there keeps it. If a running job's row has
// another claim or none, another worker may run the job. The jobs of that claim are then cancelled.
func (r renewal) confirm(claims map[int64]int64) {
	forgotten := map[int64]*lease.ClaimedRow{}
	for _, row := range r.unconfirmed {
		running := r.lease.Confirm(row)
		claim, exists := claims[row.ID]
		if running && exists && claim != row.Claim {
			forgotten[row.Claim] = row
		}
	}
	for claim, row := range forgotten {
		row.LoseClaim()
		r.lease.DropClaim(claim)
		r.source.warn("the database has forgotten a claim, so its jobs run again", "lease", r.lease.ID)
		r.source.Cursor.Rewind()
	}
}
