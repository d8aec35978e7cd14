package redis

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/redis/internal/library"
)

// RecordedJobs returns the publishes that the records of some ids describe; see Options.Records.
func (d *Driver) RecordedJobs(ctx context.Context, b core.Binding, ids []string) ([]*core.Job, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return library.Jobs(ctx, q, ids)
}

// CancelRecords lets the application add the ids of cancelled jobs again.
func (d *Driver) CancelRecords(ctx context.Context, b core.Binding, jobs []*core.Job) error {
	q, _, err := d.resolve(b)
	if err != nil {
		return err
	}
	return library.Cancel(ctx, q, jobs)
}

// DeleteRecords deletes the records and logs of jobs.
func (d *Driver) DeleteRecords(ctx context.Context, b core.Binding, jobs []*core.Job) error {
	q, _, err := d.resolve(b)
	if err != nil {
		return err
	}
	return library.Forget(ctx, q, jobs, func(job *core.Job) []byte { return job.Append(nil) })
}
