package jobcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

func jobsCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{Use: "jobs", Short: "Inspect, retry, cancel and remove tracked jobs", Example: "  consumer jobs ls --state=dead"}
	return app.Group(cmd,
		jobsListCommand(p),
		jobsShowCommand(p),
		jobsLogsCommand(p),
		jobsChangeCommand(p, jobsChange{"retry", "Run finished jobs again, or delayed jobs now", "Retry", "queued", manage.ActionRetry, nil}),
		jobsChangeCommand(p, jobsChange{"cancel", "Cancel waiting, delayed or running jobs", "Cancel", "cancelled", manage.ActionCancel, (*manage.Jobs).Cancel}),
		jobsChangeCommand(p, jobsChange{"rm", "Cancel jobs and erase their records, logs, dead letters and messages", "Remove", "removed", manage.ActionRemove, removeJob(p)}),
		jobsRescheduleCommand(p),
		jobsEditCommand(p),
	)
}

// withJobs runs fn with the job operations of the config.
func withJobs(ctx context.Context, p *app.Program, fn func(*wiring.Service, *manage.Jobs) error) error {
	service, err := p.OpenService()
	if err != nil {
		return err
	}
	jobs, err := manage.JobsOf(service.ForManage())
	if err == nil {
		err = jobs.CheckVersion(ctx)
	}
	if err != nil {
		return &app.ExitError{Code: app.ExitConfig, Err: err}
	}
	err = fn(service, jobs)
	if errors.Is(err, tracking.ErrInvalid) {
		return &app.ExitError{Code: app.ExitUsage, Err: err}
	}
	return app.BrokerError(err)
}

func someJobIDs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return app.UsageErrorf("%s needs a job id: see consumer jobs ls", app.CommandName(cmd))
	}
	return nil
}

func oneJobID(cmd *cobra.Command, args []string) error {
	if len(args) > 1 {
		return app.UsageErrorf("%s takes one job id", app.CommandName(cmd))
	}
	return someJobIDs(cmd, args)
}

func addJobProcessFlag(cmd *cobra.Command) *string {
	var name string
	app.AddProcessFlag(cmd, &name, "needed if several have a job with the id")
	return &name
}
