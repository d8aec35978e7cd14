package state

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/state/table"
)

// keyRow is a key that is leased to its owner, or done.
type keyRow struct {
	Key  string `db:"key,key"`
	Done bool   `db:"done"`
	// Owner has the claim's note once the key is done, unless the claim was Owned.
	Owner string `db:"owner"`
	// JobID names the job that marked the key done.
	JobID     string    `db:"job_id"`
	ExpiresAt time.Time `db:"expires_at"`
}

// refusal is the status of a claim that the row keeps from its key.
func (r keyRow) refusal() Status {
	if r.Done {
		return Status{Done: true, JobID: r.JobID, Note: r.Owner}
	}
	return Status{Holder: r.Owner}
}

var keyRows = table.New[keyRow]("consumer_keys")

// Keys are claimable keys that a transaction has locked.
type Keys struct{ tx *table.Tx }

// LockKeys is for rules that lease or free keys as part of their work.
func LockKeys(tx *table.Tx, names []string) Keys {
	keys := make([]keyRow, len(names))
	for i, name := range names {
		keys[i].Key = name
	}
	keyRows.LockRows(tx, keys...)
	return Keys{tx}
}

// LeaseOwner returns the owner of a key's lease, or "".
func (k Keys) LeaseOwner(key string) string {
	row, _ := keyRows.Get(k.tx, keyRow{Key: key})
	if row.Done {
		return ""
	}
	return row.Owner
}

// Acquire leases a free key, or renews the lease of its owner.
func (k Keys) Acquire(c Claim, lease time.Duration) Status {
	row, taken := keyRows.Get(k.tx, keyRow{Key: c.Key})
	isLeasedToOther := taken && row.Owner != c.Owner
	if row.Done || isLeasedToOther {
		return row.refusal()
	}
	if !c.onlyReads {
		k.put(c.leased(), lease)
	}
	return Status{Acquired: true}
}

// Free ends the lease of the claim's owner, if it still has it.
func (k Keys) Free(c Claim) {
	if k.is(c.leased()) {
		keyRows.Delete(k.tx, c.leased())
	}
}

func (c Claim) leased() keyRow { return keyRow{Key: c.Key, Owner: c.Owner} }

func (c Claim) doneAndOwned() keyRow {
	return keyRow{Key: c.Key, Done: true, Owner: c.Owner, JobID: c.JobID}
}

// is reports whether a key is in a state, whatever its expiry.
func (k Keys) is(want keyRow) bool {
	row, found := keyRows.Get(k.tx, keyRow{Key: want.Key})
	row.ExpiresAt = time.Time{}
	return found && row == want
}

func (k Keys) put(row keyRow, lifetime time.Duration) {
	row.ExpiresAt = k.tx.Now().Add(lifetime)
	keyRows.Put(k.tx, row)
}

func (k Keys) finish(c Claim) {
	if c.TTL <= 0 {
		k.Free(c)
		return
	}
	row, _ := keyRows.Get(k.tx, keyRow{Key: c.Key})
	if !row.Done {
		row = keyRow{Key: c.Key, Done: true, Owner: c.Note, JobID: c.JobID}
	}
	k.put(row, c.TTL)
}

func (k Keys) finishOwned(c Claim) {
	isOwner := k.is(c.leased()) || k.is(c.doneAndOwned())
	if !isOwner {
		return
	}
	switch {
	case c.TTL <= 0:
		keyRows.Delete(k.tx, c.leased())
	case k.is(c.leased()) || !c.WhileLeased:
		k.put(c.doneAndOwned(), c.TTL)
	}
}

// claimTables is the claimStore of a backend with tables.
type claimTables struct{ store *Store }

// withKeys calls rules in a transaction that has locked the claims' keys, unless there is none.
func withKeys[T any](ctx context.Context, s claimTables, claims []Claim, rules func(Keys) T) (none T, err error) {
	if len(claims) == 0 {
		return none, nil
	}
	names := slicex.Map(claims, func(c Claim) string { return c.Key })
	return Query(ctx, s.store, func(tx *table.Tx) T { return rules(LockKeys(tx, names)) })
}

// update is withKeys for rules without a result.
func (s claimTables) update(ctx context.Context, claims []Claim, rules func(Keys)) error {
	_, err := withKeys(ctx, s, claims, func(keys Keys) struct{} {
		rules(keys)
		return struct{}{}
	})
	return err
}

func (s claimTables) Acquire(ctx context.Context, lease time.Duration, claims ...Claim) ([]Status, error) {
	if s.fitsOneStatement(claims) {
		return s.acquireInSQL(ctx, lease, claims)
	}
	return withKeys(ctx, s, claims, func(keys Keys) []Status {
		return slicex.Map(claims, func(c Claim) Status { return keys.Acquire(c, lease) })
	})
}

// Finish takes the owned keys last, as on Redis.
func (s claimTables) Finish(ctx context.Context, claims ...Claim) error {
	onlyMarks := !slices.ContainsFunc(claims, func(c Claim) bool { return c.Owned || c.TTL <= 0 })
	if onlyMarks && s.fitsOneStatement(claims) {
		return s.markDoneInSQL(ctx, claims)
	}
	return s.update(ctx, claims, func(keys Keys) {
		for _, c := range claims {
			if !c.Owned {
				keys.finish(c)
			}
		}
		for _, c := range claims {
			if c.Owned {
				keys.finishOwned(c)
			}
		}
	})
}

func (s claimTables) FreeDone(ctx context.Context, claims ...Claim) ([]Claim, error) {
	return withKeys(ctx, s, claims, func(keys Keys) (freed []Claim) {
		for _, c := range claims {
			if keys.is(c.doneAndOwned()) {
				keyRows.Delete(keys.tx, c.doneAndOwned())
				freed = append(freed, c)
			}
		}
		return freed
	})
}

func (s claimTables) Transfer(ctx context.Context, lease time.Duration, claims ...Claim) error {
	return s.update(ctx, claims, func(keys Keys) {
		for _, c := range claims {
			if keys.is(keyRow{Key: c.Key, Owner: c.From}) {
				keys.put(c.leased(), lease)
			}
		}
	})
}

func (s claimTables) forget(ctx context.Context, claims ...Claim) error {
	return s.update(ctx, claims, func(keys Keys) {
		for _, c := range claims {
			row, _ := keyRows.Get(keys.tx, keyRow{Key: c.Key})
			if row.Done && row.JobID == c.JobID {
				keyRows.Delete(keys.tx, row)
			}
		}
	})
}
