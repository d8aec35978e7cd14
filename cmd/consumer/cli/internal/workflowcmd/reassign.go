package workflowcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/wiring"
)

// reassignment is the report of reassign.
type reassignment struct {
	From      string `json:"from"`
	To        string `json:"to"`
	Workflows int    `json:"workflows"`
	Schedules int    `json:"schedules"`
}

func reassignCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reassign --from=NAME --to=NAME",
		Short: "Give the workflows and run-time schedules of a process to another",
		Long: `Give the unfinished workflow steps and the run-time schedules of one process to another,
after a rename or a move. The config need not have the old process.

Queued steps are published again. A step still runs once, and the command is safe to repeat.`,
		Example: "  consumer reassign --from=orders --to=orders-v2",
		Args:    app.NoArgs,
	}
	var report reassignment
	cmd.Flags().StringVar(&report.From, "from", "", "the old name of the process")
	cmd.Flags().StringVar(&report.To, "to", "", "the process that takes over")
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case report.From == "" || report.To == "":
			return app.UsageErrorf("reassign needs both --from=PROCESS and --to=PROCESS")
		case report.From == report.To:
			return app.UsageErrorf("--from and --to name the same process")
		}
		return withServiceAndWorkflows(p, func(service *wiring.Service, workflows *workflow.Workflows) (err error) {
			report.Workflows, err = workflows.Reassign(cmd.Context(), report.From, report.To)
			if err == nil {
				report.Schedules, err = service.Schedules.Reassign(cmd.Context(), report.From, report.To)
			}
			p.Audit.Change().Count(report.Workflows + report.Schedules)
			if err != nil && report.Workflows+report.Schedules == 0 {
				return err
			}
			return errors.Join(err, app.Render(cmd, *output, report, printReassignment))
		})
	}
	return cmd
}

func printReassignment(w io.Writer, r reassignment) {
	fmt.Fprintf(w, "reassigned %s and %s from %s to %s\n",
		app.Counted(r.Workflows, "workflow", "workflows"), app.Counted(r.Schedules, "schedule", "schedules"), app.QuoteUnsafe(r.From), app.QuoteUnsafe(r.To))
}
