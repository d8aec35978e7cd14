package track

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// CancelInAnyQueue widens the cancellations of foreign jobs, which otherwise cover only the queue that they were seen in.
func (a *Actions) CancelInAnyQueue(ctx context.Context, process string, ids []string) error {
	return storeError(a.store.modify(ctx, distinct(ids), func(n *jobrecord.Entry) {
		for _, e := range n.Records {
			for i := range e.Publishes {
				if p := &e.Publishes[i]; e.BelongsTo(process) && p.Cancelled && p.Queue != "" {
					p.Queue = ""
					e.Changed = true
				}
			}
		}
	}))
}

// Moved assigns the records of jobs to the process that they were moved to. Their state
// and any cancellation stay. Unknown ids are skipped.
func (a *Actions) Moved(ctx context.Context, from, to string, ids []string) error {
	if err := a.recorder.Flush(ctx); err != nil {
		return err
	}
	now := time.Now()
	address := a.host.Locate(to).Address
	return storeError(a.store.modify(ctx, distinct(ids), func(n *jobrecord.Entry) {
		for _, e := range n.Records {
			if e.Process == from && from != to && n.HasCopyIn(to, e) {
				e.Remove(now)
				a.rules.Touch(e, now)
				continue
			}
			hasArrived := e.Process == to && e.Address == address // A worker of the target may have been faster.
			if !hasArrived && e.BelongsTo(from) {
				e.LeaveKey()
			}
			if e.BelongsTo(from) {
				e.Process = to
				e.Address = address
				e.PublishedAs = ""
				e.Changed = true
				for i := range e.Publishes {
					e.Publishes[i].Queue = ""
				}
			}
		}
	}))
}

// Edited gives the record of a waiting message the envelope that has taken its place.
func (a *Actions) Edited(ctx context.Context, process string, old, edited *core.Job) error {
	at := a.recorder.siteOf(process)
	before, after := a.recorder.subjectOf(at, old), a.recorder.subjectOf(at, edited)
	return storeError(a.store.modify(ctx, []string{old.ID}, func(n *jobrecord.Entry) {
		for _, e := range n.VisibleIn(process) {
			p := e.Current()
			if p == nil || !p.Matches(&before.Identity) {
				continue
			}
			p.Tag = after.Tag // A foreign job is known by its content.
			e.Envelope = after.StoredEnvelope()
			e.HasPayload = after.HasPayload
			a.rules.Touch(e, time.Now())
		}
	}))
}

// Emptied discards the records of messages that are deleted from a process's queue. It cancels
// nothing, so a copy that another consumer group receives still runs. Unknown jobs are skipped.
func (a *Actions) Emptied(ctx context.Context, process string, jobs []*core.Job) error {
	if err := a.recorder.Flush(ctx); err != nil {
		return err
	}
	byID := make(map[string][]*update, len(jobs))
	for _, job := range jobs {
		u := &update{Update: jobrecord.Update{Subject: a.recorder.undelivered(process, job), At: a.recorder.uniqueNow(), Reason: jobrecord.ReasonEmptied}}
		u.Attempt = jobrecord.Attempt{Outcome: core.OutcomeDiscarded, FinishedAt: u.At}
		byID[job.ID] = append(byID[job.ID], u)
	}
	now := time.Now()
	return storeError(a.store.modify(ctx, slices.Collect(maps.Keys(byID)), func(n *jobrecord.Entry) {
		for _, u := range byID[n.ID] {
			e, p := n.SeenBy(&u.Subject).Find(&u.Update)
			if p == nil {
				n.UnindexPrunedMessage(&u.Subject)
			} else if !p.Current || e.State != jobrecord.StateActive {
				// An active record of this publish is left alone, because a copy of the message is running.
				u.MaxAttempts = e.MaxAttempts
				a.rules.Apply(n, &u.Update, now)
			}
		}
	}))
}

// Purged removes the records of jobs whose dead letters were deleted.
func (a *Actions) Purged(ctx context.Context, jobs []*core.Job) error {
	if err := a.recorder.Flush(ctx); err != nil {
		return err
	}
	byID := make(map[string][]*core.Job, len(jobs))
	ids := recordstore.IDSet{}
	for _, job := range jobs {
		byID[job.ID] = append(byID[job.ID], job)
		ids[job.ID] = true
	}
	err := a.store.eraseErrors(ctx, ids)
	if err != nil {
		return err
	}
	now := time.Now()
	return storeError(a.store.modify(ctx, slices.Collect(maps.Keys(byID)), func(n *jobrecord.Entry) {
		for _, e := range servedIn(ctx, n, a.scope) {
			if e.State != jobrecord.StateComplete && slices.ContainsFunc(byID[n.ID], resolvedOf(&e.Record).Describes) {
				e.Erase(now)
				a.rules.Touch(e, now)
			}
		}
	}))
}
