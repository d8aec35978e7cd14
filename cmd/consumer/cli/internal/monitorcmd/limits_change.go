package monitorcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/ops/limits"
	"github.com/goconsumer/consumer/internal/wiring"
)

func setLimitCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set --process=NAME --key=KEY",
		Short: "Give one tenant or job type its own limit on all hosts",
		Long: "Give one tenant or job type its own limit on all hosts.\n\n" +
			"The value lasts until it is reset. A limit that you do not name stays as it is.",
		Example: "  consumer limits set --process=orders --key=acme --concurrency=10\n" +
			"  consumer limits set --process=orders --key=acme --rate=600 --per=1m",
	}
	var given keylimit.Value
	cmd.Flags().IntVar(&given.Concurrency, "concurrency", 0, "jobs of the key that may run at once")
	cmd.Flags().IntVar(&given.Rate, "rate", 0, "jobs of the key that may start in each period")
	app.DurationVar(cmd.Flags(), &given.Per, "per", 0, "period of --rate (default: that of the process)")
	return changeLimitCommand(p, cmd, func(ctx context.Context, deps *limits.Deps, process, key string) error {
		hasConcurrency, hasRate := cmd.Flags().Changed("concurrency"), cmd.Flags().Changed("rate")
		switch {
		case !hasRate && given.Per != 0:
			return app.UsageErrorf("--per needs --rate")
		case !hasConcurrency && !hasRate:
			return app.UsageErrorf("limits set needs --concurrency or --rate")
		case (hasConcurrency && given.Concurrency < 1) || (hasRate && given.Rate < 1):
			return app.UsageErrorf("a limit must be at least 1; to stop the jobs of a key, open its circuit breaker")
		}
		return limits.Amend(ctx, deps, process, key, given)
	})
}

func resetLimitCommand(p *app.Program) *cobra.Command {
	return changeLimitCommand(p, &cobra.Command{
		Use:     "reset --process=NAME --key=KEY",
		Short:   "Return one tenant or job type to the limits of its process",
		Example: "  consumer limits reset --process=orders --key=acme",
	}, limits.Reset)
}

// changeLimitCommand prints the limits that apply to the key after the change.
func changeLimitCommand(p *app.Program, cmd *cobra.Command, change func(ctx context.Context, deps *limits.Deps, process, key string) error) *cobra.Command {
	var query limits.Query
	cmd.Args = app.NoArgs
	app.AddProcessFlag(cmd, &query.Process, "")
	addKeyFlag(cmd, &query.Key)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if query.Key == "" {
			return app.UsageErrorf("%s needs --key", app.CommandName(cmd))
		}
		return nil
	}
	return app.Report(p, cmd, printLimits, func(ctx context.Context, service *wiring.Service) ([]limits.Usage, error) {
		if query.Process == "" {
			return nil, app.UnnamedProcessError(service.Config())
		}
		err := change(ctx, service.ForLimits(), query.Process, query.Key)
		if err != nil {
			return nil, app.BrokerError(err)
		}
		all, err := limits.List(ctx, service.ForLimits(), query)
		if errors.Is(err, errors.ErrUnsupported) { // A key is also reset after its process has lost its limits.
			return []limits.Usage{}, nil
		}
		return all, app.BrokerError(err)
	})
}
