package state

import (
	"context"
	"time"
)

// Claim is one owner's request for a key.
type Claim struct {
	Key   string
	Owner string // unique to the request
	// Former is the name that releases before 1.0 gave the key, if they had another. While that is done, or leased to
	// another owner, Acquire reports it in place of Key.
	Former string
	// From is the owner whose lease Transfer gives to Owner.
	From string
	// JobID is stored with the key when Finish marks it done.
	JobID string
	// Note is stored beside JobID, unless the claim is Owned. No store can keep the key and lose its note.
	Note string
	// TTL is the time for which Finish keeps the key.
	TTL time.Duration
	// Owned makes a key remember its owner after it is done. Finish and renewals then change the
	// key only while it is that owner's, so the owner can free it from any host and at any time.
	Owned bool
	// WhileLeased makes Finish leave an owned key alone once it is done, so that a late call does not
	// replace the TTL of another host. A TTL of 0 still frees it.
	WhileLeased bool

	// onlyReads makes Acquire report whether the owner could have the key, without leasing it.
	onlyReads bool
}

// Status is the result of Acquire. If neither flag is set, another owner holds the key.
type Status struct {
	Acquired bool
	Done     bool
	// JobID names the job that marked the key done, and Note is that of its claim.
	JobID, Note string
	// Holder is the other owner.
	Holder string
	// OfFormer means that this is the status of Claim.Former.
	OfFormer bool
}

// claimStore keeps the keys of idempotency, unique jobs, debounce and schedules. Each change of a
// key is atomic and safe to repeat.
type claimStore interface {
	// Acquire leases each free key to its claim's owner, or renews that owner's lease.
	Acquire(ctx context.Context, lease time.Duration, claims ...Claim) ([]Status, error)
	// Finish marks each key done for its claim's TTL; one that is done already keeps its job id and note.
	// With a TTL of 0 it frees the key, if the owner still holds it.
	Finish(ctx context.Context, claims ...Claim) error
	// FreeDone frees owned keys that are done, and returns those that it has freed.
	FreeDone(ctx context.Context, claims ...Claim) ([]Claim, error)
	// Transfer leases each key to its claim's owner, if it is still leased to From.
	Transfer(ctx context.Context, lease time.Duration, claims ...Claim) error
	// forget frees each key that its claim's job has marked done.
	forget(ctx context.Context, claims ...Claim) error
}

// Forget frees each key that its claim's job has marked done.
func (l *Leases) Forget(ctx context.Context, claims ...Claim) error {
	// A delayed outcome may be about to mark the key done.
	if err := l.Flush(ctx); err != nil {
		return err
	}
	return l.store.forget(ctx, claims...)
}

// DoneBy returns the job that has marked a key done, or "". It leases nothing.
func (s *Store) DoneBy(ctx context.Context, key string) (jobID string, err error) {
	statuses, err := s.Acquire(ctx, LeaseTime, Claim{Key: key, Owner: NewOwner(), onlyReads: true})
	if err != nil {
		return "", err
	}
	return statuses[0].JobID, nil
}

// TakeTurn reports whether this host is to do some upkeep for the fleet, which the others then leave alone for a time.
// Hosts that cannot have the lease work side by side, because upkeep may be what frees a full store.
func (s *Store) TakeTurn(ctx context.Context, upkeep, owner string, length time.Duration) bool {
	statuses, err := s.Quiet().Acquire(ctx, length, Claim{Key: Key("upkeep", upkeep, ""), Owner: owner})
	return err != nil || statuses[0].Acquired
}
