package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// jobsChange is a command that changes the listed jobs, or those that a filter selects.
type jobsChange struct {
	name, short string
	label, done string
	action      manage.Action
	// one changes one job. For a retry, jobsChangeCommand sets it, because it depends on --drop-checkpoint.
	one func(*manage.Jobs, context.Context, string) error
}

func jobsChangeCommand(p *app.Program, c jobsChange) *cobra.Command {
	cmd := &cobra.Command{
		Use: c.name + " [ID...]", Short: c.short,
		Long: c.short + ".\n\nListed ids are changed at once. With a filter, the command shows the count and asks first.\n" +
			"A pattern such as --type='order.*' works only at a terminal and without --yes. Otherwise it selects\n" +
			"only a type with exactly that name. In a script, pass the ids that jobs ls prints for the pattern.\n" + jobTimesHelp,
		Example: fmt.Sprintf("  consumer jobs %s close-order-7\n  consumer jobs %[1]s --process=orders --state=retrying --dry-run", c.name),
	}
	var filter jobFilter
	var flags actionFlags
	filter.register(cmd)
	flags.register(cmd)
	all := cmd.Flags().Bool("all", false, "select jobs without a filter")
	var dropCheckpoint bool
	if c.action == manage.ActionRetry {
		cmd.Long += "\nA filter without --state selects only dead and retrying jobs."
		app.AddDropCheckpointFlag(cmd, &dropCheckpoint)
		c.one = func(jobs *manage.Jobs, ctx context.Context, id string) error {
			return jobs.DroppingCheckpoint(dropCheckpoint).Retry(ctx, id)
		}
	}
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		explainFailedState(p, &filter)
		q, err := filter.query()
		if err != nil {
			return err
		}
		bulkFlags := slices.Concat(jobFilterFlags, []string{"all", "dry-run", "limit", "output"})
		if len(ids) > 0 && !slices.ContainsFunc(bulkFlags, cmd.Flags().Changed) {
			return changeEach(p, cmd, q.Process, ids, c, app.OutputTable)
		}
		if err := cmp.Or(app.RefuseEmpty(cmd, jobFilterFlags...), app.RefuseEmpty(cmd, "process")); err != nil {
			return err
		}
		s := tracking.Selection{
			Process: q.Process, Type: q.Type, TypePattern: q.TypePattern, State: q.State, Priority: q.Priority,
			Text: q.Text, Cause: q.Cause, Where: q.Where, Since: q.Since, Until: q.Until, All: *all,
		}
		if flags.yes || !p.Process.CanAsk() {
			takeTypeLiterally(p, &s)
		}
		if len(ids) > 0 {
			s.IDs = ids
		} else if q == (tracking.Query{}) && !*all {
			return app.UsageErrorf("%s needs a job id, a filter or --all: see consumer jobs ls", app.CommandName(cmd))
		}
		return withJobs(cmd.Context(), p, func(_ *wiring.Service, jobs *manage.Jobs) error {
			return runAction(p, cmd, flags, bulkAction{label: c.label, done: c.done, run: func(options tracking.ActionOptions) (tracking.ActionReport, error) {
				options.DropCheckpoint = dropCheckpoint
				return jobs.Apply(cmd.Context(), c.action, s, options)
			}})
		})
	}
	return cmd
}

// takeTypeLiterally turns a pattern into an exact type. Scripts rely on that, and must not select more jobs.
func takeTypeLiterally(p *app.Program, s *tracking.Selection) {
	if s.TypePattern == "" {
		return
	}
	s.Type = s.TypePattern
	s.TypePattern = ""
	p.Notice("--type=%s is taken literally, because a pattern needs a confirmation. "+
		"Run this at a terminal without --yes, or pass the ids that %s jobs ls prints for the pattern", s.Type, p.Opts.Name)
}

// changeEach applies a change to each id, and prints the changed ids or a report in JSON.
func changeEach(p *app.Program, cmd *cobra.Command, process string, ids []string, c jobsChange, output app.OutputFlag) error {
	return withJobs(cmd.Context(), p, func(_ *wiring.Service, jobs *manage.Jobs) error {
		if output != app.OutputJSON {
			_, err := applyToEach(cmd.Context(), p, jobs.In(process), ids, c, cmd.OutOrStdout())
			return err
		}
		report, err := applyToEach(cmd.Context(), p, jobs.In(process), ids, c, io.Discard)
		return cmp.Or(err, app.WriteJSON(cmd.OutOrStdout(), report))
	})
}

// applyToEach writes a line to out for each job that it has changed. A job that refuses the change does not
// stop the others.
func applyToEach(ctx context.Context, p *app.Program, jobs *manage.Jobs, ids []string, c jobsChange, out io.Writer) (report tracking.ActionReport, failures error) {
	for _, id := range ids {
		err := c.one(jobs, ctx, id)
		if err == nil {
			report.Done++
			p.Audit.Change().Count(report.Done)
			_, err = fmt.Fprintln(out, c.done, app.OneLine(id, math.MaxInt))
		}
		if err == nil {
			continue
		}
		if errors.Is(err, tracking.ErrAmbiguous) {
			err = fmt.Errorf("%w with --process", err)
		}
		failures = errors.Join(failures, err)
		isRefusal := errors.Is(err, tracking.ErrAmbiguous) || errors.Is(err, tracking.ErrNotFound) || errors.Is(err, tracking.ErrWrongState)
		if !isRefusal {
			report.Failed++
			report.Detail = host.Masked(err)
			break
		}
		report.Skipped++
		report.Detail = cmp.Or(report.Detail, err.Error())
	}
	return report, failures
}

func jobsRescheduleCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use: "reschedule ID... --at=TIME|--in=DURATION", Short: "Move waiting jobs to an earlier or later time", Args: someJobIDs,
		Example: "  consumer jobs reschedule close-order-7 --in=2h\n  consumer jobs reschedule close-order-7 --at=2027-01-04T09:00:00+01:00",
	}
	process := addJobProcessFlag(cmd)
	output := app.AddOutputFlag(cmd)
	at := cmd.Flags().String("at", "", "the new time, as a date or an RFC 3339 time; UTC without a zone")
	var in time.Duration
	app.DurationVar(cmd.Flags(), &in, "in", 0, "the new time from now, for example 30m or 2d")
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		due := time.Now().Add(in)
		switch {
		case (*at != "") == cmd.Flags().Changed("in"):
			return app.UsageErrorf("%s needs either --at=TIME or --in=DURATION", app.CommandName(cmd))
		case in < 0:
			return app.UsageErrorf("--in=%s is negative", in)
		case *at != "":
			// A duration is refused, because ParseTime would read it as a time in the past.
			_, notAge := units.ParseDuration(*at)
			parsed, err := manage.ParseTime(*at, due)
			due = parsed
			if err != nil || notAge == nil || due.IsZero() {
				return app.UsageErrorf("--at=%q is not a time like 2027-01-04T09:00:00Z; use --in for a duration", *at)
			}
		}
		reschedule := func(jobs *manage.Jobs, ctx context.Context, id string) error { return jobs.Reschedule(ctx, id, due) }
		return changeEach(p, cmd, *process, ids, jobsChange{done: "rescheduled", one: reschedule}, *output)
	}
	return cmd
}

func removeJob(p *app.Program) func(*manage.Jobs, context.Context, string) error {
	return func(jobs *manage.Jobs, ctx context.Context, id string) error {
		kept, err := jobs.RemoveAndExplain(ctx, id)
		ExplainKept(p, kept)
		return err
	}
}

// ExplainKept names the copies that a removal has left.
func ExplainKept(p *app.Program, kept []string) {
	for _, note := range kept {
		p.Notice("%s", note)
	}
}
