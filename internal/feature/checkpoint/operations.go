package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// After a crash, and after a yield in place, only the store has a job's latest checkpoint. Its key names the process
// and the publish, so an operator's action that changes either must take the checkpoint along.

// Waiting is a job that no worker holds.
type Waiting struct {
	Job *core.Job
	// HasRun means that the job is known to have been delivered before.
	HasRun bool
}

// Restore gives each job the checkpoint that the store has for it in a process, if that is later than its own.
// It returns the jobs that it has changed.
func Restore(ctx context.Context, s *host.Service, process string, jobs []Waiting) (restored []*core.Job, _ error) {
	shared, attached := host.Lookup[*sharedStore](s)
	if !attached || s.StateConfig().State == nil || len(jobs) == 0 {
		return nil, nil
	}
	keys := make([]string, len(jobs))
	for i, w := range jobs {
		keys[i] = keyOf(process, w.Job)
	}
	records, err := read(ctx, shared.open, keys)
	if errors.Is(err, host.ErrEmbedded) { // A store in the memory of a host does not survive its crash.
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the checkpoints of %s: %w", process, err)
	}
	for i, r := range records {
		job := jobs[i].Job
		saves := job.Checkpoint().Saves
		if r.Saves > saves && belongsTo(r, job, jobs[i].HasRun || saves > 0) {
			*job = *job.WithCheckpoint(r.Checkpoint)
			restored = append(restored, job)
		}
	}
	return restored, nil
}

// Keep stores the checkpoints of restored jobs for the process to which they move. Their records lack them until
// their next run, so a further action needs to find them there.
func Keep(ctx context.Context, s *host.Service, process string, jobs []*core.Job) error {
	shared, attached := host.Lookup[*sharedStore](s)
	if !attached || len(jobs) == 0 {
		return nil
	}
	st, err := shared.open()
	if err != nil {
		return err
	}
	writes := make([]write, len(jobs))
	for i, job := range jobs {
		kept := record{StoredCheckpoint: core.StoredCheckpoint{Checkpoint: job.Checkpoint()}, created: createdOf(job)}
		writes[i] = write{record: kept, key: keyOf(process, job), owner: state.NewOwner(), mayTake: true}
	}
	for part := range slices.Chunk(writes, maxCallBytes/core.MaxCheckpointSize) {
		_, err = st.write(ctx, part)
		if err != nil {
			return fmt.Errorf("store the checkpoints for %s: %w", process, err)
		}
	}
	return nil
}

// Erase deletes the stored checkpoints of jobs that will not run again.
func Erase(ctx context.Context, s *host.Service, process string, jobs []*core.Job) error {
	shared, attached := host.Lookup[*sharedStore](s)
	if !attached || s.StateConfig().State == nil {
		return nil
	}
	st, err := shared.open()
	if errors.Is(err, host.ErrEmbedded) { // Only the host that runs a job has its checkpoint then.
		return nil
	}
	if err != nil {
		return err
	}
	keys := make([]string, len(jobs))
	for i, job := range jobs {
		keys[i] = keyOf(process, job)
	}
	return st.remove(ctx, keys)
}
