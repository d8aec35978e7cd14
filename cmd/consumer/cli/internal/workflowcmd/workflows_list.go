package workflowcmd

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// workflowPageSize is the largest page of workflows or steps.
const workflowPageSize = 1000

func workflowsListCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List workflows, newest first", Args: app.NoArgs,
		Example: "  consumer workflows ls --state=failed -o json\n  consumer workflows ls --search=import-42",
	}
	var q model.Query
	var state string
	var limit int
	states := append(model.States(), stalledState, awaitingState)
	app.AddStateFlag(cmd, &state, states)
	app.AddSearchFlag(cmd, &q.Text, "in the id or name")
	var filter app.ContentFilter
	filter.RegisterWhere(cmd, "in the job of one step")
	app.AddLimitFlag(cmd, &limit, 50, app.ZeroMeansAll)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		q.Where, err = filter.Where()
		if err != nil {
			return err
		}
		if err := cmp.Or(app.CheckState(state, states), app.CheckLimit(limit)); err != nil {
			return err
		}
		q.State = model.State(state)
		if q.State == stalledState {
			q.State = model.Running
			q.Stalled = true
		}
		if q.State == awaitingState {
			q.State = model.Running
			q.Awaiting = true
		}
		return withWorkflows(p, func(workflows *workflow.Workflows) error {
			listing := app.NewListing(cmd.OutOrStdout(), *output, workflowRow, "id", "name", "state", "succeeded", "created", "finished", "error")
			more, unchecked, err := eachWorkflow(cmd.Context(), workflows, q, limit, listing.Add)
			if err := listing.End(err); err != nil {
				return err
			}
			if unchecked > 0 {
				p.Notice("%s", uncheckedWorkflows(unchecked))
			}
			if more {
				cmd.PrintErrf("Showing the first %s; raise --limit to see more.\n", app.Counted(limit, "workflow", "workflows"))
			}
			return nil
		})
	}
	return cmd
}

// eachWorkflow also counts the workflows that cannot be compared with q.Where.
func eachWorkflow(ctx context.Context, workflows *workflow.Workflows, q model.Query, limit int, visit func(model.Status) error) (more bool, unchecked int, err error) {
	more, err = app.EachInPages(limit, workflowPageSize, func(cursor string, size int) ([]model.Status, string, error) {
		q.Cursor = cursor
		q.Limit = size
		page, err := workflows.Read.List(ctx, q)
		unchecked += page.Unchecked
		return page.Workflows, page.Next, err
	}, visit)
	return more, unchecked, err
}

func uncheckedWorkflows(n int) error {
	return fmt.Errorf("%s cannot be compared with --where, because the payloads of finished steps are not stored: "+
		"select those by id, or by --state", app.Counted(n, "workflow", "workflows"))
}

func workflowRow(s model.Status) table.Row {
	return table.Row{
		app.OneLine(s.ID, math.MaxInt), app.OneLine(s.Name, 40), workflowState(s), fmt.Sprintf("%d/%d", s.Counts.Succeeded, s.Counts.Total),
		app.JobTime(s.CreatedAt), app.JobTime(s.FinishedAt), app.ErrorLine(cmp.Or(s.Stalled, s.Error), 60),
	}
}
