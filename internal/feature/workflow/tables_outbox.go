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
		keys := make([]outboxRow, len(part))
		for i, job := range part {
			keys[i] = job.outboxKey(process)
		}
		err := t.Update(ctx, func(tx *table.Tx) {
			// If a crash loses this change, the leases expire and the steps are published again.
			tx.CommitAsync()
			lockRuns(tx, runsOf(part))
			if retryAfter == 0 {
				outboxRows.Delete(tx, keys...)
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

func postpone(tx *table.Tx, keys []outboxRow, delay time.Duration) {
	outboxRows.Load(tx, keys...)
	for _, key := range keys {
		entry, found := outboxRows.Get(tx, key)
		if found {
			entry.LeasedUntil = tx.Now().Add(delay)
			outboxRows.Put(tx, entry)
		}
	}
}

// unpublished skips from one process with entries to the next, because most have none.
func (t *tables) unpublished(ctx context.Context, limits map[string]int) (map[string]outbox, error) {
	outboxes := make(map[string]outbox, len(limits))
	for process := range limits {
		outboxes[process] = outbox{}
	}
	for previous := ""; len(limits) > 0; {
		var process string
		var found outbox
		err := t.Update(ctx, func(tx *table.Tx) { process, found = nextOutbox(tx, previous, limits) })
		if err != nil {
			return nil, err
		}
		if process == "" {
			break
		}
		previous = process
		if found.size > 0 {
			outboxes[process] = found
		}
	}
	return outboxes, nil
}

// nextOutbox returns the first process after another that has entries, or "". Its outbox is empty
// unless it has a limit.
func nextOutbox(tx *table.Tx, after string, limits map[string]int) (process string, o outbox) {
	first, found := outboxByLease.First(tx, table.Range{After: after})
	limit, isWanted := limits[first.Process]
	if !found || !isWanted {
		return first.Process, o
	}
	o.size = outboxByLease.Count(tx, table.Range{Equal: []any{first.Process}, Limit: maxCounted})
	if limit == 0 || !hasPassed(first.LeasedUntil, tx.Now()) {
		return first.Process, o
	}
	for _, entry := range outboxByLease.Scan(tx, table.Range{Equal: []any{first.Process}, To: tx.Now(), Limit: limit}) {
		o.expired = append(o.expired, jobRef{ref: ref{run: entry.Run, index: entry.Step}, revision: entry.Revision})
	}
	return first.Process, o
}

func (t *tables) take(ctx context.Context, process string, jobs []jobRef) (effects, error) {
	return t.change(ctx, func(c *change) {
		c.lock(runsOf(jobs)...)
		for _, job := range jobs {
			c.announce(job.run, job.index, job.index)
			outboxRows.Load(c.tx, job.outboxKey(process))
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
	entry, found := outboxRows.Get(c.tx, job.outboxKey(process))
	if !found || !hasPassed(entry.LeasedUntil, c.now()) {
		return
	}
	w, s := c.openStep(job.ref)
	isCurrent := s != nil && s.Revision == job.revision && s.Process == process
	if isCurrent && s.State == jobAdmitted && s.holder(c.now()) == "" {
		w.requeue(s, jobReleased)
	}
	if isCurrent && s.State == jobReleased {
		w.resend(s)
	} else {
		outboxRows.Delete(c.tx, entry)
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
