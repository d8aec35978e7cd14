package state

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/wait"
)

// ErrDuplicate matches every *DuplicateError.
var ErrDuplicate = errors.New("duplicate job")

// DuplicateError means that a job was not published because its unique key is taken.
type DuplicateError struct {
	Key   string
	JobID string // of the first job
}

func (e *DuplicateError) Error() string {
	return fmt.Sprintf("duplicate of job %s: unique key %q is taken", e.JobID, e.Key)
}

func (e *DuplicateError) Unwrap() error { return ErrDuplicate }

// HasUniqueKey reports whether any of the jobs has meta.uniqueKey.
func HasUniqueKey(jobs []core.Outgoing) bool {
	return slices.ContainsFunc(jobs, func(out core.Outgoing) bool { return uniqueKey(out.Job) != "" })
}

func uniqueKey(job *core.Job) string {
	if !bytes.Contains(job.Meta.JSON(), []byte("uniqueKey")) { // avoids parsing
		return ""
	}
	if job.Meta.Replayed() > 0 { // an exported dead letter would be a duplicate of itself
		return ""
	}
	return metaText(job, "uniqueKey")
}

func windowOf(job *core.Job, fallback time.Duration) time.Duration {
	ms, err := strconv.ParseInt(metaText(job, "uniqueForMs"), 10, 64)
	if err != nil || ms <= 0 {
		return fallback
	}
	return time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// PublishUnique passes to next the jobs whose unique key is free, or that have none.
//
// A key is leased during the publish and taken only after the broker's confirmation. A
// concurrent duplicate waits for that outcome, so it is never rejected in favour of a job
// that was not stored. No lease is held while waiting, so batches cannot deadlock.
func (g *Guard) PublishUnique(ctx context.Context, jobs []core.Outgoing, window time.Duration, next core.PublishFunc) []error {
	errs := make([]error, len(jobs))
	pending := make([]*candidate, len(jobs))
	for i, out := range jobs {
		pending[i] = &candidate{out: out, key: uniqueKey(out.Job), err: &errs[i]}
		if key := pending[i].key; key != "" {
			pending[i].claim = Claim{Key("unique", g.Process, key), rand.Text(), out.Job.ID, windowOf(out.Job, window)}
		}
	}
	for pause := time.Millisecond; len(pending) > 0; pause = min(2*pause, 200*time.Millisecond) {
		free, leased, err := g.claimKeys(ctx, pending)
		if len(free) > 0 {
			err = g.publishClaimed(ctx, free, next)
		}
		if pending = leased; err == nil && len(pending) > 0 && !wait.Sleep(ctx, pause) {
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

// candidate is one job of a batch, with its place in the batch's errors.
type candidate struct {
	out   core.Outgoing
	key   string // "" = not unique
	claim Claim
	err   *error
}

func claimsOf(candidates []*candidate) (claims []Claim) {
	for _, c := range candidates {
		if c.key != "" {
			claims = append(claims, c.claim)
		}
	}
	return claims
}

// claimKeys rejects the duplicates and splits the rest into jobs to publish and jobs to try again.
func (g *Guard) claimKeys(ctx context.Context, pending []*candidate) (free, leased []*candidate, err error) {
	statuses, err := g.Store.Acquire(ctx, leaseTime, claimsOf(pending)...)
	if err != nil {
		return nil, pending, fmt.Errorf("check unique key: %w", err)
	}
	for _, c := range pending {
		status := Status{Acquired: true}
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
	return free, leased, nil
}

// publishClaimed publishes jobs, takes the keys of the confirmed ones and frees the others.
// It returns the error for the jobs of the batch that are still waiting.
func (g *Guard) publishClaimed(ctx context.Context, free []*candidate, next core.PublishFunc) (failed error) {
	jobs := make([]core.Outgoing, len(free))
	for i, c := range free {
		jobs[i] = c.out
	}
	stop := KeepAlive(ctx, g.Store, leaseTime, claimsOf(free)...)
	defer stop() // after a panic
	for i, err := range next(ctx, jobs) {
		if err != nil {
			*free[i].err, free[i].claim.TTL, failed = err, 0, cmp.Or(failed, err)
		}
	}
	stop()
	if claims := claimsOf(free); len(claims) > 0 {
		g.finish(ctx, claims...)
	}
	if errors.Is(failed, core.ErrTooLarge) { // not true of the waiting jobs
		return core.ErrNotSent
	}
	return failed
}
