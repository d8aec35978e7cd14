package checkpoint

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

var (
	errRefused = fmt.Errorf("a later run has written it: %w", jobrun.ErrLost)
	errMissing = fmt.Errorf("the state store has lost it: %w", core.ErrUnavailable)
)

// entry is one run's checkpoint. It implements core.CheckpointEntry.
type entry struct {
	saver   *saver
	key     string
	created int64
	owner   string
	started time.Time
	lost    <-chan struct{}

	// The saver's lock guards the other fields.
	latest core.StoredCheckpoint
	// storedSaves is the count of the latest checkpoint that the store has confirmed.
	storedSaves int64
	// mayExist is set if the store may have a record to delete.
	mayExist bool
	isOwner  bool
	refused  bool
	// closed is set once the delivery has left the engine, and jobEnded if its job has ended too.
	closed, jobEnded bool
}

// Put implements core.CheckpointEntry.
func (e *entry) Put(c core.StoredCheckpoint) {
	w := e.saver
	w.mu.Lock()
	defer w.mu.Unlock()
	e.latest = c
	if !e.refused {
		w.queueLocked(e)
	}
}

// Flush implements core.CheckpointEntry.
func (e *entry) Flush(ctx context.Context) error {
	w := e.saver
	w.mu.Lock()
	wanted := e.latest.Saves
	isDone := e.refused || e.storedSaves >= wanted
	w.mu.Unlock()
	if !isDone {
		err := w.write(ctx, []*entry{e})
		if err != nil {
			return err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case e.refused:
		return errRefused
	case e.storedSaves < wanted:
		return errMissing
	}
	return nil
}

// Close implements core.CheckpointEntry.
func (e *entry) Close(end jobrun.CheckpointEnd) {
	w := e.saver
	w.mu.Lock()
	defer w.mu.Unlock()
	e.closed = true
	if end == jobrun.CheckpointNeeded {
		return
	}
	e.latest = core.StoredCheckpoint{}
	e.jobEnded = end == jobrun.CheckpointObsolete
	if e.jobEnded && e.mayExist {
		w.queueLocked(e)
	} else {
		delete(w.pending, e)
	}
}

// beginWriteLocked returns the write of the latest checkpoint. A run that has lost its job takes no record.
func (e *entry) beginWriteLocked() write {
	e.mayExist = true
	return write{
		record: record{StoredCheckpoint: e.latest, created: e.created},
		key:    e.key, owner: e.owner, age: time.Since(e.started), mayTake: !e.isOwner && !e.isLost(),
	}
}

// endWriteLocked applies the result of a write. After resultMissing, the run's next write creates the record
// again. If another run has ended the job instead, this one has learnt of its loss by then.
func (e *entry) endWriteLocked(w write, r result) {
	e.isOwner = r == resultStored
	switch {
	case r == resultStored:
		e.storedSaves = max(e.storedSaves, w.Saves)
	case r == resultRefused || e.isLost():
		e.refused = true
	}
}

// needsCallLocked reports whether the store lacks a change of the entry.
func (e *entry) needsCallLocked() bool {
	hasSaveToWrite := !e.refused && e.storedSaves < e.latest.Saves
	return e.jobEnded || hasSaveToWrite
}

func (e *entry) isLost() bool { return notify.IsClosed(e.lost) }
