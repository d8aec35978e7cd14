package unique

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

// DuplicateError means that a job was not published because its unique key is taken.
type DuplicateError struct {
	Key string
	// JobID is the id of the first job, which has taken the key.
	JobID string
}

func (e *DuplicateError) Error() string {
	return fmt.Sprintf("duplicate of job %s: unique key %q is taken", e.JobID, e.Key)
}

func (e *DuplicateError) Unwrap() error { return duplicate.ErrDuplicate }

// keys are the unique keys of one process.
type keys struct {
	store   *state.Store
	watch   func(context.Context, ...change) error
	process string
	orderBy string
	// untilFinished is the default for jobs without meta.uniqueUntil.
	untilFinished bool
}

func windowOf(job *core.Job, fallback time.Duration) time.Duration {
	ms, err := strconv.ParseFloat(job.Meta.Text("uniqueForMs"), 64)
	if err != nil || !(ms > 0) {
		return fallback
	}
	return time.Duration(min(math.Ceil(ms), float64(math.MaxInt64/time.Millisecond))) * time.Millisecond
}

// publish passes to next the jobs whose unique key is free, or that have none.
//
// A key is leased during the publish and taken only after the broker's confirmation. A
// concurrent duplicate waits for that outcome, so it is never rejected in favour of a job
// that was not stored. No lease is held while waiting, so batches cannot deadlock.
func (k keys) publish(ctx context.Context, jobs []core.Outgoing, window time.Duration, next core.PublishFunc) []error {
	errs := make([]error, len(jobs))
	pending := make([]*candidate, len(jobs))
	for i, out := range jobs {
		pending[i] = &candidate{out: &jobs[i], key: duplicate.UniqueKey(out.Job), err: &errs[i]}
		if pending[i].key != "" {
			pending[i].claim = state.Claim{Key: storeKey(k.process, out.Job), Former: formerKey(k.process, out.Job), JobID: out.Job.ID, TTL: windowOf(out.Job, window)}
			if duplicate.UntilFinished(out.Job, k.untilFinished) {
				pending[i].claim.Owned = true
				pending[i].claim.TTL = expiryOf(out.Job, window, out.Delay)
				pending[i].claim.WhileLeased = true // its worker may be quicker, and extend it for a retry
			}
		}
	}
	pauses := backoff.Policy{First: time.Millisecond, Limit: 200 * time.Millisecond}
	for tries := 1; len(pending) > 0; tries++ {
		var err error
		free, leased := k.claimKeys(ctx, pending)
		if len(free) > 0 {
			err = k.publishClaimed(ctx, free, next)
		}
		pending = leased
		if err == nil && len(pending) > 0 && !wait.Sleep(ctx, pauses.Step(tries)) {
			err = fmt.Errorf("wait for another publish with the same unique key: %w", ctx.Err())
		}
		if err != nil {
			for _, c := range pending {
				*c.err = err
			}
			break
		}
	}
	if errors.Join(errs...) == nil {
		return nil
	}
	return errs
}

// candidate is one job of a batch, with its entry in the batch's errors.
type candidate struct {
	out   *core.Outgoing
	key   string // "" = not unique
	claim state.Claim
	err   *error
}

func claimsOf(candidates []*candidate) (claims []state.Claim) {
	for _, c := range candidates {
		if c.key != "" {
			claims = append(claims, c.claim)
		}
	}
	return claims
}

// claimKeys rejects the duplicates and splits the rest into jobs to publish and jobs to try again.
// If the store fails, so do the unique jobs and the jobs that are ordered behind one.
func (k keys) claimKeys(ctx context.Context, pending []*candidate) (free, leased []*candidate) {
	for _, c := range pending {
		c.claim.Owner = typedMark + state.NewOwner()
	}
	var statuses []state.Status
	err := k.store.Responsive()
	if err == nil {
		statuses, err = k.store.Leases.Hold(ctx, claimsOf(pending)...)
	}
	if err == nil {
		err = k.listLeased(ctx, pending, statuses)
	}
	// blocked has the partition keys of the jobs that have failed.
	blocked := map[string]bool{}
	for _, c := range pending {
		order := c.out.Job.OrderingKeyBy(k.orderBy)
		if err != nil && (c.key != "" || blocked[order]) {
			*c.err, blocked[order] = fmt.Errorf("check unique key: %w", err), order != ""
			continue
		}
		status := state.Status{Acquired: true}
		if c.key != "" {
			status, statuses = statuses[0], statuses[1:]
		}
		switch {
		case status.Acquired:
			free = append(free, c)
		case status.Done:
			*c.err = &DuplicateError{Key: c.key, JobID: status.JobID}
		default:
			leased = append(leased, c)
		}
	}
	return free, leased
}

// listLeased lists the leased keys that will last until their jobs finish. After an error it frees all leases.
//
// A key is listed before it is taken, so a failover that loses the latest writes cannot leave one that no host
// sees. The key of a failed publish stays listed until the queue is idle.
func (k keys) listLeased(ctx context.Context, pending []*candidate, statuses []state.Status) error {
	var leases []state.Claim
	var changes []change
	keyed := slices.DeleteFunc(slices.Clone(pending), func(c *candidate) bool { return c.key == "" })
	for i, c := range keyed {
		if !statuses[i].Acquired {
			continue
		}
		leases = append(leases, state.Claim{Key: c.claim.Key, Owner: c.claim.Owner})
		if c.claim.Owned {
			changes = append(changes, change{kind: changeSet, process: k.process, claim: c.claim, delay: c.out.Delay})
		}
	}
	if len(changes) == 0 {
		return nil
	}
	err := k.watch(ctx, changes...)
	if err != nil {
		k.store.Leases.Abandon(leases...)
		k.store.Leases.FinishLater(leases...)
	}
	return err
}

// publishClaimed publishes jobs, takes the keys of the confirmed ones and frees the others.
// It returns the error for the jobs of the batch that are still waiting.
func (k keys) publishClaimed(ctx context.Context, free []*candidate, next core.PublishFunc) (failed error) {
	jobs := make([]core.Outgoing, len(free))
	for i, c := range free {
		jobs[i] = *c.out
		if c.claim.Owned {
			setOwner(c.out.Job, c.claim.Owner, k.process)
		}
	}
	// This has an effect only after a panic, which skips the Commit below.
	defer k.store.Leases.Abandon(claimsOf(free)...)
	for i, err := range next(ctx, jobs) {
		if err != nil {
			*free[i].err = err
			free[i].claim.TTL = 0
			failed = cmp.Or(failed, err)
		}
	}
	for i, c := range free {
		c.out.Delay = jobs[i].Delay // debounce sets it, and tracking records it
	}
	ctx, cancel := wait.WithGrace(ctx, 500*time.Millisecond, state.LeaseTime)
	defer cancel()
	k.store.Leases.Commit(ctx, claimsOf(free)...)
	if errors.Is(failed, core.ErrTooLarge) { // the waiting jobs are not too large, so they get another error
		return core.ErrNotSent
	}
	if errors.Is(failed, publisherr.ErrUnconfirmed) { // The waiting jobs were not sent.
		return core.NotStored(fmt.Errorf("%w: an earlier job of the batch %s", core.ErrUnavailable, failed.Error()))
	}
	return failed
}
