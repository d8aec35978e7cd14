package track

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// Under OutageRun, a job is acknowledged even while the store is down, so its outcome can end with its host. A job can also leave
// its queue without a worker. Its record would then wait for ever, and so would Wait.

const lostText = "the job has left its queue, but no outcome was recorded: it may have run"

// MarkLost ends the records of ready jobs that have left their queue, and returns their ids. It skips a record that has
// changed since it was read.
func (rt *Retention) MarkLost(ctx context.Context, jobs []tracking.Job) (lost []string, _ error) {
	// After an outage, the other hosts need time to write what they have kept.
	if rt.contact.Unbroken(heartbeatInterval) < jobrecord.ActiveLease {
		return nil, nil
	}
	for batch := range slices.Chunk(jobs, dueBatch) {
		var ids []string
		bySeq := map[int64]tracking.Job{}
		for _, job := range batch {
			ids = append(ids, job.ID)
			bySeq[job.Seq] = job
		}
		now := time.Now()
		err := rt.store.modify(ctx, distinct(ids), func(n *jobrecord.Entry) {
			for _, e := range n.VisibleIn("") {
				read := bySeq[e.Seq]
				if e.State == jobrecord.StateInactive && e.Process == read.Process && e.UpdatedAt.Equal(read.UpdatedAt) {
					e.Conclude(core.OutcomeDiscarded, jobrecord.ReasonLost, lostText, now)
					rt.rules.Touch(e, now)
					lost = append(lost, e.ID)
				}
			}
		})
		if err != nil {
			return nil, storeError(err)
		}
	}
	return distinct(lost), nil
}

// ForgetReady deletes the oldest n records of a process's ready jobs. Publishers call it once those
// records far outnumber the jobs in the queue.
func (rt *Retention) ForgetReady(ctx context.Context, process string, n int64) error {
	for after := int64(0); n > 0; {
		oldest, err := rt.store.scan(ctx, tracking.Query{Process: process, State: tracking.StateInactive, Ascending: true, Limit: int(min(n, dueBatch))}, after)
		if err != nil || len(oldest) == 0 {
			return storeError(err)
		}
		now := time.Now()
		err = rt.store.modifyListed(ctx, oldest, tracking.StateInactive, func(e *jobrecord.Edit) {
			e.Due = now
			rt.rules.Expire(e, now, 0)
		})
		if err != nil {
			return storeError(err)
		}
		after = oldest[len(oldest)-1].Seq
		n -= int64(len(oldest))
	}
	return nil
}
