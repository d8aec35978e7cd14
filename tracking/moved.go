package tracking

import (
	"context"
	"slices"
)

// Moved assigns the records of jobs to the process that they were moved to. Their state
// and any cancellation stay. Unknown ids are skipped.
func (t *Tracker) Moved(ctx context.Context, from, to string, ids []string) error {
	if err := t.Flush(ctx); err != nil {
		return err
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	return storeError(t.store.modify(ctx, ids, func(e *edit) {
		if e.visible() && e.Process == from {
			e.Process, e.changed = to, true
		}
	}))
}
