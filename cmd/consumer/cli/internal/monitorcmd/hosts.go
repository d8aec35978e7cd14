package monitorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/controlcmd"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/wiring"
)

func hostsCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hosts",
		Short: "List the hosts with their processes, overrides and warnings",
		Long: "List the hosts with their processes, overrides and warnings.\n\n" +
			"Hosts report to the state store. Without one, this covers the host at the config's admin address.",
		Example: "  consumer hosts\n  consumer hosts -o json",
		Args:    app.NoArgs,
	}
	cmd.AddCommand(hostsForgetCommand(p))
	return app.Report(p, cmd, printHosts, func(ctx context.Context, service *wiring.Service) (fleet.Overview, error) {
		return describeFleet(ctx, p, service)
	})
}

func hostsForgetCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "forget NAME|ID",
		Short:   "Remove a lost host that is gone for good from the list",
		Example: "  consumer hosts forget worker-2",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return app.UsageErrorf("give the name or the id of one lost host")
			}
			return nil
		},
	}
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		forgotten, err := service.Fleet.Forget(cmd.Context(), args[0])
		if len(forgotten) == 0 {
			return app.StoreError(err)
		}
		return cmp.Or(app.StoreError(err), app.Render(cmd, *output, forgotten, printForgotten))
	}
	return cmd
}

func printForgotten(w io.Writer, hosts []fleet.HostStatus) {
	for _, h := range hosts {
		fmt.Fprintf(w, "Forgot host %s (pid %d).\n", app.OneLine(h.Name, 64), h.PID)
	}
}

// describeFleet asks the host at the admin address if the store is in its memory.
func describeFleet(ctx context.Context, p *app.Program, service *wiring.Service) (fleet.Overview, error) {
	overview, err := status.DescribeHosts(ctx, service.ForStatus())
	cfg := service.Config()
	inHost := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrEmbedded)
	isFleetOff := cfg.State != nil && cfg.State.NoFleet
	if !inHost || cfg.Admin == nil || isFleetOff {
		return overview, app.StoreError(err)
	}
	ctx, cancel := context.WithTimeout(ctx, controlcmd.ControlMargin)
	defer cancel()
	err = p.AskHost(ctx, cfg, http.MethodGet, "/hosts", &overview)
	return overview, err
}

func printHosts(w io.Writer, overview fleet.Overview) {
	if len(overview.Hosts) == 0 {
		fmt.Fprintln(w, "No host is reporting.")
	} else {
		printHostTable(w, overview)
		printLongest(w, overview.Hosts)
	}
	if len(overview.Overrides) > 0 {
		fmt.Fprintln(w, "\nOverrides:")
		controlcmd.PrintOverrides(w, overview.Overrides)
	}
	if len(overview.Warnings) > 0 {
		fmt.Fprintln(w, "\nWarnings:")
	}
	for _, warning := range overview.Warnings {
		fmt.Fprintln(w, app.OneLine(warning.Message, math.MaxInt))
	}
	if overview.Scope == fleet.ScopeHost {
		fmt.Fprintln(w, "\nThis covers one host, because the config has no shared state store.")
	}
}

func printHostTable(w io.Writer, overview fleet.Overview) {
	t := app.NewTable(w, "host", "pid", "version", "health", "uptime", "memory", "config", "busy", "processes")
	for _, h := range overview.Hosts {
		health := h.Health
		if health == fleet.HealthLost {
			health += " for " + wholeSeconds(overview.At.Sub(h.SeenAt).Seconds())
		}
		lines := slicex.Map(h.Processes, processLine)
		t.AppendRow(table.Row{
			app.OneLine(h.Name, 64), h.PID, app.OneLine(cmp.Or(h.Version, "-"), 24), health, wholeSeconds(h.UptimeSeconds),
			fmt.Sprintf("%d MiB", h.MemoryBytes>>20), h.Config, fmt.Sprintf("%d/%d", h.Busy, h.Slots), strings.Join(lines, "\n"),
		})
	}
	t.Render()
}

func processLine(p fleet.HostProcess) string {
	line := fmt.Sprintf("%s: %s %d/%d", p.Process, p.State, p.Busy, p.Slots)
	if p.Stuck > 0 {
		line += fmt.Sprintf(", %d stuck", p.Stuck)
	}
	if p.Reason != "" && p.Reason != "it is "+p.State {
		line += " (" + app.ErrorLine(p.Reason, 80) + ")"
	}
	return app.OneLine(line, math.MaxInt)
}

func printLongest(w io.Writer, hosts []fleet.HostStatus) {
	t := app.NewTable(w, "host", "pid", "process", "job", "type", "running for")
	for _, h := range hosts {
		for _, job := range h.Longest {
			if job.RunningSeconds >= 1 && h.Health != fleet.HealthLost {
				t.AppendRow(table.Row{app.OneLine(h.Name, 64), h.PID, job.Process, app.QuoteUnsafe(job.ID), app.OneLine(job.Type, 64), wholeSeconds(job.RunningSeconds)})
			}
		}
	}
	if t.Length() > 0 {
		fmt.Fprintln(w, "\nLongest-running jobs:")
		t.Render()
	}
}

func wholeSeconds(seconds float64) string { return (time.Duration(seconds) * time.Second).String() }
