package jobcmd

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// jobPageBytes ends a page of large jobs early.
const jobPageBytes = 4 << 20

func jobsListCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List tracked jobs, newest first", Args: app.NoArgs,
		Long:    "List tracked jobs, newest first.\n\n" + jobTimesHelp,
		Example: "  consumer jobs ls --process=orders --state=running\n  consumer jobs ls --where payload.orderId=4711 -o json\n  consumer jobs ls --type='order.*' --since=1h --search=timeout",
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
		q.MaxBytes = jobPageBytes
		return withJobs(cmd.Context(), p, func(service *wiring.Service, jobs *manage.Jobs) error {
			jobs.RecordInserted(cmd.Context(), q.Process)
			unchecked := 0
			listing := app.NewListing(cmd.OutOrStdout(), *output, jobRow, "id", "process", "type", "state", "attempt", "progress", "created", "error")
			more, err := app.EachInPages(limit, track.MaxPageSize, func(cursor string, size int) ([]tracking.Job, string, error) {
				q.Cursor = cursor
				q.Limit = size
				page, err := jobs.Queries.List(cmd.Context(), q)
				unchecked += page.Unchecked
				return page.Jobs, page.Next, err
			}, listing.Add)
			if err == nil && listing.Count == 0 && q.Process != "" {
				// An unknown process without jobs is probably misspelt.
				_, err = service.Process(q.Process)
			}
			if err := listing.End(err); err != nil {
				return err
			}
			if unchecked > 0 {
				cmd.PrintErrf("%s could not be compared with --where, because the payload or meta is not stored.\n", app.Counted(unchecked, "job", "jobs"))
			}
			if more {
				cmd.PrintErrf("Showing the first %d jobs; raise --limit to see more.\n", limit)
			}
			return nil
		})
	}
	return cmd
}

func jobRow(job tracking.Job) table.Row {
	return table.Row{
		app.OneLine(job.ID, math.MaxInt), app.OneLine(job.Process, 40), app.OneLine(job.Type, 40), job.State.Label(),
		attemptOf(job), fmt.Sprintf("%d%%", job.Progress.Percent), app.JobTime(job.CreatedAt), app.ErrorLine(job.Error, 50),
	}
}

func attemptOf(job tracking.Job) string {
	if job.MaxAttempts == 0 {
		return strconv.Itoa(job.Attempt)
	}
	return fmt.Sprintf("%d/%d", job.Attempt, job.MaxAttempts)
}
