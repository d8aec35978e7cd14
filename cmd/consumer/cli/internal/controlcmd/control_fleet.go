package controlcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/wiring"
)

func concurrencyCommand(p *app.Program) *cobra.Command {
	set := &cobra.Command{
		Use:     "set N --process=NAME[,NAME…]",
		Short:   "Set how many jobs each replica runs at once, on all hosts",
		Long:    "Set how many jobs each replica runs at once, on all hosts.\n\nThis also applies to hosts that start later, until it is reset. No job is interrupted.",
		Example: "  consumer concurrency set 4 --process=orders",
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := strconv.Atoi(strings.Join(args, " "))
			if err != nil || n < 1 || n > fleet.MaxConcurrency {
				return app.UsageErrorf("concurrency set takes one number from 1 to %d, not %q", fleet.MaxConcurrency, strings.Join(args, " "))
			}
			return changeOverrides(p, cmd, fleet.SetConcurrency(n))
		},
	}
	reset := &cobra.Command{
		Use:     "reset --process=NAME[,NAME…]",
		Short:   "Restore the configured concurrency on all hosts",
		Example: "  consumer concurrency reset --process=orders",
		Args:    app.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return changeOverrides(p, cmd, (*fleet.Feature).ResetConcurrency)
		},
	}
	for _, cmd := range []*cobra.Command{set, reset} {
		app.AddProcessesFlag(cmd, new([]string), "")
		app.AddOutputFlag(cmd)
	}
	return app.Group(&cobra.Command{
		Use:     "concurrency",
		Short:   "Change the concurrency of a process on all hosts",
		Example: set.Example + "\n" + reset.Example,
	}, set, reset)
}

// changeOverrides applies a change to the processes that the command's flags name.
func changeOverrides(p *app.Program, cmd *cobra.Command, change fleet.ChangeFunc) error {
	apply := func(ctx context.Context, service *wiring.Service, name string) (fleet.Override, error) {
		return change(service.Fleet, ctx, name)
	}
	return changeEach(p, cmd, apply, PrintOverrides)
}

func changeEach[R any](p *app.Program, cmd *cobra.Command, change func(context.Context, *wiring.Service, string) (R, error), printText func(io.Writer, []R)) error {
	named, err := cmd.Flags().GetStringSlice("process")
	if err != nil {
		return err
	}
	service, err := p.OpenService()
	if err != nil {
		return err
	}
	if len(named) == 0 {
		return app.UnnamedProcessError(service.Config())
	}
	named = slices.Compact(slices.Sorted(slices.Values(named)))
	// All names are checked first, so that a mistyped one changes nothing.
	for _, name := range named {
		if _, err := service.Process(name); err != nil && !service.Fleet.Knows(cmd.Context(), name) {
			return err
		}
	}
	results, errs := make([]R, len(named)), make([]error, len(named))
	// The changes run concurrently, because each one waits for the hosts.
	wait.Each(named, func(i int, name string) { results[i], errs[i] = change(cmd.Context(), service, name) })
	done := []R{}
	for i, err := range errs {
		if err == nil {
			done = append(done, results[i])
		} else {
			errs[i] = fmt.Errorf("process %s: %w", named[i], app.StoreError(err))
		}
	}
	p.Audit.Change().Count(len(done))
	output := app.OutputFlag(cmd.Flags().Lookup("output").Value.String())
	return errors.Join(errors.Join(errs...), app.Render(cmd, output, done, printText))
}

// PrintOverrides prints a line for each override, with the hosts that have complied.
func PrintOverrides(w io.Writer, overrides []fleet.Override) {
	for _, o := range overrides {
		fmt.Fprintf(w, "%s: %s (%s)\n", app.QuoteUnsafe(o.Process), overrideText(o), complianceText(o))
	}
}

func overrideText(o fleet.Override) string {
	var settings []string
	if o.Paused {
		settings = append(settings, "paused")
	}
	if o.Concurrency > 0 {
		settings = append(settings, "concurrency "+strconv.Itoa(o.Concurrency))
	}
	switch {
	case len(settings) == 0:
		return "no override on any host"
	case o.Scope == fleet.ScopeHost:
		return strings.Join(settings, " and ") + " on this host"
	}
	return strings.Join(settings, " and ") + " on all hosts"
}

func complianceText(o fleet.Override) string {
	text := fmt.Sprintf("%d of %d complied", o.Complied, o.Hosts)
	if o.Hosts == 0 {
		text = "no live host has this process"
	}
	if o.LostHosts > 0 {
		text += "; " + app.Counted(o.LostHosts, "host is", "hosts are") + " lost"
	}
	if o.CappedHosts > 0 {
		text += fmt.Sprintf("; %s in all, because worker pools, ordering or a fixed prefetch limit %s",
			app.Counted(o.Slots, "slot", "slots"), app.Counted(o.CappedHosts, "host", "hosts"))
	}
	if !o.Paused && o.PausedHosts > 0 {
		text += "; " + app.Counted(o.PausedHosts, "host is", "hosts are") + " still paused, as the application has asked"
	}
	return text
}
