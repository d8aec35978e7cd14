package tracking

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/shared/addressbook"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// Moved assigns the records of jobs to the process that they were moved to. Their state
// and any cancellation stay. Unknown ids are skipped.
func (t *Tracker) Moved(ctx context.Context, from, to string, ids []string) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	now := time.Now()
	address := addressbook.Locate(t, to).Address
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
