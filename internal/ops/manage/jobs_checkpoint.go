package manage

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/checkpoint"
	"github.com/goconsumer/consumer/tracking"
)

// mayLackCheckpoint reports whether the latest run of a job is going on or was lost. A record learns of a checkpoint
// only at the end of a run.
func mayLackCheckpoint(job tracking.Job) bool {
	if len(job.Attempts) == 0 || job.State == tracking.StateComplete {
		return false
	}
	outcome := job.Attempts[len(job.Attempts)-1].Outcome
	return outcome == "" || outcome == tracking.OutcomeLost
}

// envelopeWithMeta returns an envelope that has only the meta of a record.
func envelopeWithMeta(job tracking.Job) (*core.Job, error) {
	return core.Decode(fmt.Appendf(nil, `{"jobType":"-","meta":%s}`, job.Meta))
}

// envelopeOf returns the parts of a job by which the state store knows its checkpoint.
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

// withStoredCheckpoint shows how far an unfinished job has come.
func (j *Jobs) withStoredCheckpoint(ctx context.Context, job tracking.Job) tracking.Job {
	if job.State.Finished() || job.Payload == nil || !mayLackCheckpoint(job) {
		return job
	}
	envelope, err := envelopeOf(job)
	if err != nil {
		return job
	}
	value, found := checkpoint.Stored(ctx, j.service, job.Process, envelope)
	if found {
		job.Checkpoint = value
	}
	return job
}

// replacedEnvelope returns the job that next replaces. After a lost run it has the meta of the old publish, by which
// the state store knows the checkpoint.
func (j *Jobs) replacedEnvelope(ctx context.Context, current tracking.Job, next *core.Job) (*core.Job, error) {
	old := *next
	if !mayLackCheckpoint(current) {
		return &old, nil
	}
	recorded, err := j.Tracker.In(current.Process).Get(ctx, current.ID)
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
