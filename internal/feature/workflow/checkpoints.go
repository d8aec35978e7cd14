package workflow

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/tracking"
)

// checkpoints has the values from which failed steps continue, by their job ids. A workflow stores only the first
// envelope of a step, so the retry adds them as it publishes.
type checkpoints map[string]json.RawMessage

func (r *Reader) readCheckpoints(ctx context.Context, failed failedSteps) (_ checkpoints, err error) {
	found := checkpoints{}
	unrecorded, processes := map[string]bool{}, map[string]bool{}
	for _, step := range failed {
		var record tracking.Job
		if r.Tracker != nil {
			record, err = r.Tracker.Queries.Get(ctx, step.JobID)
		}
		if err != nil && !errors.Is(err, tracking.ErrNotFound) {
			return nil, err
		}
		found[step.JobID] = record.Checkpoint
		if record.Payload == nil {
			unrecorded[step.JobID] = true
			processes[step.Process] = true
		}
	}
	for process := range processes {
		for _, letters := range r.Queues.AllDeadStores(ctx, process) {
			// The letters come oldest first, so that of the latest failure wins.
			err := deadops.Select(ctx, letters, deadletter.Filter{}, func(e *deadletter.Entry) error {
				if unrecorded[e.ID] && e.Record.Job != nil {
					found[e.ID] = bytes.Clone(e.Record.Job.Checkpoint().Value)
				}
				return nil
			})
			if err != nil {
				return nil, fmt.Errorf("read the checkpoints in the dead letters of %s: %w", process, err)
			}
		}
	}
	return found, nil
}

func (all checkpoints) addTo(effects *model.Effects) {
	for _, steps := range effects.Released {
		for i, step := range steps {
			value := all[step.JobID()]
			if value == nil {
				continue
			}
			delay, envelope, _ := strings.Cut(step.Job, " ")
			job, err := core.Decode([]byte(envelope))
			if err == nil { // Otherwise the publish fails the step.
				steps[i].Job = delay + " " + string(job.WithCheckpoint(core.Checkpoint{Value: value, Saves: 1}).Append(nil))
			}
		}
	}
}
