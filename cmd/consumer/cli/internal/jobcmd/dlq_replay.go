package jobcmd

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/tracking"
)

func dlqReplayCommand(p *app.Program) *cobra.Command {
	var flags dlqChangeFlags
	cmd := &cobra.Command{
		Use:   "replay [ID...] --process=NAME",
		Short: "Publish dead letters again",
		Long: `Publish dead letters again with a fresh set of attempts, oldest first.
A dead letter is removed only after the broker has confirmed its job.

At a terminal, the command shows the count and asks first, unless you list ids or add --yes.
In a script, it replays without asking, even without a filter.`,
		Example: `  consumer dlq replay --process=orders --type='order.*' --since=1h --rate=100`,
	}
	flags.register(cmd)
	to := cmd.Flags().String("to", "", "the process that gets the jobs (default: the one they come from)")
	app.AddDropCheckpointFlag(cmd, &flags.dropCheckpoint)
	printOnly := cmd.Flags().Bool("stdout", false, "print the jobs instead of publishing them, and keep the dead letters")
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		if err := flags.takeIDs(ids); err != nil {
			return err
		}
		filter, err := flags.check(cmd)
		if err != nil {
			return err
		}
		if *printOnly && (flags.dryRun || *to != "" || flags.rate > 0 || *flags.output == app.OutputJSON) {
			return app.UsageErrorf("--stdout publishes nothing, so it cannot be combined with --dry-run, --rate, --to or --output")
		}
		d, err := openDLQChange(p, cmd, &flags, filter)
		if err != nil {
			return err
		}
		if *printOnly {
			return d.printJobs()
		}
		target, err := d.openTarget(*to)
		if err != nil {
			return err
		}
		if d.asksUser() {
			return d.confirmAndReplay(target)
		}
		report, err := d.replay(target)
		return d.reportReplay(target, report, err)
	}
	return cmd
}

// openTarget connects to the process that gets the jobs, and returns its name.
func (d *dlqChange) openTarget(to string) (string, error) {
	if to == "" {
		to = d.Process.Name
	} else if _, err := d.program.PickOne(d.publishers.Config(), to); err != nil {
		return "", err
	}
	_, err := d.publishers.Publisher(d.cmd.Context(), to)
	return to, app.BrokerError(err)
}

func (d *dlqChange) confirmAndReplay(target string) error {
	var expected deadletter.Report
	found, err := d.confirm("Replay", "to "+target, func() (_ int, err error) {
		expected, err = d.Replay(d.cmd.Context(), target, d.filter, deadops.ReplayOptions{DryRun: true})
		return expected.Replayed, err
	})
	if err != nil {
		return err
	}
	if !found {
		return d.reportReplay(target, expected, nil)
	}
	report, err := d.replay(target)
	// The confirmed count can end the replay before it reaches the dead letters that it would skip.
	report.Unreadable = max(report.Unreadable, expected.Unreadable)
	report.TooLarge = max(report.TooLarge, expected.TooLarge)
	report.Refused = max(report.Refused, expected.Refused)
	report.Refusal = cmp.Or(report.Refusal, expected.Refusal)
	return d.reportReplay(target, report, err)
}

func (d *dlqChange) replay(target string) (deadletter.Report, error) {
	bar := d.progress("replayed")
	defer bar.End()
	return d.Replay(d.cmd.Context(), target, d.filter, deadops.ReplayOptions{
		DryRun: d.flags.dryRun, Rate: d.flags.rate, DropCheckpoint: d.flags.dropCheckpoint,
		Progress: func(r deadletter.Report) { bar.At(r.Visited, r.Replayed) },
	})
}

// reportReplay prints the result of a replay, and returns the command's error.
func (d *dlqChange) reportReplay(target string, result deadletter.Report, err error) error {
	outcome := d.replayError(result, err)
	report := tracking.ActionReport{
		Done: result.Replayed, Skipped: result.Skipped(), Incomplete: errors.Is(err, deadletter.ErrUnconfirmed),
	}
	hasJSONToPrint := *d.flags.output == app.OutputJSON && report.Skipped > 0
	if outcome != nil && report.Done == 0 && !report.Incomplete && !hasJSONToPrint {
		return outcome
	}
	action := "replayed"
	if d.flags.dryRun {
		action = "would be replayed"
	}
	printErr := d.printReport(report, fmt.Sprintf("%s %s to %s", app.Counted(report.Done, "job", "jobs"), action, target))
	return cmp.Or(outcome, printErr)
}

// replayError derives the command's error from a replay's result.
func (d *dlqChange) replayError(report deadletter.Report, err error) error {
	switch {
	case err != nil && report.Doubled > 0:
		return app.BrokerError(fmt.Errorf("the replay is incomplete, up to %s may run twice; replay again for the rest: %w", app.Counted(report.Doubled, "job", "jobs"), err))
	case err != nil:
		return app.BrokerError(fmt.Errorf("the replay is incomplete, replay again for the rest: %w", err))
	case report.Skipped() > 0:
		return skippedError(report, d.Process.Name)
	case d.filter.ID != "" && report.Replayed == 0:
		return UnknownDeadLetter(d.Process.Name, d.filter.ID)
	}
	return nil
}

// skippedError explains why a replay left some dead letters.
func skippedError(report deadletter.Report, process string) error {
	var reasons []string
	if n := report.Unreadable; n > 0 {
		reasons = append(reasons, app.Counted(n, "dead letter", "dead letters")+" without a valid job")
	}
	if n := report.TooLarge; n > 0 {
		reasons = append(reasons, app.Counted(n, "dead letter", "dead letters")+" larger than the target's max_size")
	}
	if report.Refused > 0 {
		reasons = append(reasons, fmt.Sprintf("%s of workflows (%v)", app.Counted(report.Refused, "dead letter", "dead letters"), report.Refusal))
	}
	return fmt.Errorf("skipped %s: see consumer dlq ls --process=%s", strings.Join(reasons, " and "), process)
}

// printJobs writes the jobs as NDJSON, for `publish --file`.
func (d *dlqChange) printJobs() error {
	out := bufio.NewWriterSize(d.cmd.OutOrStdout(), app.OutputBuffer)
	var report deadletter.Report
	now := time.Now()
	options := deadops.ReplayOptions{DropCheckpoint: d.flags.dropCheckpoint}
	all := d.filter
	// As in a replay, the limit counts only readable entries. The visitor applies it.
	all.Limit = 0
	err := d.Select(d.cmd.Context(), all, func(e *deadletter.Entry) error {
		e = e.For(d.Process.Parser())
		if e.Err != nil {
			report.Unreadable++
			return nil
		}
		job, err := options.Revive(e.Record.Job, now)
		if err != nil {
			return err
		}
		line := deadops.OneLine(job.As(d.Process.Format).Append(nil))
		_, err = fmt.Fprintf(out, "%s\n", rawjson.ForTerminal(line))
		if err != nil {
			return err
		}
		report.Replayed++
		if report.Replayed == d.filter.Limit {
			return deadletter.ErrEnough
		}
		return nil
	})
	return d.replayError(report, cmp.Or(err, out.Flush()))
}
