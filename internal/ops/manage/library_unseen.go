package manage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// A library pushes its jobs straight to Redis, so they have no record until a host receives them. A cancellation
// or removal therefore looks into the queue first.

// libraryQueue is the driver of such a queue. On PostgreSQL, the review of inserted jobs does this work.
type libraryQueue interface {
	recordKeeper
	brokerops.Eraser
}

// recordUnseen records the waiting jobs with the ids, or all of them without ids. "" means all processes.
func (j *Jobs) recordUnseen(ctx context.Context, name string, ids ...string) error {
	for _, process := range j.deps.Config().Processes {
		isInScope := name == "" || name == process.Name
		if process.Library == "" || !isInScope {
			continue
		}
		unseen := map[string]bool{}
		for _, id := range ids {
			if j.isUnseen(ctx, name, id) {
				unseen[id] = true
			}
		}
		if len(ids) > 0 && len(unseen) == 0 {
			return nil
		}
		err := j.recordWaiting(ctx, process, func(id string) bool {
			return unseen[id] || (len(ids) == 0 && j.isUnseen(ctx, process.Name, id))
		})
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return fmt.Errorf("read the queue of %s: %w", process.Name, err)
		}
	}
	return nil
}

// isUnseen is also true for a finished job, because the application may have added its id again.
func (j *Jobs) isUnseen(ctx context.Context, process, id string) bool {
	job, err := j.Tracker.In(process).Queries.Get(ctx, id)
	return errors.Is(err, tracking.ErrNotFound) || job.State.Finished()
}

// recordWaiting reads the queue through an erasure that matches nothing, which keeps little in memory.
func (j *Jobs) recordWaiting(ctx context.Context, process *config.Process, selects func(id string) bool) error {
	_, queue, err := host.DriverAs[libraryQueue](j.deps.Connections, process.Name, "records")
	if err != nil {
		return err
	}
	parser := process.Parser()
	record := func(stored transport.StoredJob) bool {
		job, err := parser.Parse(ctx, stored.Delivery())
		if err == nil && selects(job.ID) {
			j.Recorder.Published(ctx, process.Name, core.Outgoing{Job: job, Delay: max(time.Until(stored.Due), 0)})
		}
		return false
	}
	prepare := func([]transport.StoredJob) error { return nil }
	_, err = queue.Erase(ctx, j.deps.Binding(process), brokerops.Erasure{Matches: record, Prepare: prepare})
	return errors.Join(err, j.Recorder.Flush(ctx))
}
