package jobcmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/ops/causes"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

func failuresCommand(p *app.Program) *cobra.Command {
	var query causes.FailureQuery
	var filter app.ContentFilter
	var names []string
	cmd := &cobra.Command{
		Use:   "failures",
		Short: "Group retrying and dead jobs by cause",
		Long: `Group retrying and dead jobs by process, type and cause, the largest group first.
A cause is an error with <*> in place of numbers, ids and other values.
Retrying jobs are counted only with tracking. --since and --until compare the time of the latest failure.
The jobs and dlq commands select a group with --cause=ID.`,
		Example: `  consumer failures --since=1d
  consumer dlq replay --process=orders --cause=3f9a1c0b7e24`,
		Args: app.NoArgs,
	}
	f := cmd.Flags()
	app.AddProcessesFlag(cmd, &names, app.AllInUseByDefault)
	filter.Register(cmd)
	app.AddLimitFlag(cmd, &query.Limit, causes.DefaultFailureGroups, "groups")
	f.IntVar(&query.MaxScan, "max-scan", causes.DefaultFailureScan, "read at most this many dead letters per process, and as many retrying jobs")
	app.DurationVar(f, &query.Timeout, "timeout", causes.DefaultFailureTimeout, "stop reading after this time")
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		query.Type = filter.JobType
		query.Text = filter.Search
		query.Since = filter.Since.At
		query.Until = filter.Until.At
		query.Where, err = filter.Where()
		if err != nil {
			return err
		}
		if query.Limit < 1 || query.MaxScan < 1 || query.Timeout <= 0 {
			return app.UsageErrorf("--limit, --max-scan and --timeout must be positive")
		}
		service, picked, err := p.OpenProcessesInUse(cmd.Context(), names)
		if err != nil {
			return err
		}
		for _, process := range picked {
			query.Processes = append(query.Processes, process.Name)
		}
		report, err := causes.Failures(cmd.Context(), service.ForCauses(), query, nil)
		if err == nil {
			err = app.Render(cmd, *output, report, printFailures)
		}
		if err != nil {
			return err
		}
		if _, off := manage.JobsOf(service.ForManage()); off != nil && *output == app.OutputTable {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s: only dead letters are counted: %s\n", p.Opts.Name, off)
		}
		return reportFailureGaps(p, cmd.ErrOrStderr(), report)
	}
	return cmd
}

func printFailures(w io.Writer, report causes.FailureReport) {
	const causeWidth = 100
	t := app.NewTable(w, "id", "process", "type", "retrying", "dead", "first", "last", "cause")
	for _, g := range report.Groups {
		var failing any = "-"
		if report.Tracking {
			failing = g.Failing
		}
		t.AppendRow([]any{
			g.ID, g.Process, app.OneLine(cmp.Or(g.Type, "-"), causeWidth), failing, g.Dead,
			formatUnix(max(g.FirstAt.Unix(), 0)), formatUnix(max(g.LastAt.Unix(), 0)), errtext.CutRunes(cmp.Or(g.Cause, "-"), causeWidth),
		})
	}
	t.Render()
}

// reportFailureGaps prints what the report leaves out. Only the error of a broker or store fails the command.
func reportFailureGaps(p *app.Program, stderr io.Writer, report causes.FailureReport) error {
	if hidden := report.TotalGroups - len(report.Groups); hidden > 0 {
		fmt.Fprintf(stderr, "%s: raise --limit to see %s\n", p.Opts.Name, app.Counted(hidden, "more group", "more groups"))
	}
	var failed error
	for _, process := range report.Processes {
		for _, warning := range process.Warnings {
			fmt.Fprintf(stderr, "%s: process %s: %s\n", p.Opts.Name, process.Process, app.LinesOf(warning))
		}
		failed = cmp.Or(failed, process.Err)
	}
	if failed == nil {
		return nil
	}
	return &app.ExitError{Code: app.ExitCode(app.BrokerError(failed)), Err: app.ErrReported}
}
