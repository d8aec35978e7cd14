package jobcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/tracking"
)

// actionFlags are the flags that all bulk actions take.
type actionFlags struct {
	dryRun, yes bool
	limit       int
	output      *app.OutputFlag
}

func (f *actionFlags) register(cmd *cobra.Command) {
	app.AddDryRunFlag(cmd, &f.dryRun)
	app.AddYesFlag(cmd, &f.yes)
	app.AddLimitFlag(cmd, &f.limit, 0, "oldest first; "+app.ZeroMeansAll)
	f.output = app.AddOutputFlag(cmd)
}

// bulkAction is a bulk action with the words for it.
type bulkAction struct {
	// label starts the question, as "Retry" does, and done ends the report, as "queued" does.
	label, done string
	scope       string // follows the count, such as " of orders"
	run         func(tracking.ActionOptions) (tracking.ActionReport, error)
	// countsAtBroker means that the count of a dry run can lag behind the queue.
	countsAtBroker bool
}

// runAction counts the jobs, asks, and then acts on at most that many.
func runAction(p *app.Program, cmd *cobra.Command, flags actionFlags, action bulkAction) error {
	expected, err := action.run(tracking.ActionOptions{DryRun: true, Limit: flags.limit})
	if err != nil {
		return err
	}
	if flags.dryRun {
		return app.Render(cmd, *flags.output, expected, func(w io.Writer, r tracking.ActionReport) {
			fmt.Fprintf(w, "%s would be %s%s\n", action.describe(r), action.done, leftOut(r))
		})
	}
	// The count is no limit if the user confirms "at least" that many, or if it may be too low and nobody has seen it.
	isUnseen := action.countsAtBroker && flags.yes
	isLimit := !expected.Incomplete && !isUnseen
	if expected.Done == 0 && isLimit {
		defer ExplainKept(p, expected.Kept)
		p.Audit.Change().Report(0, expected.Skipped, expected.Failed, nil)
		return action.report(cmd, flags, expected, nil)
	}
	if expected.Skipped > 0 {
		cmd.PrintErrf("%s will be skipped; first cause: %s\n", app.Counted(expected.Skipped, "job", "jobs"), app.OneLine(expected.Detail, math.MaxInt))
	}
	if err := p.Process.Confirm(cmd, flags.yes, action.label+" "+action.describe(expected)); err != nil {
		return err
	}
	limit := expected.Done
	if !isLimit {
		limit = flags.limit
	}
	bar := p.StartProgress(action.done, func() (int64, error) { return int64(expected.Done + expected.Skipped), nil })
	report, err := action.run(tracking.ActionOptions{Limit: limit, Progress: func(r tracking.ActionReport) { bar.At(r.Done+r.Skipped+r.Failed, r.Done) }})
	bar.End()
	// The limit can end the action before it reaches the jobs that it would skip.
	if report.Skipped < expected.Skipped && report.Done == expected.Done {
		report.Skipped = expected.Skipped
		report.Detail = cmp.Or(report.Detail, expected.Detail)
	}
	if report.Failed < expected.Failed && report.Done == expected.Done {
		report.Failed = expected.Failed
		report.Detail = expected.Detail
	}
	defer ExplainKept(p, report.Kept)
	return action.report(cmd, flags, report, err)
}

// describe names the jobs that a dry run has counted.
func (a bulkAction) describe(r tracking.ActionReport) string {
	text := app.AtLeast(r.Incomplete) + app.Counted(r.Done, "job", "jobs") + a.scope
	var parts []string
	for _, state := range tracking.States() {
		if n := r.States[state]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, state.Label()))
		}
	}
	if parts != nil {
		text += " (" + strings.Join(parts, ", ") + ")"
	}
	return text
}

func (a bulkAction) report(cmd *cobra.Command, flags actionFlags, report tracking.ActionReport, err error) error {
	printErr := app.Render(cmd, *flags.output, report, func(w io.Writer, r tracking.ActionReport) {
		fmt.Fprintf(w, "%s%s%s %s%s\n", app.AtLeast(r.Incomplete), app.Counted(r.Done, "job", "jobs"), a.scope, a.done, leftOut(r))
	})
	switch {
	case err != nil:
		return fmt.Errorf("%s is incomplete: %w", app.CommandName(cmd), err)
	case report.Failed > 0:
		return cmp.Or(printErr, app.ErrReported)
	}
	return printErr
}

// leftOut describes the jobs that an action did not change.
func leftOut(r tracking.ActionReport) (text string) {
	if r.Skipped > 0 {
		text += fmt.Sprintf(", %d skipped", r.Skipped)
	}
	if r.Failed > 0 {
		text += fmt.Sprintf(", %d failed", r.Failed)
	}
	if r.Left > 0 {
		text += fmt.Sprintf(", %d still waiting", r.Left)
	}
	if r.Detail != "" {
		text += "; first cause: " + app.OneLine(r.Detail, math.MaxInt)
	}
	return text
}
