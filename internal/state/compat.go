package state

import (
	"context"
	"slices"
	"time"
)

// Acquire leases each free key to its claim's owner, or renews that owner's lease. It reads the former
// keys in the same round trip.
func (s *Store) Acquire(ctx context.Context, lease time.Duration, claims ...Claim) ([]Status, error) {
	all := slices.Clip(claims)
	var readFor []int
	for i, c := range claims {
		if c.Former != "" {
			all = append(all, Claim{Key: c.Former, Owner: c.Owner, onlyReads: true})
			readFor = append(readFor, i)
		}
	}
	statuses, err := s.claimStore.Acquire(ctx, lease, all...)
	if err != nil || len(readFor) == 0 {
		return statuses, err
	}
	var unused []Claim
	for n, i := range readFor {
		former := statuses[len(claims)+n]
		if former.Acquired || statuses[i].Done {
			continue
		}
		if statuses[i].Acquired {
			unused = append(unused, Claim{Key: claims[i].Key, Owner: claims[i].Owner})
		}
		former.OfFormer = true
		statuses[i] = former
	}
	err = s.Finish(ctx, unused...)
	if err != nil {
		return nil, err
	}
	return statuses[:len(claims)], nil
}
