package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

func jobsListCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List tracked jobs, newest first", Args: app.NoArgs,
		Long:    "List tracked jobs, newest first.\n\n" + jobTimesHelp,
		Example: " consumer jobs ls --process=orders --state=running\n consumer jobs ls --where payload.orderId=4711 -o json\n consumer jobs ls --type='order.*' --since=1h --search=timeout",
	}
	var filter jobFilter
	filter.register(cmd)
	oldestFirst := cmd.Flags().Bool("oldest-first", false, "list the oldest jobs first")
	var limit int
	app.AddLimitFlag(cmd, &limit, 50, app.ZeroMeansAll)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		explainFailedState(p, &filter)
		q, err := filter.query()
		err = cmp.Or(err, app.CheckLimit(limit))
		if err != nil {
			return err
		}
		q.Ascending = *oldestFirst
		return withJobs(cmd.Context(), p, func(service *wiring.Service, jobs *manage.Jobs) error {
			jobs.RecordInserted(cmd.Context(), q.Process)
			page, err := collectJobs(cmd.Context(), jobs, q, cmp.Or(limit, math.MaxInt))
			if err == nil && len(page.Jobs) == 0 && q.Process != "" {
				// An unknown process without jobs is probably misspelt.
				_, err = service.Process(q.Process)
			}
			if err != nil {
				return err
			}
			if page.Unchecked > 0 {
				cmd.PrintErrf("%s could not be compared with --where, because the payload or meta is not stored.\n", app.Counted(page.Unchecked, "job", "jobs"))
			}
			if page.Next != "" {
				defer cmd.PrintErrf("Showing the first %d jobs; raise --limit to see more.\n", limit)
			}
			if *output == app.OutputJSON {
				return app.WriteJSON(cmd.OutOrStdout(), page.Jobs)
			}
			printJobs(cmd.OutOrStdout(), page.Jobs)
			return nil
		})
	}
	return cmd
}

// collectJobs follows cursors until it has limit jobs or the listing ends.
func collectJobs(ctx context.Context, jobs *manage.Jobs, q tracking.Query, limit int) (tracking.Page, error) {
	all, unchecked := []tracking.Job{}, 0
	for {
		q.Limit = min(limit-len(all), track.MaxPageSize)
		page, err := jobs.Queries.List(ctx, q)
		all = append(all, page.Jobs...)
		q.Cursor = page.Next
		unchecked += page.Unchecked
		if err != nil || page.Next == "" || len(all) >= limit {
			return tracking.Page{Jobs: all, Next: page.Next, Unchecked: unchecked}, err
		}
	}
}

func printJobs(w io.Writer, jobs []tracking.Job) {
	t := app.NewTable(w, "id", "process", "type", "state", "attempt", "progress", "created", "error")
	for _, job := range jobs {
		t.AppendRow([]any{
			app.OneLine(job.ID, math.MaxInt), app.OneLine(job.Process, 40), app.OneLine(job.Type, 40), job.State.Label(),
			attemptOf(job), fmt.Sprintf("%d%%", job.Progress.Percent), app.JobTime(job.CreatedAt), app.ErrorLine(job.Error, 50),
		})
	}
	t.Render()
}

func attemptOf(job tracking.Job) string {
	if job.MaxAttempts == 0 {
		return strconv.Itoa(job.Attempt)
	}
	return fmt.Sprintf("%d/%d", job.Attempt, job.MaxAttempts)
}
