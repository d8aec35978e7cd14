package cli

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/feature/workflow"
)

// workflowPageSize is the largest page of workflows or steps.
const workflowPageSize = 1000

func (p *program) workflowsListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List workflows, newest first", Args: noArgs,
		Example: "  consumer workflows ls --state=failed -o json\n  consumer workflows ls --search=import-42",
	}
	var q workflow.Query
	cmd.Flags().StringVar((*string)(&q.State), "state", "", "running, stalled, succeeded, failed or cancelled")
	cmd.Flags().StringVar(&q.Text, "search", "", "text in the id or name, in any case")
	limit := cmd.Flags().Int("limit", 50, "maximum number of workflows; 0 lists all")
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkListing(q.State, append(workflow.States(), stalledState), *limit); err != nil {
			return err
		}
		if q.State == stalledState {
			q.State = workflow.Running
			q.Stalled = true
		}
		return p.withWorkflows(func(workflows *workflow.Workflows) error {
			all, more, err := collectPages(*limit, func(cursor string, size int) ([]workflow.Status, string, error) {
				q.Cursor = cursor
				q.Limit = size
				page, err := workflows.List(cmd.Context(), q)
				return page.Workflows, page.Next, err
			})
			if err != nil {
				return err
			}
			err = render(cmd, *output, all, printWorkflows)
			if more {
				cmd.PrintErrf("Showing the first %s; raise --limit to see more.\n", counted(*limit, "workflow", "workflows"))
			}
			return err
		})
	}
	return cmd
}

// checkListing checks --state and --limit.
func checkListing[State ~string](state State, known []State, limit int) error {
	if state != "" && !slices.Contains(known, state) {
		return usageErrorf("--state=%s is not one of %s", state, strings.ReplaceAll(strings.Trim(fmt.Sprint(known), "[]"), " ", ", "))
	}
	if limit < 0 {
		return usageErrorf("--limit=%d is negative", limit)
	}
	return nil
}

// collectPages follows cursors until it has limit items or the listing ends. 0 is no limit.
func collectPages[T any](limit int, read func(cursor string, size int) ([]T, string, error)) (all []T, more bool, err error) {
	all, limit = []T{}, cmp.Or(limit, math.MaxInt)
	for cursor := ""; ; {
		var page []T
		page, cursor, err = read(cursor, min(limit-len(all), workflowPageSize))
		all = append(all, page...)
		if err != nil || cursor == "" || len(all) >= limit {
			return all, cursor != "", err
		}
	}
}

func printWorkflows(w io.Writer, all []workflow.Status) {
	t := newTable(w, "id", "name", "state", "succeeded", "created", "finished", "error")
	for _, s := range all {
		t.AppendRow([]any{
			oneLine(s.ID, math.MaxInt), oneLine(s.Name, 40), workflowState(s), fmt.Sprintf("%d/%d", s.Counts.Succeeded, s.Counts.Total),
			jobTime(s.CreatedAt), jobTime(s.FinishedAt), errorLine(cmp.Or(s.Stalled, s.Error), 60),
		})
	}
	t.Render()
}
