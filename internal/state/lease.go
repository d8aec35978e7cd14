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

// Leases are the keys that this OS process holds in a store, and the outcomes that it has yet to write.
type Leases struct {
	store   *Store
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

func newLeases(s *Store) *Leases {
	l := &Leases{store: s, heldByOwner: map[string]Claim{}}
	l.renewal = s.Renewal(RenewalInterval, l.renewKeys)
	// A command must not wait at its exit only to free leases.
	hasSuccess := func() bool { return slices.ContainsFunc(l.delayed.Pending(), func(c Claim) bool { return c.TTL > 0 }) }
	finish := func(ctx context.Context, claims []Claim) error { return l.store.Finish(ctx, claims...) }
	l.delayed = writer.NewQueue(l.store.writer, writer.Policy{MustArrive: hasSuccess}, writer.Bounds{Pending: maxDelayed, Batch: maxDelayed / 10}, finish)
	return l
}

// NewOwner returns a Claim.Owner. Use a new one for each call of Hold.
func NewOwner() string { return strconv.FormatUint(rand.Uint64(), 36) }

// Hold is Acquire for leases that the store renews until Commit, Release or Abandon. After an
// error nothing is held. It is for publishers, so it ignores a grace period.
func (l *Leases) Hold(ctx context.Context, claims ...Claim) ([]Status, error) {
	return l.hold(ctx, claims, func() ([]Status, error) { return l.store.Acquire(ctx, LeaseTime, claims...) })
}

// HoldWith is Hold for jobs that are about to run; see Grant. acquire takes the leases, and may change the owners.
func (l *Leases) HoldWith(ctx context.Context, claims []Claim, acquire func() ([]Status, error)) (statuses []Status, err error) {
	isHeld := false
	err = l.store.Grant(func() (err error) {
		statuses, err = l.hold(ctx, claims, acquire)
		isHeld = err == nil
		return err
	})
	if err == nil {
		return statuses, nil
	}
	if isHeld {
		l.Release(ctx, claims...)
	}
	return nil, err
}

func (l *Leases) hold(ctx context.Context, claims []Claim, acquire func() ([]Status, error)) ([]Status, error) {
	if err := l.Flush(ctx); err != nil {
		return nil, err
	}
	statuses, err := acquire()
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
func (l *Leases) Abandon(claims ...Claim) { l.stopRenewing(claims) }

// stopRenewing returns the claims whose keys are to be freed, if a renewal under way may take them again.
func (l *Leases) stopRenewing(claims []Claim) (atRisk []Claim) {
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
func (l *Leases) freeAgain(claims []Claim) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.renewing {
		l.retaken = append(l.retaken, claims...)
	} else {
		l.FinishLater(claims...)
	}
}

// Release is Finish for held leases. If the store fails, it is repeated in the background.
func (l *Leases) Release(ctx context.Context, claims ...Claim) {
	l.ReleaseWith(claims, func() error { return l.store.Finish(ctx, claims...) })
}

// ReleaseWith is Release for a script that frees the leases as part of its work. During an outage
// that script does not run, and the leases are freed later.
func (l *Leases) ReleaseWith(claims []Claim, free func() error) {
	atRisk := l.stopRenewing(claims)
	if l.store.health.Down() || free() != nil {
		l.FinishLater(claims...)
	}
	l.freeAgain(atRisk)
}

// Commit is Release that waits through a short outage, for outcomes that must survive a crash.
func (l *Leases) Commit(ctx context.Context, claims ...Claim) {
	atRisk := l.stopRenewing(claims)
	if err := l.finishThroughOutage(ctx, claims); err != nil {
		l.store.unrecorded.Failed(l.store.log).Warn("state.not_recorded", "jobId", claims[0].JobID, "jobs", len(claims), "error", err.Error())
		l.FinishLater(claims...)
	}
	l.freeAgain(atRisk)
}

func (l *Leases) finishThroughOutage(ctx context.Context, claims []Claim) error {
	return storehealth.Retry(ctx, func() error { return l.store.Finish(ctx, claims...) }, l.store.health.Prolonged)
}

// Record is Commit for owned keys that another OS process may have taken. No Hold limits their
// number, so during a long outage it drops some, and those keys expire by themselves.
func (l *Leases) Record(ctx context.Context, claims ...Claim) {
	if l.store.health.Prolonged() || l.finishThroughOutage(ctx, claims) != nil {
		l.FinishSoon(claims...)
	}
}

// FinishSoon is FinishLater for outcomes that may be dropped during a long outage.
func (l *Leases) FinishSoon(claims ...Claim) { l.delayed.Offer(claims...) }

// FinishLater queues outcomes, which are written in the background, or before the next Hold.
func (l *Leases) FinishLater(claims ...Claim) { l.delayed.Add(claims...) }

// Confirm is a core.Stage.Confirm for the outcomes of Commit, Record and Release. During an outage it leaves them to
// the background writer, so that it does not delay the jobs of other stages.
func (l *Leases) Confirm(ctx context.Context, _ []*core.Ticket) error {
	if l.store.health.Down() && l.delayed.Len() > 0 {
		return storeError{errors.New("the keys of finished jobs cannot be written")}
	}
	return l.Flush(ctx)
}

// Flush writes the delayed outcomes, or waits for the call that does.
func (l *Leases) Flush(ctx context.Context) error {
	err := l.delayed.Flush(ctx)
	if err != nil && ctx.Err() != nil {
		return storeError{ctx.Err()}
	}
	return err
}
