package tracking

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

// moveWait is how long a move waits through an outage to update the records of a batch.
const moveWait = 10 * time.Second

type changes struct {
	tracker *track.Tracker
}

func (c changes) answer(kind host.ChangeKind) host.Answer {
	switch kind {
	case host.Cancel, host.Retry, host.Reschedule:
		return host.Answer{} // The change runs inside a call of the tracker, which marks the record first and completes it last.
	case host.Replay:
		return host.Answer{Commit: c.recordReplays}
	case host.Edit:
		return host.Answer{Commit: c.recordEdits}
	case host.Move:
		return host.Answer{Check: c.findStale, Prepare: c.keepCancelled, Commit: c.followMove}
	case host.Empty:
		return host.Answer{Check: c.findStale, Prepare: c.discard}
	case host.Erase:
		return host.Answer{Check: c.findStale, Prepare: c.erase}
	}
	return host.Answer{}
}

func (c changes) findStale(ctx context.Context, change *host.Change) error {
	if change.Place != host.InQueue {
		return nil
	}
	areCancelled, err := c.tracker.Queries.AreCancelled(ctx, change.Process, change.Olds())
	for i, job := range change.Jobs {
		job.IsStale = job.IsStale || areCancelled[i]
	}
	return err
}

func (c changes) discard(ctx context.Context, change *host.Change) error {
	return c.tracker.Actions.Emptied(ctx, change.Process, change.Olds())
}

func (c changes) erase(ctx context.Context, change *host.Change) error {
	switch {
	case change.KeepsRecords:
		return nil
	case change.Place == host.InDeadLetters:
		return c.tracker.In(change.Process).Actions.Purged(ctx, change.Olds())
	}
	return c.discard(ctx, change)
}

// recordReplays returns no error of the store, because the workers record the jobs when they are delivered.
func (c changes) recordReplays(ctx context.Context, change *host.Change) error {
	for _, job := range change.Jobs {
		c.tracker.Recorder.Published(ctx, change.Target, core.Outgoing{Job: job.New})
	}
	if c.tracker.Healthy() {
		_ = c.tracker.Recorder.Flush(ctx) // It is logged, and repeated in the background.
	}
	return nil
}

func (c changes) recordEdits(ctx context.Context, change *host.Change) (err error) {
	if change.Place == host.InDeadLetters {
		return c.recordReplays(ctx, change)
	}
	for _, job := range change.Jobs {
		err = errors.Join(err, c.tracker.Actions.Edited(ctx, change.Process, job.Old, job.New))
	}
	return err
}

// keepCancelled comes before the publish, because a worker of the target may get a message before followMove.
func (c changes) keepCancelled(ctx context.Context, change *host.Change) error {
	var ids []string
	for _, job := range change.Jobs {
		if job.IsStale {
			ids = append(ids, job.Old.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return c.tracker.Actions.CancelInAnyQueue(ctx, change.Process, ids)
}

// followMove makes a later retry send the jobs to the target.
func (c changes) followMove(ctx context.Context, change *host.Change) error {
	ids := slicex.Map(change.Jobs, func(job *host.ChangedJob) string { return job.Old.ID })
	ctx, cancel := context.WithTimeout(ctx, moveWait)
	defer cancel()
	err := storehealth.Retry(ctx, func() error { return c.tracker.Actions.Moved(ctx, change.Process, change.Target, ids) }, nil)
	if err != nil {
		return fmt.Errorf("the records of the last %d moved jobs still name %s: %w", len(ids), change.Process, err)
	}
	return nil
}
