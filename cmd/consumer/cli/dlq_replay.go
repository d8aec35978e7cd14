package cli

import (
	"bufio"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/deadletter"
)

type replayFlags struct {
	dlqFilter
	dryRun bool
	rate   float64
	to     string
	stdout bool
}

func (p *program) dlqReplayCommand() *cobra.Command {
	var flags replayFlags
	cmd := &cobra.Command{
		Use:   "replay --process=NAME",
		Short: "Publish dead letters again",
		Long: `Publish dead letters again with a fresh set of attempts, oldest first.
A dead letter is removed only after the broker has confirmed its job.`,
		Example: `  consumer dlq replay --process=orders --type='order.*' --since=1h --rate=100`,
		Args:    noArgs,
	}
	flags.register(cmd)
	f := cmd.Flags()
	f.BoolVar(&flags.dryRun, "dry-run", false, "count without replaying")
	f.Float64Var(&flags.rate, "rate", 0, "maximum jobs per second (0 = no limit)")
	f.StringVar(&flags.to, "to", "", "the process that gets the jobs (default: the one they come from)")
	f.BoolVar(&flags.stdout, "stdout", false, "print the jobs instead of publishing them, and keep the dead letters")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case !(flags.rate >= 0): // NaN too
			return usageErrorf("--rate=%g must be a positive number of jobs per second, or 0 for no limit", flags.rate)
		case flags.stdout && (flags.dryRun || flags.to != "" || flags.rate > 0):
			return usageErrorf("--stdout publishes nothing, so it cannot be combined with --dry-run, --rate or --to")
		}
		d, err := p.openDLQ(cmd.Context(), &flags.dlqFilter)
		if err != nil {
			return err
		}
		defer d.close()
		if flags.stdout {
			return d.print(cmd)
		}
		return d.replay(cmd, flags)
	}
	return cmd
}

func (d *dlq) replay(cmd *cobra.Command, flags replayFlags) error {
	ctx := cmd.Context()
	target := d.Process
	if flags.to != "" {
		var err error
		if target, err = d.program.pickOne(d.service.Config(), flags.to); err != nil {
			return err
		}
	}
	if _, err := d.service.Publisher(ctx, target.Name); err != nil {
		return brokerError(err)
	}
	bar := d.progress(cmd, "replayed")
	report, err := d.Replay(ctx, target.Name, d.filter, deadletter.ReplayOptions{
		DryRun: flags.dryRun, Rate: flags.rate,
		Progress: func(r deadletter.Report) { bar.at(r.Visited, r.Replayed) },
	})
	bar.end()
	outcome := d.replayError(report, err)
	unconfirmed := errors.Is(err, deadletter.ErrUnconfirmed)
	if outcome == nil || report.Replayed > 0 || unconfirmed {
		action := "replayed"
		if flags.dryRun {
			action = "would be replayed"
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s%s %s to %s\n", atLeast(unconfirmed), counted(report.Replayed, "job", "jobs"), action, target.Name)
	}
	return outcome
}

// replayError derives the command's error from a replay's result.
func (d *dlq) replayError(report deadletter.Report, err error) error {
	switch {
	case err != nil && report.Doubled > 0:
		return brokerError(fmt.Errorf("the replay is incomplete, up to %s may run twice; replay again for the rest: %w", counted(report.Doubled, "job", "jobs"), err))
	case err != nil:
		return brokerError(fmt.Errorf("the replay is incomplete, replay again for the rest: %w", err))
	case report.Unreadable+report.TooLarge > 0:
		return skippedError(report, d.Process.Name)
	case d.filter.ID != "" && report.Replayed == 0:
		return d.unknownID(d.filter.ID)
	}
	return nil
}

// skippedError explains why a replay left some dead letters.
func skippedError(report deadletter.Report, process string) error {
	var reasons []string
	if n := report.Unreadable; n > 0 {
		reasons = append(reasons, counted(n, "dead letter", "dead letters")+" without a valid job")
	}
	if n := report.TooLarge; n > 0 {
		reasons = append(reasons, counted(n, "dead letter", "dead letters")+" larger than the target's max_size")
	}
	return fmt.Errorf("skipped %s: see consumer dlq ls --process=%s", strings.Join(reasons, " and "), process)
}

// print writes the jobs as NDJSON, for `publish --file`.
func (d *dlq) print(cmd *cobra.Command) error {
	out := bufio.NewWriterSize(cmd.OutOrStdout(), exportBuffer)
	var report deadletter.Report
	now := time.Now()
	all := d.filter
	all.Limit = 0 // applied below to readable entries only, as in a replay
	err := d.Select(cmd.Context(), all, func(e *deadletter.Entry) error {
		e = e.For(d.Process.Parser())
		if e.Err != nil {
			report.Unreadable++
			return nil
		}
		job, err := deadletter.Revive(e.Record.Job, now)
		if err != nil {
			return err
		}
		line := deadletter.OneLine(job.As(d.Process.Format).Append(nil))
		if _, err = fmt.Fprintf(out, "%s\n", safeJSON(line)); err != nil {
			return err
		}
		report.Replayed++
		if report.Replayed == d.filter.Limit {
			return deadletter.ErrEnough
		}
		return nil
	})
	if flushErr := out.Flush(); err == nil {
		err = flushErr
	}
	return d.replayError(report, err)
}
