package ops

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/checkpoint"
	"github.com/goconsumer/consumer/tracking"
)

// withStoredCheckpoint shows how far a job has come whose latest run is going on or was lost. Its record
// learns of a checkpoint only at the end of a run.
func (j *Jobs) withStoredCheckpoint(ctx context.Context, job tracking.Job) tracking.Job {
	if job.State.Finished() || job.Payload == nil || len(job.Attempts) == 0 {
		return job
	}
	outcome := job.Attempts[len(job.Attempts)-1].Outcome
	if outcome != "" && outcome != tracking.OutcomeLost {
		return job
	}
	envelope, err := core.Decode(fmt.Appendf(nil, `{"jobType":"-","meta":%s}`, job.Meta))
	if err != nil {
		return job
	}
	envelope.ID = job.ID
	envelope.Type = job.Type
	envelope.Payload = job.Payload
	value, found := checkpoint.Stored(ctx, j.service, job.Process, envelope)
	if found {
		job.Checkpoint = value
	}
	return job
}
