package workflowcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/wiring"
)

func schedulesRemoveCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rm {NAME | --where=FIELD=VALUE}", Aliases: []string{"delete"}, Short: "Delete run-time schedules",
		Long:    "Delete run-time schedules. The jobs that they have published stay.\n\nWith --where, the command shows the count and asks first.",
		Example: "  consumer schedules rm report-42\n  consumer schedules rm --where=payload.customerId=42 --yes",
	}
	var filter app.ContentFilter
	var yes bool
	filter.RegisterWhere(cmd, "")
	app.AddYesFlag(cmd, &yes)
	output := app.AddOutputFlag(cmd)
	removeNamed := onSchedule(p, cmd, func(ctx context.Context, service *wiring.Service, name string) error {
		err := service.Schedules.Delete(ctx, name)
		if err != nil {
			return err
		}
		return app.Render(cmd, *output, removal{Removed: 1}, func(io.Writer, removal) {})
	}).RunE
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		where, err := filter.Where()
		switch {
		case err != nil:
			return err
		case where == "":
			return removeNamed(cmd, names)
		case len(names) > 0:
			return app.UsageErrorf("a schedule name cannot be combined with --where")
		}
		removed, err := removeSchedules(p, cmd, where, yes)
		p.Audit.Change().Count(removed)
		if err != nil && removed == 0 {
			return err
		}
		return errors.Join(err, app.Render(cmd, *output, removal{Removed: removed}, func(w io.Writer, r removal) {
			fmt.Fprintln(w, "deleted", app.Counted(r.Removed, "schedule", "schedules"))
		}))
	}
	return cmd
}

// removeSchedules goes on after a schedule of the config, and returns an error for it.
func removeSchedules(p *app.Program, cmd *cobra.Command, where string, yes bool) (removed int, _ error) {
	service, err := p.OpenService()
	if err != nil {
		return 0, err
	}
	matching := 0
	_, err = eachSchedule(cmd.Context(), service.Schedules, schedule.Query{Where: where}, 0, func(schedule.Status) error {
		matching++
		return nil
	})
	if err != nil || matching == 0 {
		return 0, app.BrokerError(err)
	}
	err = p.Process.Confirm(cmd, yes, "Delete "+app.Counted(matching, "schedule", "schedules"))
	if err != nil {
		return 0, err
	}
	report, err := manage.EraseWith(cmd.Context(), service.ForManage(), where, false, func(e *host.Erasure) error {
		return service.Schedules.Erase(cmd.Context(), e)
	})
	return report.Schedules, app.BrokerError(err)
}
