package controlcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

const pauseScope = `This applies to every host, including those that start later. On RabbitMQ and Kafka that needs
a state store. Without one, it applies to the host at the config's admin address.`

// pauseResult is the output of pause or resume for one process.
type pauseResult struct {
	fleet.Override
	State string `json:"state"`
	Where string `json:"where"` // all hosts, or a host's admin address
}

func pauseCommand(p *app.Program, action, short string, change fleet.ChangeFunc) *cobra.Command {
	cmd := &cobra.Command{
		Use:     action + " --process=NAME[,NAME…]",
		Short:   short,
		Long:    short + ".\n\n" + pauseScope,
		Example: "  consumer " + action + " --process=orders",
		Args:    app.NoArgs,
	}
	app.AddProcessesFlag(cmd, new([]string), "")
	app.AddOutputFlag(cmd)
	needsAllHosts := cmd.Flags().Bool("all-hosts", false, "fail if only one host can be reached")
	apply := func(ctx context.Context, service *wiring.Service, name string) (pauseResult, error) {
		result, err := change(service.Fleet, ctx, name)
		isOutOfReach := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrEmbedded)
		if !isOutOfReach || *needsAllHosts {
			return pauseResult{Override: result, State: action + "d", Where: "all hosts"}, err
		}
		process, err := service.Process(name)
		if err != nil {
			return pauseResult{}, err
		}
		answer, err := callAdminAPI(ctx, p, action, service.Settings, process)
		result = fleet.Override{Process: name, Scope: fleet.ScopeHost, Paused: action == "pause"}
		return pauseResult{Override: result, State: answer.State, Where: answer.Where}, err
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return changeEach(p, cmd, apply, printPauses) }
	return cmd
}

func printPauses(w io.Writer, results []pauseResult) {
	for _, r := range results {
		name := app.QuoteUnsafe(r.Process)
		switch {
		case r.Scope == fleet.ScopeHost:
			fmt.Fprintf(w, "%s: %s (%s)\n", name, r.State, r.Where)
			fmt.Fprintf(w, "%s: no other host is affected; to reach all, give them a shared state store\n", name)
		case r.Hosts+r.LostHosts == 0:
			fmt.Fprintf(w, "%s: %s on all hosts\n", name, r.State)
		default:
			fmt.Fprintf(w, "%s: %s on all hosts (%s)\n", name, r.State, complianceText(r.Override))
		}
	}
}
