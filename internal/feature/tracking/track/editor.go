package track

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// lockedTries outlast a slow commit of another host. A store waits a moment in each.
const lockedTries = 4

// modify calls fn for each of the distinct ids and stores each entry atomically. After a conflict
// with another writer it calls fn again with the newer entry. fn must not keep pointers to the
// entry or its records, because their memory is reused.
func (s entryStore) modify(ctx context.Context, ids []string, fn func(*jobrecord.Entry)) error {
	for tries := 1; ; tries++ {
		err := recordstore.ModifyEntries(ctx, s.Backend, ids, false, fn)
		locked, isLocked := errors.AsType[*recordstore.LockedError](err)
		if !isLocked || tries == lockedTries {
			return err
		}
		ids = locked.IDs
	}
}
