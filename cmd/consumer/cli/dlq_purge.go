package cli

import (
	"bufio"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/deadletter"
)

type purgeFlags struct {
	dlqFilter
	dryRun bool
	rate   float64
	yes    bool
}

func (p *program) dlqPurgeCommand() *cobra.Command {
	var flags purgeFlags
	cmd := &cobra.Command{
		Use:     "purge --process=NAME",
		Short:   "Delete dead letters permanently",
		Long:    `Delete the dead letters that match the filters. Without a filter, purge asks first.`,
		Example: `  consumer dlq purge --process=orders --until=30d`,
		Args:    noArgs,
	}
	flags.register(cmd)
	f := cmd.Flags()
	f.BoolVar(&flags.dryRun, "dry-run", false, "count without deleting")
	f.Float64Var(&flags.rate, "rate", 0, "maximum deletions per second (0 = no limit)")
	f.BoolVar(&flags.yes, "yes", false, "do not ask before deleting all dead letters")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		filter, err := flags.filter()
		if err != nil {
			return err
		}
		ask := filter.IsEmpty() && !flags.yes && !flags.dryRun
		switch {
		case !(flags.rate >= 0): // NaN too
			return usageErrorf("--rate=%g must be a positive number of jobs per second, or 0 for no limit", flags.rate)
		case ask && !isTerminal(p.process.Stdin):
			return usageErrorf("without a filter, purge removes every dead letter of the process: add --yes to confirm")
		}
		d, err := p.openDLQ(cmd.Context(), &flags.dlqFilter)
		if err != nil {
			return err
		}
		defer d.close()
		if ask {
			if err := d.confirmPurge(cmd); err != nil {
				return err
			}
		}
		return d.purge(cmd, flags)
	}
	return cmd
}

// errNotPurged is returned when the user does not confirm a purge.
var errNotPurged = errors.New("nothing was removed")

// confirmPurge prompts for confirmation before all dead letters are deleted.
func (d *dlq) confirmPurge(cmd *cobra.Command) error {
	total, err := d.Count(cmd.Context())
	if err != nil {
		return brokerError(err)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Remove %s of process %s permanently? [y/N] ", counted(int(total), "dead letter", "dead letters"), d.Process.Name)
	answer, err := interruptible(cmd.Context(), func() (string, error) {
		line, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n') // EOF ends the answer
		return line, nil
	})
	switch {
	case err != nil:
		fmt.Fprintln(cmd.ErrOrStderr())
		return fmt.Errorf("%w: %w", errNotPurged, cmd.Context().Err())
	case slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))):
		return nil
	}
	return errNotPurged
}

func (d *dlq) purge(cmd *cobra.Command, flags purgeFlags) error {
	bar := d.progress(cmd, "purged")
	purged, err := d.Purge(cmd.Context(), d.filter, deadletter.PurgeOptions{
		DryRun: flags.dryRun, Rate: flags.rate, Progress: bar.at,
	})
	bar.end()
	if err == nil && purged == 0 && d.filter.ID != "" {
		return d.unknownID(d.filter.ID)
	}
	unconfirmed := errors.Is(err, deadletter.ErrUnconfirmed)
	if err == nil || purged > 0 || unconfirmed {
		action := "purged"
		if flags.dryRun {
			action = "would be purged"
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s%s of %s %s\n", atLeast(unconfirmed), counted(purged, "dead letter", "dead letters"), d.Process.Name, action)
	}
	if err != nil {
		return brokerError(fmt.Errorf("the purge is incomplete, purge again for the rest: %w", err))
	}
	return nil
}
