package tracking

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/shared/addressbook"
)

// Moved assigns the records of jobs to the process that they were moved to. Their state
// and any cancellation stay. Unknown ids are skipped.
func (t *Tracker) Moved(ctx context.Context, from, to string, ids []string) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	now := time.Now()
	address := addressbook.Locate(t, to).Address
	return storeError(t.store.modify(ctx, distinct(ids), func(n *entry) {
		for _, e := range n.records {
			if e.Process == from && from != to && n.hasCopyIn(to, e) {
				e.remove(now)
				t.options.touch(e, now)
				continue
			}
			hasArrived := e.Process == to && e.address == address // A worker of the target may have been faster.
			if !hasArrived && e.belongsTo(from) {
				e.leaveKey()
			}
			if e.belongsTo(from) {
				e.Process = to
				e.address = address
				e.origin = ""
				e.changed = true
				for i := range e.publishes {
					e.publishes[i].queue = ""
				}
			}
		}
	}))
}

// hasCopyIn reports whether another subscriber has a record of a waiting job. A move to it leaves only that one.
func (n *entry) hasCopyIn(process string, e *edit) bool {
	p := e.current()
	if p == nil || !e.visible() || e.State.Finished() {
		return false
	}
	return slices.ContainsFunc(n.records, func(other *edit) bool {
		return other.Process == process && (other.isCopy || e.isCopy) && other.eventOf(p.identity) != nil
	})
}
