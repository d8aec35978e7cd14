package state

import (
	"cmp"
	"context"
	_ "embed"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/table"
)

// Every job with idempotency takes a key and marks it done. On PostgreSQL, each of those is one upsert
// in one round trip.
var (
	//go:embed sql/acquire_keys.sql
	acquireKeys string
	//go:embed sql/mark_keys_done.sql
	markKeysDone string
)

// selectRefusedKeys follows the upsert, which has replaced the expired rows of the keys to lease.
const selectRefusedKeys = `SELECT wanted.key, stored.done, stored.job_id, stored.owner
	FROM unnest($1::text[], $2::text[], $3::boolean[]) wanted (key, owner, is_leased),
	LATERAL (SELECT done, owner, job_id FROM {schema}.consumer_keys WHERE key = wanted.key AND (wanted.is_leased OR expires_at > now()) LIMIT 1) stored
	WHERE stored.done OR stored.owner <> wanted.owner`

// fitsOneStatement is false if a key occurs twice, because an upsert changes a row only once.
func (s claimTables) fitsOneStatement(claims []Claim) bool {
	if !s.store.HasSQL() || len(claims) == 0 {
		return false
	}
	seen := make(map[string]bool, len(claims))
	for _, c := range claims {
		seen[c.Key] = true
	}
	return len(seen) == len(claims)
}

// inLockOrder returns claims with their texts as stored, in the order of Table.LockRows.
func inLockOrder(claims []Claim) []Claim {
	stored := make([]Claim, len(claims))
	for i, c := range claims {
		stored[i] = Claim{Key: pgsql.Text(c.Key), Owner: pgsql.Text(c.Owner), JobID: pgsql.Text(c.JobID), Note: pgsql.Text(c.Note), TTL: c.TTL, onlyReads: c.onlyReads}
	}
	slices.SortFunc(stored, func(a, b Claim) int { return cmp.Compare(a.Key, b.Key) })
	return stored
}

func (s claimTables) acquireInSQL(ctx context.Context, lease time.Duration, claims []Claim) ([]Status, error) {
	var keys, owners, keysToLease, leaseOwners []string
	var isLeased []bool
	for _, c := range inLockOrder(claims) {
		keys = append(keys, c.Key)
		owners = append(owners, c.Owner)
		isLeased = append(isLeased, !c.onlyReads)
		if !c.onlyReads {
			keysToLease = append(keysToLease, c.Key)
			leaseOwners = append(leaseOwners, c.Owner)
		}
	}
	refused, err := Query(ctx, s.store, func(tx *table.Tx) map[string]Status {
		refused := map[string]Status{}
		read := pgsql.Exec(selectRefusedKeys, keys, owners, isLeased)
		read.Each = func(row pgsql.Row) error {
			var key, jobID, owner string
			var done bool
			err := row.Scan(&key, &done, &jobID, &owner)
			stored := keyRow{Done: done, JobID: pgsql.FromText(jobID), Owner: pgsql.FromText(owner)}
			refused[pgsql.FromText(key)] = stored.refusal()
			return err
		}
		tx.Queue(pgsql.Exec(acquireKeys, keysToLease, leaseOwners, lease), read)
		return refused
	})
	if err != nil {
		return nil, err
	}
	statuses := make([]Status, len(claims))
	for i, c := range claims {
		status, isRefused := refused[c.Key]
		status.Acquired = !isRefused
		statuses[i] = status
	}
	return statuses, nil
}

func (s claimTables) markDoneInSQL(ctx context.Context, claims []Claim) error {
	keys := make([]string, len(claims))
	jobIDs := make([]string, len(claims))
	notes := make([]string, len(claims))
	lifetimes := make([]time.Duration, len(claims))
	for i, c := range inLockOrder(claims) {
		keys[i] = c.Key
		jobIDs[i] = c.JobID
		notes[i] = c.Note
		lifetimes[i] = c.TTL
	}
	return s.store.Update(ctx, func(tx *table.Tx) { tx.Queue(pgsql.Exec(markKeysDone, keys, jobIDs, lifetimes, notes)) })
}
