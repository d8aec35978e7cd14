package pgstore

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore"
)

const (
	// commitBatch bounds the time for which a writer keeps rows locked.
	commitBatch = 256
	// lockWait is how long a write waits for a row of another transaction. It is below deadlock_timeout.
	lockWait = 250 * time.Millisecond
	// shortLockWait is for the search for that row.
	shortLockWait = 10 * time.Millisecond
)

// Modify uses optimistic locking: an entry is written only if its first row is still the one that was read.
func (s *Store) Modify(ctx context.Context, ids []string, likelyNew bool, edit recordstore.Editor) error {
	var mu sync.Mutex
	var locked []string
	err := recordstore.ModifyInParts(ctx, ids, commitBatch, likelyNew, edit, func(ctx context.Context, part []string, edit recordstore.Editor) error {
		m := &modification{store: s, edit: edit}
		err := m.apply(ctx, part, likelyNew)
		mu.Lock()
		defer mu.Unlock()
		locked = append(locked, m.locked...)
		return err
	})
	if err == nil && len(locked) > 0 {
		return &recordstore.LockedError{IDs: locked}
	}
	return err
}

// modification is one part of a call of Modify.
type modification struct {
	store *Store
	edit  recordstore.Editor
	// conflicts are the ids to read again. locked are those that another transaction keeps.
	conflicts, locked []string
}

func (m *modification) apply(ctx context.Context, ids []string, likelyNew bool) (err error) {
	for ; len(ids) > 0; likelyNew = false {
		known := emptySnapshot(ids)
		if !likelyNew {
			known, err = m.store.readEntries(ctx, ids)
		}
		if err != nil {
			return err
		}
		m.conflicts = nil
		err = m.commit(ctx, m.edit(known.ids, known.entries), known.versions, lockWait)
		if err != nil {
			return err
		}
		ids = m.conflicts
	}
	return nil
}

// commit halves a batch that meets a locked row, so that only the job of that row has to wait.
func (m *modification) commit(ctx context.Context, changes []recordstore.Change, versions []version, wait time.Duration) error {
	if len(changes) == 0 {
		return nil
	}
	statements, conflicts := statementsFor(changes, versions)
	err := pgsql.Run(ctx, m.store.db, slices.Insert(statements, 0, pgsql.LimitLockWait(wait))...)
	if err == nil {
		m.conflicts = append(m.conflicts, conflicts()...)
		return nil
	}
	if !isLockFailure(err) {
		return err
	}
	if len(changes) == 1 {
		m.locked = append(m.locked, changes[0].ID)
		return nil
	}
	half := len(changes) / 2
	err = m.commit(ctx, changes[:half], versions, shortLockWait)
	if err != nil {
		return err
	}
	return m.commit(ctx, changes[half:], versions, shortLockWait)
}

func isLockFailure(err error) bool {
	return pgsql.Code(err) == pgsql.CodeLockTimeout || pgsql.Code(err) == pgsql.CodeDeadlock
}
