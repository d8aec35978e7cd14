package track

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// Moved assigns the records of jobs to the process that they were moved to. Their state
// and any cancellation stay. Unknown ids are skipped.
func (t *Tracker) Moved(ctx context.Context, from, to string, ids []string) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	now := time.Now()
	address := t.locate(to).Address
	return storeError(t.store.modify(ctx, distinct(ids), func(n *jobrecord.Entry) {
		for _, e := range n.Records {
			if e.Process == from && from != to && n.HasCopyIn(to, e) {
				e.Remove(now)
				t.rules.Touch(e, now)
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

// Edited gives the record of a waiting message the envelope that has taken its place. Hosts call it themselves.
func (t *Tracker) Edited(ctx context.Context, process string, old, edited *core.Job) error {
	before, after := t.subjectOf(process, old), t.subjectOf(process, edited)
	return storeError(t.store.modify(ctx, []string{old.ID}, func(n *jobrecord.Entry) {
		for _, e := range n.VisibleIn(process) {
			p := e.Current()
			if p == nil || !p.Matches(&before.Identity) {
				continue
			}
			p.Tag = after.Tag // A foreign job is known by its content.
			e.Envelope = after.StoredEnvelope()
			e.HasPayload = after.HasPayload
			t.rules.Touch(e, time.Now())
		}
	}))
}
