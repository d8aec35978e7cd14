package state

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state/keeper"
	"github.com/goconsumer/consumer/internal/state/storehealth"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const (
	// LeaseTime is how long a key stays blocked after its owner has crashed.
	LeaseTime = 15 * time.Second
	// RenewalInterval leaves two thirds of a lease for an outage.
	RenewalInterval = LeaseTime / 3
	// maxDelayed bounds the outcomes that Record and FinishSoon keep through an outage.
	maxDelayed = 20_000
)

// leases are the keys that this OS process holds.
type leases struct {
	renewal *keeper.Renewal
	// delayed holds outcomes that could not be written. Hold fails until they are, which
	// bounds their number.
	delayed *writer.Queue[Claim]

	mu          sync.Mutex
	heldByOwner map[string]Claim
	// renewing is set while a renewal is under way. It takes free keys again, in case the store has lost them.
	renewing bool
	// retaken has the keys that were freed beside a renewal. They are freed once more after it.
	retaken []Claim
}

func (s *Store) initLeases() {
	l := &s.leases
	l.heldByOwner = map[string]Claim{}
	l.renewal = s.Renewal(RenewalInterval, s.renewKeys)
	// A command must not wait at its exit only to free leases.
	hasSuccess := func() bool { return slices.ContainsFunc(l.delayed.Pending(), func(c Claim) bool { return c.TTL > 0 }) }
	finish := func(ctx context.Context, claims []Claim) error { return s.Finish(ctx, claims...) }
	l.delayed = writer.NewQueue(s.writer, writer.Policy{MustArrive: hasSuccess}, writer.Bounds{Pending: maxDelayed, Batch: maxDelayed / 10}, finish)
}

// NewOwner returns a Claim.Owner. Use a new one for each call of Hold.
func NewOwner() string { return strconv.FormatUint(rand.Uint64(), 36) }

// Hold is Acquire for leases that the store renews until Commit, Release or Abandon. After an
// error nothing is held. It is for publishers, so it ignores a grace period.
func (s *Store) Hold(ctx context.Context, claims ...Claim) ([]Status, error) {
	return s.hold(ctx, claims, func() ([]Status, error) { return s.Acquire(ctx, LeaseTime, claims...) })
}

// HoldWith is Hold for jobs that are about to run; see Grant. acquire takes the leases, and may change the owners.
func (s *Store) HoldWith(ctx context.Context, claims []Claim, acquire func() ([]Status, error)) (statuses []Status, err error) {
	isHeld := false
	err = s.Grant(func() (err error) {
		statuses, err = s.hold(ctx, claims, acquire)
		isHeld = err == nil
		return err
	})
	if err == nil {
		return statuses, nil
	}
	if isHeld {
		s.Release(ctx, claims...)
	}
	return nil, err
}

func (s *Store) hold(ctx context.Context, claims []Claim, acquire func() ([]Status, error)) ([]Status, error) {
	if err := s.Flush(ctx); err != nil {
		return nil, err
	}
	statuses, err := acquire()
	l := &s.leases
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewal.Start()
	for i, c := range claims {
		if err != nil { // the reply may have been lost
			l.delayed.Add(Claim{Key: c.Key, Owner: c.Owner})
		} else if statuses[i].Acquired {
			l.heldByOwner[c.Owner] = c
		}
	}
	return statuses, err
}

// Abandon lets leases expire.
func (s *Store) Abandon(claims ...Claim) { s.stopRenewing(claims) }

// stopRenewing returns the claims whose keys are to be freed, if a renewal under way may take them again.
func (s *Store) stopRenewing(claims []Claim) (atRisk []Claim) {
	l := &s.leases
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range claims {
		delete(l.heldByOwner, c.Owner)
		if l.renewing && c.TTL <= 0 {
			atRisk = append(atRisk, c)
		}
	}
	return atRisk
}

// freeAgain must follow the write of the claims' outcomes, which may need the leases.
func (s *Store) freeAgain(claims []Claim) {
	s.leases.mu.Lock()
	defer s.leases.mu.Unlock()
	if s.leases.renewing {
		s.leases.retaken = append(s.leases.retaken, claims...)
	} else {
		s.FinishLater(claims...)
	}
}

// Release is Finish for held leases. If the store fails, it is repeated in the background.
func (s *Store) Release(ctx context.Context, claims ...Claim) {
	s.ReleaseWith(claims, func() error { return s.Finish(ctx, claims...) })
}

// ReleaseWith is Release for a script that frees the leases as part of its work. During an outage
// that script does not run, and the leases are freed later.
func (s *Store) ReleaseWith(claims []Claim, free func() error) {
	atRisk := s.stopRenewing(claims)
	if s.health.Down() || free() != nil {
		s.FinishLater(claims...)
	}
	s.freeAgain(atRisk)
}

// Commit is Release that waits through a short outage, for outcomes that must survive a crash.
func (s *Store) Commit(ctx context.Context, claims ...Claim) {
	atRisk := s.stopRenewing(claims)
	if err := s.finishThroughOutage(ctx, claims); err != nil {
		s.unrecorded.Failed(s.log).Warn("state.not_recorded", "jobId", claims[0].JobID, "jobs", len(claims), "error", err.Error())
		s.FinishLater(claims...)
	}
	s.freeAgain(atRisk)
}

func (s *Store) finishThroughOutage(ctx context.Context, claims []Claim) error {
	return storehealth.Retry(ctx, func() error { return s.Finish(ctx, claims...) }, s.health.Prolonged)
}

// Record is Commit for owned keys that another OS process may have taken. No Hold limits their
// number, so during a long outage it drops some, and those keys expire by themselves.
func (s *Store) Record(ctx context.Context, claims ...Claim) {
	if s.health.Prolonged() || s.finishThroughOutage(ctx, claims) != nil {
		s.FinishSoon(claims...)
	}
}

// FinishSoon is FinishLater for outcomes that may be dropped during a long outage.
func (s *Store) FinishSoon(claims ...Claim) { s.leases.delayed.Offer(claims...) }

// FinishLater queues outcomes, which are written in the background, or before the next Hold.
func (s *Store) FinishLater(claims ...Claim) { s.leases.delayed.Add(claims...) }

// Confirm is a core.Stage.Confirm for the outcomes of Commit, Record and Release. During an outage it leaves them to
// the background writer, so that it does not delay the jobs of other stages.
func (s *Store) Confirm(ctx context.Context, _ []*core.Ticket) error {
	if s.health.Down() && s.leases.delayed.Len() > 0 {
		return storeError{errors.New("the keys of finished jobs cannot be written")}
	}
	return s.Flush(ctx)
}

// Flush writes the delayed outcomes, or waits for the call that does.
func (s *Store) Flush(ctx context.Context) error {
	err := s.leases.delayed.Flush(ctx)
	if err != nil && ctx.Err() != nil {
		return storeError{ctx.Err()}
	}
	return err
}
