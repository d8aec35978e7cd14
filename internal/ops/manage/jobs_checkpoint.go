package manage

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// mayLackCheckpoint reports whether the latest run of a job is still running or was lost. A tracking record gets a
// checkpoint only at the end of a run, so the state store may then have a newer one.
func mayLackCheckpoint(job tracking.Job) bool {
	if len(job.Attempts) == 0 || job.State == tracking.StateComplete {
		return false
	}
	outcome := job.Attempts[len(job.Attempts)-1].Outcome
	return outcome == "" || outcome == jobrecord.OutcomeLost
}

// envelopeWithMeta returns an envelope that has only the meta of a record.
func envelopeWithMeta(job tracking.Job) (*core.Job, error) {
	return core.Decode(fmt.Appendf(nil, `{"jobType":"-","meta":%s}`, job.Meta))
}

// envelopeOf rebuilds enough of a job's envelope to compute the key of its checkpoint in the state store.
func envelopeOf(job tracking.Job) (*core.Job, error) {
	envelope, err := envelopeWithMeta(job)
	if err != nil {
		return nil, err
	}
	envelope.ID = job.ID
	envelope.Type = job.Type
	envelope.Payload = job.Payload
	return envelope, nil
}

// withStoredCheckpoint returns job with the checkpoint from the state store, if the job is unfinished and its record may
// lack that checkpoint. Otherwise, and after an error, it returns job unchanged.
func withStoredCheckpoint(ctx context.Context, store checkpoints, job tracking.Job) tracking.Job {
	if job.State.Finished() || job.Payload == nil || !mayLackCheckpoint(job) {
		return job
	}
	envelope, err := envelopeOf(job)
	if err != nil {
		return job
	}
	value, found := store.Stored(ctx, job.Process, envelope)
	if found {
		job.Checkpoint = value
	}
	return job
}

// replacedEnvelope approximates the envelope that current had, when the job is about to be published again as next.
// Features find their state for the job by it, such as a checkpoint in the state store from which next can continue.
//
// The result is a copy of next. If there may be such a checkpoint, the copy gets the meta from the tracking record,
// because the checkpoint's key depends on the old meta.
func (j *Jobs) replacedEnvelope(ctx context.Context, current tracking.Job, next *core.Job) (*core.Job, error) {
	old := *next
	if !mayLackCheckpoint(current) {
		return &old, nil
	}
	recorded, err := j.Tracker.In(current.Process).Queries.Get(ctx, current.ID)
	if err != nil {
		return nil, err
	}
	envelope, err := envelopeWithMeta(recorded)
	if err != nil {
		return nil, err
	}
	old.Meta = envelope.Meta
	return &old, nil
}
