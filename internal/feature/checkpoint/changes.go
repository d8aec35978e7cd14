package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// answerChange takes checkpoints along. After a crash, and after a yield in place, only the store has a job's latest
// one, under a key that names the process, the publish and the payload.
func (s *sharedStore) answerChange(kind host.ChangeKind) host.Answer {
	switch kind {
	case host.Retry, host.Reschedule:
		return host.Answer{Prepare: s.passToReplacements}
	case host.Move:
		return host.Answer{Prepare: s.passToTarget}
	case host.Erase:
		return host.Answer{Prepare: s.erase}
	case host.Edit: // The job has failed, so its envelope has the checkpoint, and nothing would find the stored copy again.
		return host.Answer{Commit: s.erase}
	case host.Cancel, host.Empty:
		return host.Answer{} // The job can still be retried from its checkpoint, which otherwise expires.
	case host.Replay:
		return host.Answer{} // A dead letter has its checkpoint in its envelope.
	}
	return host.Answer{}
}

func (s *sharedStore) passToReplacements(ctx context.Context, c *host.Change) error {
	if c.DropsCheckpoint {
		return nil
	}
	interrupted := slices.DeleteFunc(slices.Clone(c.Jobs), func(job *host.ChangedJob) bool { return !job.HasLostRun })
	_, err := s.restore(ctx, c.Process, interrupted)
	return err
}

// passToTarget also stores the checkpoints for the target. The records lack them until the next run, so a further
// change needs to find them there.
func (s *sharedStore) passToTarget(ctx context.Context, c *host.Change) error {
	if c.Place != host.InQueue {
		return nil
	}
	restored, err := s.restore(ctx, c.Process, c.Jobs)
	if len(restored) == 0 || c.Target == c.Process {
		return err
	}
	st, err := s.open()
	if err != nil {
		return err
	}
	writes := make([]write, len(restored))
	for i, job := range restored {
		kept := record{StoredCheckpoint: core.StoredCheckpoint{Checkpoint: job.Checkpoint()}, created: createdOf(job)}
		writes[i] = write{record: kept, key: keyOf(c.Target, job), owner: state.NewOwner(), mayTake: true}
	}
	for part := range slices.Chunk(writes, maxCallBytes/bounds.MaxCheckpointSize) {
		_, err = st.write(ctx, part)
		if err != nil {
			return fmt.Errorf("store the checkpoints for %s: %w", c.Target, err)
		}
	}
	return nil
}

// restore gives each new envelope the checkpoint that the store has for the old one, if that is later than its own.
// It returns the envelopes that it has changed.
func (s *sharedStore) restore(ctx context.Context, process string, jobs []*host.ChangedJob) (restored []*core.Job, _ error) {
	if s.StateConfig().State == nil || len(jobs) == 0 {
		return nil, nil
	}
	keys := slicex.Map(jobs, func(job *host.ChangedJob) string { return keyOf(process, job.Old) })
	records, err := s.read(ctx, keys)
	if errors.Is(err, host.ErrEmbedded) { // A store in the memory of a host does not survive its crash.
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the checkpoints of %s: %w", process, err)
	}
	for i, r := range records {
		job := jobs[i]
		saves := job.Old.Checkpoint().Saves
		if r.Saves > saves && belongsTo(r, job.Old, job.HasLostRun || saves > 0) {
			*job.New = *job.New.WithCheckpoint(r.Checkpoint)
			restored = append(restored, job.New)
		}
	}
	return restored, nil
}

// erase also covers the jobs that have ended, since a worker may crash between the acknowledgement and its deletion.
// It cannot delete first: a crash would then redeliver the job without its checkpoint, to repeat all its work.
func (s *sharedStore) erase(ctx context.Context, c *host.Change) error {
	var keys []string
	for _, job := range c.Jobs {
		if c.Place != host.InRecords || job.HasLostRun {
			keys = append(keys, keyOf(c.Process, job.Old))
		}
	}
	if len(keys) == 0 || s.StateConfig().State == nil {
		return nil
	}
	st, err := s.open()
	if errors.Is(err, host.ErrEmbedded) { // Only the host that runs a job has its checkpoint then.
		return nil
	}
	if err != nil {
		return err
	}
	return st.remove(ctx, keys)
}
