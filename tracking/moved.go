package tracking

import (
	"context"

	"github.com/goconsumer/consumer/internal/shared/addressbook"
)

// Moved assigns the records of jobs to the process that they were moved to. Their state
// and any cancellation stay. Unknown ids are skipped.
func (t *Tracker) Moved(ctx context.Context, from, to string, ids []string) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	address := addressbook.Locate(t, to).Address
	return storeError(t.store.modify(ctx, distinct(ids), func(n *entry) {
		for _, e := range n.records {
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
