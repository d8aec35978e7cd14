package tablestore

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

const (
	// maxCounted bounds the time that counting the unpublished or withdrawn jobs of a process takes.
	maxCounted = 250_000
	// forgetBatch is the most withdrawn jobs that one call forgets.
	forgetBatch = 1000
)

func (t *tables) Confirm(ctx context.Context, process string, jobs []model.JobRef, retryAfter time.Duration) error {
	for part := range slices.Chunk(jobs, 4*model.CallSteps) {
		keys := make([]unpublishedRow, len(part))
		for i, job := range part {
			keys[i] = unpublishedKey(job, process)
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

// Unpublished skips from one process with entries to the next, because most have none.
func (t *tables) Unpublished(ctx context.Context, limits map[string]int) (map[string]model.UnpublishedSteps, error) {
	unpublished := make(map[string]model.UnpublishedSteps, len(limits))
	for process := range limits {
		unpublished[process] = model.UnpublishedSteps{}
	}
	for previous := ""; len(limits) > 0; {
		var process string
		var found model.UnpublishedSteps
		err := t.Update(ctx, func(tx *table.Tx) { process, found = nextUnpublished(tx, previous, limits) })
		if err != nil {
			return nil, err
		}
		if process == "" {
			break
		}
		previous = process
		if found.Size > 0 {
			unpublished[process] = found
		}
	}
	return unpublished, nil
}

// nextUnpublished returns the first process after another that has entries, or "". Its steps are
// counted and listed only if it has a limit.
func nextUnpublished(tx *table.Tx, after string, limits map[string]int) (process string, pending model.UnpublishedSteps) {
	first, found := unpublishedByLease.First(tx, table.Range{After: after})
	limit, isWanted := limits[first.Process]
	if !found || !isWanted {
		return first.Process, pending
	}
	pending.Size = unpublishedByLease.Count(tx, table.Range{Equal: []any{first.Process}, Limit: maxCounted})
	if limit == 0 || !hasPassed(first.LeasedUntil, tx.Now()) {
		return first.Process, pending
	}
	for _, entry := range unpublishedByLease.Scan(tx, table.Range{Equal: []any{first.Process}, To: tx.Now(), Limit: limit}) {
		pending.Expired = append(pending.Expired, model.JobRef{Ref: model.Ref{Run: entry.Run, Index: entry.Step}, Revision: entry.Revision})
	}
	return first.Process, pending
}

func (t *tables) Take(ctx context.Context, process string, jobs []model.JobRef) (model.Effects, error) {
	return t.change(ctx, func(c *change) {
		c.lock(runsOf(jobs)...)
		for _, job := range jobs {
			c.prefetchSteps(job.Run, job.Index, job.Index)
			unpublishedRows.Load(c.tx, unpublishedKey(job, process))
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
func (c *change) take(process string, job model.JobRef) {
	entry, found := unpublishedRows.Get(c.tx, unpublishedKey(job, process))
	if !found || !hasPassed(entry.LeasedUntil, c.now()) {
		return
	}
	w, s := c.openStep(job.Ref)
	isCurrent := s != nil && s.Revision == job.Revision && s.Process == process
	if isCurrent && s.State == jobAdmitted && s.currentOwner(c.now()) == "" {
		w.requeue(s, jobReleased)
	}
	if isCurrent && s.State == jobReleased {
		w.resend(s)
	} else {
		unpublishedRows.Delete(c.tx, entry)
	}
}

func (t *tables) CountWithdrawn(ctx context.Context, process string, goneAfter time.Duration) (due, delayed int64, err error) {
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
