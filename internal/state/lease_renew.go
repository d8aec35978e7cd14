package state

import (
	"context"
	"errors"
	"maps"
	"slices"
)

// errContested has a renewal repeated. Another host may hold a key for a moment, until it finds that a grace period has begun.
var errContested = errors.New("another owner has the key")

// renewKeys renews the held keys. The store logs its errors.
func (l *Leases) renewKeys(ctx context.Context) error {
	defer l.endRenewal()
	var contested error
	err := RenewBatch(ctx, l.beginRenewal(), func(ctx context.Context, held []Claim) error {
		var claims, owned []Claim
		for _, c := range held {
			if c.Owned {
				owned = append(owned, Claim{Key: c.Key, Owner: c.Owner, From: c.Owner})
			} else {
				claims = append(claims, Claim{Key: c.Key, Owner: c.Owner})
			}
		}
		statuses, err := l.store.Acquire(ctx, LeaseTime, claims...)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(statuses, func(status Status) bool { return !status.Acquired && !status.Done }) {
			contested = errContested
		}
		return l.store.Transfer(ctx, LeaseTime, owned...)
	})
	return errors.Join(err, contested)
}

func (l *Leases) beginRenewal() []Claim {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.heldByOwner) == 0 {
		l.renewal.Stop()
	}
	l.renewing = true
	return slices.Collect(maps.Values(l.heldByOwner))
}

func (l *Leases) endRenewal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewing = false
	l.delayed.Add(l.retaken...)
	l.retaken = nil
}
