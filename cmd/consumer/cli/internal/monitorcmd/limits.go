package monitorcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/ops/limits"
	"github.com/goconsumer/consumer/internal/wiring"
)

func limitsCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "limits",
		Short: "Show concurrency and rate limits, and change those of single keys",
		Long: "Show concurrency and rate limits, and change those of single keys.\n\n" +
			"It lists the busiest keys, and then the idle ones that have their own value.",
		Example: "  consumer limits\n  consumer limits --process=reports -o json\n  consumer limits --process=reports --key=acme",
		Args:    cobra.ArbitraryArgs,
	}
	cmd.AddCommand(setLimitCommand(p), resetLimitCommand(p))
	var query limits.Query
	app.AddProcessFlag(cmd, &query.Process, app.AllByDefault)
	addKeyFlag(cmd, &query.Key)
	app.AddLimitFlag(cmd, &query.Idle, limits.DefaultIdle, "idle keys of each limit; "+app.ZeroMeansAll)
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if err := cmp.Or(app.RefuseEmpty(cmd, "process", "key"), app.CheckLimit(query.Idle)); err != nil {
			return err
		}
		// An argument is a hidden spelling of --process.
		hasProcessTwice := len(args) == 1 && query.Process != ""
		if len(args) > 1 || hasProcessTwice {
			return app.UsageErrorf("limits takes set, reset or at most one process name: write --process=NAME")
		}
		query.Process = cmp.Or(query.Process, cmd.Flags().Arg(0))
		return nil
	}
	printAll := func(w io.Writer, all []limits.Usage) {
		printLimits(w, all)
		if query.Key == "" {
			printOmitted(w, all)
		}
	}
	return app.Report(p, cmd, printAll, func(ctx context.Context, service *wiring.Service) ([]limits.Usage, error) {
		all, err := limits.List(ctx, service.ForLimits(), query)
		return all, app.BrokerError(err)
	})
}

func addKeyFlag(cmd *cobra.Command, key *string) {
	cmd.Flags().StringVar(key, "key", "", "one job type, or one value of the limit's by")
}

func printLimits(w io.Writer, all []limits.Usage) {
	if len(all) == 0 {
		fmt.Fprintln(w, "no process has a concurrency_limit or a rate_limit")
		return
	}
	t := app.NewTable(w, "process", "by", "key", "running", "limit", "waiting", "postponed", "kind", "value")
	for _, usage := range all {
		keys := usage.Keys
		if len(keys) == 0 {
			keys = []limits.KeyUsage{{Limit: usage.Limit, PerSeconds: usage.PerSeconds}}
		}
		for _, k := range keys {
			running, limit, value := "-", strconv.Itoa(k.Limit), "default"
			if usage.Kind == limits.Rate {
				limit += "/" + formatPeriod(k.PerSeconds)
			} else {
				running = strconv.Itoa(*cmp.Or(k.Running, new(0)))
			}
			if k.Own {
				value = "own"
			}
			t.AppendRow(table.Row{usage.Process, cmp.Or(usage.By, "-"), cmp.Or(app.QuoteUnsafe(k.Key), "-"), running, limit, k.Waiting, k.Postponed, usage.Kind, value})
		}
	}
	t.Render()
}

// formatPeriod leaves out the zeros of 1m0s and 1h0m0s.
func formatPeriod(seconds float64) string {
	period := time.Duration(seconds * float64(time.Second)).Round(time.Microsecond)
	switch {
	case period%time.Hour == 0:
		return fmt.Sprintf("%dh", period/time.Hour)
	case period%time.Minute == 0:
		return fmt.Sprintf("%dm", period/time.Minute)
	}
	return period.String()
}

func printOmitted(w io.Writer, all []limits.Usage) {
	for _, usage := range all {
		omitted := usage.OwnKeys
		for _, k := range usage.Keys {
			if k.Own {
				omitted--
			}
		}
		if omitted > 0 {
			fmt.Fprintf(w, "%d more keys of %s have their own %s; list them with --limit=0\n", omitted, usage.Process, usage.Kind)
		}
	}
}
