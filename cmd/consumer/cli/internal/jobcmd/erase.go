package jobcmd

import (
	"fmt"
	"io"
	"math"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

func eraseCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "erase --where=FIELD=VALUE", Short: "Erase a customer's data everywhere", Args: app.NoArgs,
		Long: `Erase the jobs, dead letters, outbox rows, workflows and schedules whose payload or meta meets the conditions.
The command shows the counts and asks first. It then names the copies that stay, and the places that it cannot search.
If it fails or is interrupted, run it again.`,
		Example: "  consumer erase --where=payload.customerId=4711 --dry-run\n  consumer erase --where=payload.customerId=4711 --yes",
	}
	var filter app.ContentFilter
	var dryRun, yes bool
	filter.RegisterWhere(cmd, "")
	app.AddDryRunFlag(cmd, &dryRun)
	app.AddYesFlag(cmd, &yes)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		where, err := filter.Where()
		if err != nil {
			return err
		}
		if where == "" {
			return app.UsageErrorf("erase needs a condition, such as --where=payload.customerId=4711")
		}
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		if !dryRun && !yes {
			expected, incomplete := manage.Erase(cmd.Context(), service.ForManage(), where, true)
			err = p.Process.Confirm(cmd, false, "Erase "+app.AtLeast(incomplete != nil)+describeErasure(expected))
		}
		if err != nil {
			return err
		}
		report, err := manage.Erase(cmd.Context(), service.ForManage(), where, dryRun)
		printErr := app.Render(cmd, *output, report, func(w io.Writer, r host.ErasureReport) { printErasure(w, r, dryRun) })
		if err != nil {
			return app.BrokerError(fmt.Errorf("erase is incomplete: %w", err))
		}
		return printErr
	}
	return cmd
}

func describeErasure(r host.ErasureReport) string {
	return fmt.Sprintf("%s, %s, %s and %s", app.Counted(r.Jobs, "job", "jobs"), app.Counted(r.Workflows, "workflow", "workflows"),
		app.Counted(r.Schedules, "schedule", "schedules"), app.Counted(r.OutboxRows, "outbox row", "outbox rows"))
}

func printErasure(w io.Writer, r host.ErasureReport, dryRun bool) {
	verb := "erased"
	if dryRun {
		verb = "would erase"
	}
	fmt.Fprintln(w, verb, describeErasure(r))
	for _, note := range r.Kept {
		fmt.Fprintln(w, "stays:", app.OneLine(note, math.MaxInt))
	}
	for _, note := range r.Unsearched {
		fmt.Fprintln(w, "not searched:", app.OneLine(note, math.MaxInt))
	}
}
