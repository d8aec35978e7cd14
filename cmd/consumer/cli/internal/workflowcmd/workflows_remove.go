package workflowcmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/jobcmd"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
)

// removal is the report of workflows rm and schedules rm.
type removal struct {
	Removed int      `json:"removed"`
	DryRun  bool     `json:"dry_run,omitempty"`
	Kept    []string `json:"kept,omitempty"`
}

type workflowRemovalFlags struct {
	state       string
	olderThan   time.Duration
	dryRun, yes bool
	filter      app.ContentFilter
}

func workflowsRemoveCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rm {ID... | --state=STATE | --where=FIELD=VALUE}", Aliases: []string{"remove"}, Short: "Delete workflows, with their results and the jobs of their steps",
		Long: "Delete workflows, with their results and the jobs of their steps.\n\nListed ids are deleted at once. With a filter, the command shows the count and asks first.\n" +
			"Only --where also selects running workflows. It cancels them without their cleanup steps.",
		Example: "  consumer workflows rm video-7\n  consumer workflows rm --state=succeeded --older-than=1h --yes",
	}
	var flags workflowRemovalFlags
	app.AddStateFlag(cmd, &flags.state, endedWorkflowStates())
	app.DurationVar(cmd.Flags(), &flags.olderThan, "older-than", 0, "with --state: only those that ended at least this long ago")
	flags.filter.RegisterWhere(cmd, "in the job of one step")
	app.AddDryRunFlag(cmd, &flags.dryRun)
	app.AddYesFlag(cmd, &flags.yes)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if err := flags.check(ids); err != nil {
			return err
		}
		return withServiceAndWorkflows(p, func(service *wiring.Service, workflows *workflow.Workflows) (err error) {
			where, _ := flags.filter.Where() // The flags have been checked.
			matching := 0
			erased, err := manage.EraseWith(cmd.Context(), service.ForManage(), where, false, func(e *host.Erasure) (err error) {
				var refusals []error
				switch {
				case len(ids) > 0:
					refusals, err = workflows.Erase(cmd.Context(), e, ids)
				case where != "":
					matching, err = removeMatchingWorkflows(p, cmd, workflows, e, flags)
				default:
					matching, err = removeEndedWorkflows(p, cmd, workflows, e, flags)
				}
				return errors.Join(append(refusals, err)...)
			})
			report := removal{Removed: erased.Workflows, DryRun: flags.dryRun, Kept: erased.Kept}
			if flags.dryRun {
				report.Removed = matching
			}
			defer jobcmd.ExplainKept(p, report.Kept)
			p.Audit.Change().Count(report.Removed)
			if err != nil && report.Removed == 0 {
				return err
			}
			return errors.Join(err, app.Render(cmd, *output, report, printWorkflowRemoval))
		})
	}
	return cmd
}

func (f workflowRemovalFlags) check(ids []string) error {
	where, err := f.filter.Where()
	switch {
	case err != nil:
		return err
	case where != "" && len(ids) > 0, where != "" && f.olderThan != 0:
		return app.UsageErrorf("--where cannot be combined with workflow ids or --older-than")
	case len(ids) == 0 && f.state == "" && where == "":
		return app.UsageErrorf("workflows rm needs workflow ids or --state or --where")
	case len(ids) > 0 && (f.state != "" || f.olderThan != 0 || f.dryRun):
		return app.UsageErrorf("workflow ids cannot be combined with --state, --older-than or --dry-run")
	case f.olderThan < 0:
		return app.UsageErrorf("--older-than=%s is negative", f.olderThan)
	}
	return app.CheckState(f.state, endedWorkflowStates())
}

func endedWorkflowStates() []model.State {
	return []model.State{model.Succeeded, model.Failed, model.Cancelled}
}

// removeEndedWorkflows passes over a workflow that has just been retried.
func removeEndedWorkflows(p *app.Program, cmd *cobra.Command, workflows *workflow.Workflows, e *host.Erasure, flags workflowRemovalFlags) (matching int, err error) {
	ctx, state := cmd.Context(), model.State(flags.state)
	err = workflows.Read.EachEnded(ctx, state, flags.olderThan, func(ids []string) error {
		matching += len(ids)
		return nil
	})
	if err != nil || flags.dryRun || matching == 0 {
		return matching, err
	}
	err = p.Process.Confirm(cmd, flags.yes, "Delete "+app.Counted(matching, flags.state+" workflow", flags.state+" workflows"))
	if err != nil {
		return 0, err
	}
	p.Audit.Change().Start()
	return matching, workflows.Read.EachEnded(ctx, state, flags.olderThan, func(ids []string) error {
		_, err := workflows.Erase(ctx, e, ids)
		return err
	})
}

// removeMatchingWorkflows returns an error if it may have left a workflow that meets --where.
func removeMatchingWorkflows(p *app.Program, cmd *cobra.Command, workflows *workflow.Workflows, e *host.Erasure, flags workflowRemovalFlags) (matching int, _ error) {
	ctx := cmd.Context()
	_, unchecked, err := eachWorkflow(ctx, workflows, model.Query{State: model.State(flags.state), Where: e.Where}, 0, func(model.Status) error {
		matching++
		return nil
	})
	if err != nil {
		return 0, err
	}
	var incomplete error
	if unchecked > 0 {
		incomplete = uncheckedWorkflows(unchecked)
	}
	if flags.dryRun || matching == 0 {
		return matching, incomplete
	}
	err = p.Process.Confirm(cmd, flags.yes, "Cancel and delete "+app.Counted(matching, "workflow", "workflows"))
	if err != nil {
		return 0, err
	}
	p.Audit.Change().Start()
	return matching, workflows.EraseMatching(ctx, e, model.State(flags.state))
}

func printWorkflowRemoval(w io.Writer, r removal) {
	action := "deleted"
	if r.DryRun {
		action = "would delete"
	}
	fmt.Fprintln(w, action, app.Counted(r.Removed, "workflow", "workflows"))
}
