package schedule

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes/schedule"
)

// EraseJobError replaces the error of a schedule's latest dead job, if it is that of a job which is being
// removed. The schedule still counts as failing.
func EraseJobError(ctx context.Context, s *host.Service, name, errText string) error {
	c, err := openCatalog(s)
	if noCatalog(err) {
		return nil
	}
	if err != nil {
		return err
	}
	status, err := withFailures(ctx, s, schedule.Status{Name: name})
	if err != nil || status.LastJobError != errtext.Cut(mask.URL(errText), maxFailureBytes) {
		return err
	}
	return c.failures.noteFailures(ctx, deadJobs, []failure{{name: name, cause: "the job has been removed"}})
}
