package sim

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// Change tells the features that some jobs have changed, and leaves the broker as it is. Each job replaces itself.
func Change(ctx context.Context, features *host.Features, change host.Change, delay time.Duration, jobs ...*core.Job) error {
	changed := make([]*host.ChangedJob, len(jobs))
	for i, job := range jobs {
		changed[i] = &host.ChangedJob{Old: job, New: job, Delay: delay}
	}
	err := features.Change(ctx, change, func(path *host.Path) error { return path.Begin(ctx, changed) })
	for _, job := range changed {
		err = errors.Join(err, job.Err)
	}
	return err
}
