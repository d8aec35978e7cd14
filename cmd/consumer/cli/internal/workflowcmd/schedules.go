package workflowcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/jobcmd"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/wiring"
)

func schedulesCommand(p *app.Program) *cobra.Command {
	return app.Group(&cobra.Command{
		Use:     "schedules",
		Short:   "List, create, change, pause and run periodic jobs",
		Example: "  consumer schedules ls\n  consumer schedules create report-42 --cron=@daily --process=reports --type=report.build\n  consumer schedules run nightly",
	}, schedulesListCommand(p), schedulesShowCommand(p), schedulesCreateCommand(p), schedulesUpdateCommand(p),
		schedulesPauseCommand(p, "pause", "Pause a schedule on all hosts", true),
		schedulesPauseCommand(p, "resume", "Resume a paused schedule with its next tick", false),
		schedulesRunCommand(p), schedulesRemoveCommand(p))
}

// onSchedule makes cmd call do with its only argument, a schedule name.
func onSchedule(p *app.Program, cmd *cobra.Command, do func(ctx context.Context, service *wiring.Service, name string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return app.UsageErrorf("schedules %s takes one schedule name; see %s schedules ls", cmd.Name(), p.Opts.Name)
		}
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		err = do(cmd.Context(), service, args[0])
		if errors.Is(err, schedule.ErrUnknown) || errors.Is(err, schedule.ErrExists) || errors.Is(err, schedule.ErrInConfig) {
			return &app.ExitError{Code: app.ExitUsage, Err: err}
		}
		return app.StoreError(err)
	}
	return cmd
}

// showingSchedule is onSchedule for a command that prints the schedule afterwards.
func showingSchedule(p *app.Program, cmd *cobra.Command, do func(ctx context.Context, service *wiring.Service, name string) (schedule.Status, error)) *cobra.Command {
	output := app.AddOutputFlag(cmd)
	return onSchedule(p, cmd, func(ctx context.Context, service *wiring.Service, name string) error {
		status, err := do(ctx, service, name)
		if err != nil {
			return err
		}
		return app.Render(cmd, *output, status, printSchedule)
	})
}

func schedulesShowCommand(p *app.Program) *cobra.Command {
	return showingSchedule(p, &cobra.Command{
		Use: "show NAME", Short: "Show a schedule with its payload", Example: "  consumer schedules show nightly",
	}, func(ctx context.Context, service *wiring.Service, name string) (schedule.Status, error) {
		return service.Schedules.Get(ctx, name)
	})
}

func schedulesPauseCommand(p *app.Program, use, short string, paused bool) *cobra.Command {
	return showingSchedule(p, &cobra.Command{Use: use + " NAME", Short: short, Example: "  consumer schedules " + use + " nightly"},
		func(ctx context.Context, service *wiring.Service, name string) (schedule.Status, error) {
			return service.Schedules.SetPaused(ctx, name, paused)
		})
}

func schedulesRunCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{Use: "run NAME", Short: "Publish a schedule's job now and print its id", Example: "  consumer schedules run nightly"}
	output := app.AddOutputFlag(cmd)
	return onSchedule(p, cmd, func(ctx context.Context, service *wiring.Service, name string) error {
		id, err := service.Schedules.Run(ctx, name)
		job, err := jobcmd.AcceptDuplicate(p, id, err)
		if err != nil {
			return err
		}
		return app.Render(cmd, *output, job, func(w io.Writer, job jobcmd.PublishedJob) { fmt.Fprintln(w, job.ID) })
	})
}
