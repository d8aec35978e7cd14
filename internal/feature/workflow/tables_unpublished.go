package workflow

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

const (
	// maxCounted bounds the time that counting the unpublished or withdrawn jobs of a process takes.
	maxCounted = 250_000
	// forgetBatch is the most withdrawn jobs that one call forgets.
	forgetBatch = 1000
)

func (t *tables) confirm(ctx context.Context, process string, jobs []jobRef, retryAfter time.Duration) error {
	for part := range slices.Chunk(jobs, 4*callSteps) {
		keys := make([]unpublishedRow, len(part))
		for i, job := range part {
			keys[i] = job.unpublishedKey(process)
		}
		err := t.Update(ctx, func(tx *table.Tx) {
			// If a crash loses this change, the leases expire and the steps are published again.
			tx.CommitAsync()
			lockRuns(tx, runsOf(part))
			if retryAfter == 0 {
				unpublishedRows.Delete(tx, keys...)
			} else {
				postpone(tx, keys, retryAfter)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func postpone(tx *table.Tx, keys []unpublishedRow, delay time.Duration) {
	unpublishedRows.Load(tx, keys...)
	for _, key := range keys {
		entry, found := unpublishedRows.Get(tx, key)
		if found {
			entry.LeasedUntil = tx.Now().Add(delay)
			unpublishedRows.Put(tx, entry)
		}
	}
}

// unpublished skips from one process with entries to the next, because most have none.
func (t *tables) unpublished(ctx context.Context, limits map[string]int) (map[string]unpublishedSteps, error) {
	unpublished := make(map[string]unpublishedSteps, len(limits))
	for process := range limits {
		unpublished[process] = unpublishedSteps{}
	}
	for previous := ""; len(limits) > 0; {
		var process string
		var found unpublishedSteps
		err := t.Update(ctx, func(tx *table.Tx) { process, found = nextUnpublished(tx, previous, limits) })
		if err != nil {
			return nil, err
		}
		if process == "" {
			break
		}
		previous = process
		if found.size > 0 {
			unpublished[process] = found
		}
	}
	return unpublished, nil
}

// nextUnpublished returns the first process after another that has entries, or "". Its steps are
// counted and listed only if it has a limit.
func nextUnpublished(tx *table.Tx, after string, limits map[string]int) (process string, pending unpublishedSteps) {
	first, found := unpublishedByLease.First(tx, table.Range{After: after})
	limit, isWanted := limits[first.Process]
	if !found || !isWanted {
		return first.Process, pending
	}
	pending.size = unpublishedByLease.Count(tx, table.Range{Equal: []any{first.Process}, Limit: maxCounted})
	if limit == 0 || !hasPassed(first.LeasedUntil, tx.Now()) {
		return first.Process, pending
	}
	for _, entry := range unpublishedByLease.Scan(tx, table.Range{Equal: []any{first.Process}, To: tx.Now(), Limit: limit}) {
		pending.expired = append(pending.expired, jobRef{ref: ref{run: entry.Run, index: entry.Step}, revision: entry.Revision})
	}
	return first.Process, pending
}

func (t *tables) take(ctx context.Context, process string, jobs []jobRef) (effects, error) {
	return t.change(ctx, func(c *change) {
		c.lock(runsOf(jobs)...)
		for _, job := range jobs {
			c.announce(job.run, job.index, job.index)
			unpublishedRows.Load(c.tx, job.unpublishedKey(process))
		}
		for _, job := range jobs {
			if c.budget <= 0 {
				break
			}
			c.budget -= 2
			c.take(process, job)
		}
		c.advanceAll()
	})
}

// take releases a job again if the lease of its publish is still expired.
func (c *change) take(process string, job jobRef) {
	entry, found := unpublishedRows.Get(c.tx, job.unpublishedKey(process))
	if !found || !hasPassed(entry.LeasedUntil, c.now()) {
		return
	}
	w, s := c.openStep(job.ref)
	isCurrent := s != nil && s.Revision == job.revision && s.Process == process
	if isCurrent && s.State == jobAdmitted && s.currentOwner(c.now()) == "" {
		w.requeue(s, jobReleased)
	}
	if isCurrent && s.State == jobReleased {
		w.resend(s)
	} else {
		unpublishedRows.Delete(c.tx, entry)
	}
}

func (t *tables) countWithdrawn(ctx context.Context, process string, goneAfter time.Duration) (due, delayed int64, err error) {
	type counts struct{ due, delayed int }
	n, err := state.Query(ctx, t.Store, func(tx *table.Tx) counts {
		oldest, found := withdrawnByDue.First(tx, table.Of(process))
		if !found {
			return counts{}
		}
		goneUpTo := tx.Now().Add(-goneAfter)
		if hasPassed(oldest.DueAt, goneUpTo) {
			withdrawnByDue.Clear(tx, table.Range{Equal: []any{process}, To: goneUpTo, Limit: forgetBatch})
		}
		return counts{
			due:     withdrawnByDue.Count(tx, table.Range{Equal: []any{process}, To: tx.Now(), Limit: maxCounted}),
			delayed: withdrawnByDue.Count(tx, table.Range{Equal: []any{process}, After: tx.Now(), Limit: maxCounted}),
		}
	})
	return int64(n.due), int64(n.delayed), err
}
