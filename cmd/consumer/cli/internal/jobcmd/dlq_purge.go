package jobcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/tracking"
)

func dlqPurgeCommand(p *app.Program) *cobra.Command {
	var flags dlqChangeFlags
	cmd := &cobra.Command{
		Use:   "purge --process=NAME",
		Short: "Delete dead letters permanently",
		Long: `Delete the dead letters that match the filters.

At a terminal, the command shows the count and asks first, unless you list ids or add --yes.
In a script, it purges without asking if it has a filter. Without a filter, it needs --yes.`,
		Example: `  consumer dlq purge --process=orders --until=30d`,
		Args:    app.NoArgs,
	}
	flags.register(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		filter, err := flags.check(cmd)
		if err != nil {
			return err
		}
		mustAsk := filter.IsEmpty() && !flags.yes && !flags.dryRun
		if mustAsk && !p.Process.CanAsk() {
			return app.UsageErrorf("without a filter, purge removes every dead letter of the process: add --yes to confirm")
		}
		d, err := openDLQChange(p, cmd, &flags, filter)
		if err != nil {
			return err
		}
		if mustAsk || d.asksUser() {
			return d.confirmAndPurge()
		}
		return d.purge()
	}
	return cmd
}

func (d *dlqChange) confirmAndPurge() error {
	found, err := d.confirm("Remove", "permanently", func() (int, error) {
		return d.Purge(d.cmd.Context(), d.filter, deadops.PurgeOptions{DryRun: true})
	})
	if err != nil {
		return err
	}
	if !found {
		return d.reportPurge(0, nil)
	}
	return d.purge()
}

func (d *dlqChange) purge() error {
	bar := d.progress("purged")
	purged, err := d.Purge(d.cmd.Context(), d.filter, deadops.PurgeOptions{DryRun: d.flags.dryRun, Rate: d.flags.rate, Progress: bar.At})
	bar.End()
	return d.reportPurge(purged, err)
}

// reportPurge prints the result of a purge, and returns the command's error.
func (d *dlqChange) reportPurge(purged int, err error) error {
	if err == nil && purged == 0 && d.filter.ID != "" {
		return UnknownDeadLetter(d.Process.Name, d.filter.ID)
	}
	report := tracking.ActionReport{Done: purged, Incomplete: errors.Is(err, deadletter.ErrUnconfirmed)}
	var printErr error
	if err == nil || purged > 0 || report.Incomplete {
		action := "purged"
		if d.flags.dryRun {
			action = "would be purged"
		}
		printErr = d.printReport(report, fmt.Sprintf("%s of %s %s", app.Counted(purged, "dead letter", "dead letters"), d.Process.Name, action))
	}
	if err != nil {
		return app.BrokerError(fmt.Errorf("the purge is incomplete, purge again for the rest: %w", err))
	}
	return printErr
}
