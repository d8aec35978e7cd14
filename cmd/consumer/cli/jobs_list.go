package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/tracking"
)

// jobFilter holds the flags that select tracked jobs.
type jobFilter struct {
	tracking.Query
	priority string
	where    []string
}

func (j *jobFilter) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&j.Process, "process", "", "only jobs of this process")
	f.StringVar(&j.Type, "type", "", "only jobs of exactly this type")
	f.StringVar((*string)(&j.State), "state", "", "inactive (ready), delayed, active (running), failed (retrying), complete, dead or discarded")
	f.StringVar(&j.Text, "search", "", "text in the id, type or error, or in a value of the payload or meta, in any case")
	addWhereFlag(cmd, &j.where)
	f.StringVar(&j.priority, "priority", "", "critical, high, medium, normal or low")
	f.StringVar(&j.Cause, "cause", "", "only jobs whose latest error has the failure cause with this id")
}

func (j *jobFilter) query() (tracking.Query, error) {
	q := j.Query
	if level, ok := core.ParsePriority(j.priority); ok {
		q.Priority = &level
	} else if j.priority != "" {
		return q, usageErrorf("--priority=%s is not critical, high, medium, normal or low", j.priority)
	}
	var err error
	q.Where, err = joinWhere(j.where)
	return q, err
}

func addWhereFlag(cmd *cobra.Command, conditions *[]string) {
	cmd.Flags().StringArrayVar(conditions, "where", nil, "only jobs with exactly this `FIELD=VALUE`, such as payload.orderId=4711 or meta.tenantId=acme; repeatable")
}

func joinWhere(conditions []string) (string, error) {
	where, err := jobmatch.JoinWhere(conditions)
	if err != nil {
		return "", usageErrorf("--where: %w", err)
	}
	return where, nil
}

func (p *program) jobsListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls", Short: "List tracked jobs, newest first", Args: noArgs,
		Example: "  consumer jobs ls --process=orders --state=active\n  consumer jobs ls --where payload.orderId=4711 -o json\n  consumer jobs ls --search=timeout",
	}
	var filter jobFilter
	filter.register(cmd)
	cmd.Flags().BoolVar(&filter.Ascending, "oldest-first", false, "list the oldest jobs first")
	limit := cmd.Flags().Int("limit", 50, "maximum number of jobs; 0 lists all")
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		q, err := filter.query()
		if err != nil {
			return err
		}
		if *limit < 0 {
			return usageErrorf("--limit=%d is negative", *limit)
		}
		return p.withJobs(cmd.Context(), func(service *host.Service, jobs *ops.Jobs) error {
			jobs.RecordInserted(cmd.Context(), q.Process)
			page, err := collectJobs(cmd.Context(), jobs, q, cmp.Or(*limit, math.MaxInt))
			if err == nil && len(page.Jobs) == 0 && q.Process != "" {
				_, err = service.Process(q.Process) // probably misspelt
			}
			if err != nil {
				return err
			}
			if page.Unchecked > 0 {
				cmd.PrintErrf("%s could not be compared with --where, because the payload or meta is not stored.\n", counted(page.Unchecked, "job", "jobs"))
			}
			if page.Next != "" {
				defer cmd.PrintErrf("Showing the first %d jobs; raise --limit to see more.\n", *limit)
			}
			if *output == outputJSON {
				return writeJSON(cmd.OutOrStdout(), page.Jobs)
			}
			printJobs(cmd.OutOrStdout(), page.Jobs)
			return nil
		})
	}
	return cmd
}

// collectJobs follows cursors until it has limit jobs or the listing ends.
func collectJobs(ctx context.Context, jobs *ops.Jobs, q tracking.Query, limit int) (tracking.Page, error) {
	all, unchecked := []tracking.Job{}, 0
	for {
		q.Limit = min(limit-len(all), tracking.MaxPageSize)
		page, err := jobs.List(ctx, q)
		all = append(all, page.Jobs...)
		q.Cursor = page.Next
		unchecked += page.Unchecked
		if err != nil || page.Next == "" || len(all) >= limit {
			return tracking.Page{Jobs: all, Next: page.Next, Unchecked: unchecked}, err
		}
	}
}

func printJobs(w io.Writer, jobs []tracking.Job) {
	t := newTable(w, "id", "process", "type", "state", "attempt", "progress", "created", "error")
	for _, job := range jobs {
		t.AppendRow([]any{
			oneLine(job.ID, math.MaxInt), oneLine(job.Process, 40), oneLine(job.Type, 40), job.State,
			attemptOf(job), fmt.Sprintf("%d%%", job.Progress.Percent), jobTime(job.CreatedAt), errorLine(job.Error, 50),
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
