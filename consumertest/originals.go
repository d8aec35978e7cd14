package consumertest

import (
	"bytes"
	"context"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/feature/workflow"
)

// storedForm identifies a job after the publish middleware.
type storedForm struct{ id, payload string }

func storedFormOf(job *consumer.Job) storedForm {
	form := storedForm{payload: string(bytes.TrimSpace(job.Payload))}
	if !workflow.IsStepID(job.ID) { // A step gets its id after the middleware.
		form.id = job.ID
	}
	return form
}

// keepOriginals is the outermost middleware. Without it, [Payloads] would decode an encrypted payload as a zero value.
func (r *Recorder) keepOriginals(next consumer.PublishFunc) consumer.PublishFunc {
	return func(ctx context.Context, jobs []consumer.NewJob) error {
		payloads := make([][]byte, len(jobs))
		for i, job := range jobs {
			payloads[i] = bytes.Clone(job.Payload)
		}
		err := next(ctx, jobs)
		for i, job := range jobs {
			if !bytes.Equal(job.Payload, payloads[i]) {
				r.originals.Store(storedFormOf(job.Job), payloads[i])
			}
		}
		return err
	}
}

// original returns job with the payload that its publisher has passed.
func (r *Recorder) original(job consumer.Job) *consumer.Job {
	payload, changed := r.originals.Load(storedFormOf(&job))
	if changed {
		job.Payload = payload.([]byte)
	}
	return &job
}
