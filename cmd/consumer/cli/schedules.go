package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	scheduling "github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes/schedule"
)

func (p *program) schedulesCommand() *cobra.Command {
	return group(&cobra.Command{
		Use:     "schedules",
		Short:   "List, create, change, pause and run periodic jobs",
		Example: "  consumer schedules ls\n  consumer schedules create report-42 --cron=@daily --process=reports --type=report.build\n  consumer schedules run nightly",
	}, p.schedulesListCommand(), p.schedulesShowCommand(), p.schedulesCreateCommand(), p.schedulesUpdateCommand(),
		p.schedulesPauseCommand("pause", "Pause a schedule on all hosts", true),
		p.schedulesPauseCommand("resume", "Resume a paused schedule with its next tick", false),
		p.schedulesRunCommand(), p.schedulesRemoveCommand())
}

// onSchedule makes cmd call do with its only argument, a schedule name.
func (p *program) onSchedule(cmd *cobra.Command, do func(ctx context.Context, service *host.Service, name string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return usageErrorf("schedules %s takes one schedule name; see %s schedules ls", cmd.Name(), p.opts.Name)
		}
		service, err := p.openService()
		if err != nil {
			return err
		}
		defer service.Close()
		err = do(cmd.Context(), service, args[0])
		switch {
		case errors.Is(err, schedule.ErrUnknown), errors.Is(err, schedule.ErrExists), errors.Is(err, schedule.ErrInConfig):
			return &exitError{ExitUsage, err}
		case errors.Is(err, errors.ErrUnsupported):
			return &exitError{ExitConfig, err}
		default:
			return brokerError(err)
		}
	}
	return cmd
}

// showingSchedule is onSchedule for a command that prints the schedule afterwards.
func (p *program) showingSchedule(cmd *cobra.Command, do func(ctx context.Context, service *host.Service, name string) (schedule.Status, error)) *cobra.Command {
	output := addOutputFlag(cmd)
	return p.onSchedule(cmd, func(ctx context.Context, service *host.Service, name string) error {
		status, err := do(ctx, service, name)
		if err != nil {
			return err
		}
		return render(cmd, *output, status, printSchedule)
	})
}

func (p *program) schedulesShowCommand() *cobra.Command {
	return p.showingSchedule(&cobra.Command{
		Use: "show NAME", Short: "Show a schedule with its payload", Example: "  consumer schedules show nightly",
	}, scheduling.Get)
}

func (p *program) schedulesPauseCommand(use, short string, paused bool) *cobra.Command {
	return p.showingSchedule(&cobra.Command{Use: use + " NAME", Short: short, Example: "  consumer schedules " + use + " nightly"},
		func(ctx context.Context, service *host.Service, name string) (schedule.Status, error) {
			return scheduling.SetPaused(ctx, service, name, paused)
		})
}

func (p *program) schedulesRunCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "run NAME", Short: "Publish a schedule's job now and print its id", Example: "  consumer schedules run nightly"}
	output := addOutputFlag(cmd)
	return p.onSchedule(cmd, func(ctx context.Context, service *host.Service, name string) error {
		job, err := p.acceptDuplicate(scheduling.Run(ctx, service, name))
		if err != nil {
			return err
		}
		return render(cmd, *output, job, func(w io.Writer, job publishedJob) { fmt.Fprintln(w, job.ID) })
	})
}
