package cli

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/tracking"
)

// jobsChange is a command that changes the listed jobs, or those that a filter selects.
type jobsChange struct {
	name, short string
	label, done string
	action      ops.Action
	one         func(*ops.Jobs, context.Context, string) error
}

func (p *program) jobsChangeCommand(c jobsChange) *cobra.Command {
	cmd := &cobra.Command{
		Use: c.name + " [ID...]", Short: c.short,
		Long:    c.short + ".\n\nListed ids are changed at once. With a filter, the command shows the count and asks first.",
		Example: fmt.Sprintf("  consumer jobs %s close-order-7\n  consumer jobs %[1]s --process=orders --state=failed --dry-run", c.name),
	}
	var filter jobFilter
	var flags actionFlags
	filter.register(cmd)
	flags.register(cmd)
	all := cmd.Flags().Bool("all", false, "select jobs without a filter")
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		q, err := filter.query()
		if err != nil {
			return err
		}
		filters := []string{"type", "state", "search", "priority", "cause", "where"}
		if len(ids) > 0 && !slices.ContainsFunc(append(filters, "all", "dry-run", "limit", "output"), cmd.Flags().Changed) {
			return p.changeEach(cmd, q.Process, ids, c)
		}
		for _, name := range append(filters, "process") { // an unset shell variable must not widen the selection
			if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
				return usageErrorf("--%s is empty", name)
			}
		}
		s := tracking.Selection{Process: q.Process, Type: q.Type, State: q.State, Priority: q.Priority, Text: q.Text, Cause: q.Cause, Where: q.Where, All: *all}
		if len(ids) > 0 {
			s.IDs = ids
		} else if q == (tracking.Query{}) && !*all {
			return usageErrorf("%s needs a job id, a filter or --all: see consumer jobs ls", commandName(cmd))
		}
		return p.withJobs(cmd.Context(), func(_ *host.Service, jobs *ops.Jobs) error {
			return p.runAction(cmd, flags, bulkAction{label: c.label, done: c.done, run: func(options tracking.ActionOptions) (tracking.ActionReport, error) {
				return jobs.Apply(cmd.Context(), c.action, s, options)
			}})
		})
	}
	return cmd
}

// changeEach applies a change to each id. A job that refuses it does not stop the others.
func (p *program) changeEach(cmd *cobra.Command, process string, ids []string, c jobsChange) error {
	return p.withJobs(cmd.Context(), func(_ *host.Service, jobs *ops.Jobs) (failures error) {
		done := 0
		for _, id := range ids {
			err := c.one(jobs.In(process), cmd.Context(), id)
			if err == nil {
				done++
				p.change().Count(done)
				_, err = fmt.Fprintln(cmd.OutOrStdout(), c.done, oneLine(id, math.MaxInt))
			}
			if errors.Is(err, tracking.ErrAmbiguous) {
				failures = errors.Join(failures, fmt.Errorf("%w with --process", err))
				continue
			}
			failures = errors.Join(failures, err)
			if err != nil && !errors.Is(err, tracking.ErrNotFound) && !errors.Is(err, tracking.ErrWrongState) {
				break
			}
		}
		return failures
	})
}

func (p *program) jobsRescheduleCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "reschedule ID... --at=TIME|--in=DURATION", Short: "Move waiting jobs to an earlier or later time", Args: someJobIDs,
		Example: "  consumer jobs reschedule close-order-7 --in=2h\n  consumer jobs reschedule close-order-7 --at=2027-01-04T09:00:00+01:00",
	}
	process := jobProcessFlag(cmd)
	at := cmd.Flags().String("at", "", "the new time, as a date or an RFC 3339 time; UTC without a zone")
	var in time.Duration
	durationVar(cmd.Flags(), &in, "in", 0, "the new time from now, for example 30m or 2d")
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		due := time.Now().Add(in)
		switch {
		case (*at != "") == cmd.Flags().Changed("in"):
			return usageErrorf("%s needs either --at=TIME or --in=DURATION", commandName(cmd))
		case in < 0:
			return usageErrorf("--in=%s is negative", in)
		case *at != "":
			_, notAge := units.ParseDuration(*at) // ParseTime would read it as a time in the past
			parsed, err := ops.ParseTime(*at, due)
			due = parsed
			if err != nil || notAge == nil || due.IsZero() {
				return usageErrorf("--at=%q is not a time like 2027-01-04T09:00:00Z; use --in for a duration", *at)
			}
		}
		return p.changeEach(cmd, *process, ids, jobsChange{done: "rescheduled", one: func(jobs *ops.Jobs, ctx context.Context, id string) error {
			return jobs.Reschedule(ctx, id, due)
		}})
	}
	return cmd
}
