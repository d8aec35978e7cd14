package state

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/keeper"
)

// lockPatience is how long a batch of renewals waits for a locked row.
const lockPatience = 100 * time.Millisecond

// Renewal returns a renewal of the store's keeper, which all stores on one backend share.
func (s *Store) Renewal(interval time.Duration, renew func(context.Context) error) *keeper.Renewal {
	return s.keeper.Renewal(interval, renew)
}

// ForRenewal gives a context the priority of the keeper's own, for a renewal that must end with its work.
func ForRenewal(ctx context.Context) context.Context { return pgsql.WithUrgency(ctx, true) }

// RenewBatch renews leases in one call, unless another transaction has locked the rows of some. It then halves the
// batch until the others are renewed, and only then waits for the locked ones. It reorders leases.
func RenewBatch[T any](ctx context.Context, leases []T, renew func(context.Context, []T) error) error {
	if len(leases) == 0 {
		return nil
	}
	impatient := context.WithValue(ctx, impatientKey{}, true)
	began := time.Now()
	var locked []T
	for parts := [][]T{leases}; len(parts) > 0; parts = parts[1:] {
		part := parts[0]
		if time.Since(began) > callTimeout {
			locked = append(locked, part...)
			continue
		}
		err := renew(impatient, part)
		switch {
		case err == nil:
			continue
		case !hasMetLock(impatient, err):
			return err
		case len(part) == 1:
			locked = append(locked, part...)
		default:
			// If time runs out, the next try leaves out other leases.
			rand.Shuffle(len(part), func(i, j int) { part[i], part[j] = part[j], part[i] })
			parts = append(parts, part[:len(part)/2], part[len(part)/2:])
		}
	}
	if len(locked) == 0 {
		return nil
	}
	// A row that is always busy needs a place in its queue. That wait must not take the connection for renewals.
	return renew(pgsql.WithUrgency(ctx, false), locked)
}

type impatientKey struct{}

func isImpatient(ctx context.Context) bool { return ctx.Value(impatientKey{}) != nil }

// hasMetLock reports whether a call of RenewBatch has given way to a lock, which is no fault of the store.
func hasMetLock(ctx context.Context, err error) bool {
	return err != nil && isImpatient(ctx) && pgsql.Code(err) == pgsql.CodeLockTimeout
}
