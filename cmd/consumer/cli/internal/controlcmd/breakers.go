package controlcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/wiring"
)

func breakersCommand(p *app.Program) *cobra.Command {
	open := changeBreakerCommand(p, (*breaker.Breakers).Open, "close it again after this time", &cobra.Command{
		Use:     "open [KEY] --process=NAME",
		Short:   "Pause the jobs of one type or tenant on all hosts",
		Long:    "Pause the jobs of one type or tenant on all hosts.\n\nThey wait without using attempts until the breaker is closed. Running jobs finish.",
		Example: "  consumer breakers open mail.send --process=orders --for=30m --note='provider maintenance'",
	})
	closing := changeBreakerCommand(p, (*breaker.Breakers).Close, "keep it closed for this time, even if jobs fail", &cobra.Command{
		Use:     "close [KEY] --process=NAME",
		Short:   "Let the jobs of one type or tenant start again",
		Example: "  consumer breakers close mail.send --process=orders",
	})
	list := listBreakersCommand(p)
	return app.Group(&cobra.Command{
		Use:     "breakers",
		Short:   "Show, open and close circuit breakers",
		Example: list.Example + "\n" + open.Example + "\n" + closing.Example,
	}, list, open, closing)
}

func listBreakersCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List the breakers that are open, recovering or held closed",
		Example: "  consumer breakers ls",
		Args:    app.NoArgs,
	}
	var process string
	app.AddProcessFlag(cmd, &process, app.AllByDefault)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		all, err := service.Breakers.List(cmd.Context(), process)
		if err != nil {
			return app.BrokerError(err)
		}
		return app.Render(cmd, *output, all, func(w io.Writer, all []breaker.Status) {
			switch {
			case len(all) > 0:
				printBreakers(w, all)
			case slices.ContainsFunc(service.Config().Processes, func(p *config.Process) bool { return p.CircuitBreaker.Enabled() }):
				fmt.Fprintln(w, "all breakers are closed")
			default:
				fmt.Fprintln(w, "no process has a circuit_breaker")
			}
		})
	}
	return cmd
}

type breakerAction func(*breaker.Breakers, context.Context, breaker.Change) (breaker.Status, error)

func changeBreakerCommand(p *app.Program, action breakerAction, forUsage string, cmd *cobra.Command) *cobra.Command {
	var change breaker.Change
	app.AddProcessFlag(cmd, &change.Process, "")
	app.DurationVar(cmd.Flags(), &change.For, "for", 0, forUsage)
	cmd.Flags().StringVar(&change.Note, "note", "", "text for other operators")
	cmd.PreRunE = func(_ *cobra.Command, args []string) error {
		if len(args) > 1 {
			return app.UsageErrorf("breakers %s takes at most one key", cmd.Name())
		}
		if len(args) == 1 {
			change.Key = &args[0]
		}
		return nil
	}
	printOne := func(w io.Writer, s breaker.Status) { printBreakers(w, []breaker.Status{s}) }
	return app.Report(p, cmd, printOne, func(ctx context.Context, service *wiring.Service) (breaker.Status, error) {
		if change.Process == "" {
			return breaker.Status{}, app.UnnamedProcessError(service.Config())
		}
		status, err := action(service.Breakers, ctx, change)
		if status.Warning != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", app.LinesOf(status.Warning))
		}
		return status, app.BrokerError(err)
	})
}

func printBreakers(w io.Writer, all []breaker.Status) {
	t := app.NewTable(w, "process", "key", "state", "cause", "for", "next", "job", "detail")
	for _, s := range all {
		age := "-"
		if !s.Since.IsZero() {
			age = max(time.Since(s.Since), 0).Round(time.Second).String()
		}
		t.AppendRow(table.Row{
			s.Process, cmp.Or(app.QuoteUnsafe(s.Key), "-"), s.State, cmp.Or(string(s.Cause), "-"), age, nextStep(s),
			cmp.Or(app.QuoteUnsafe(s.JobID), "-"), cmp.Or(app.QuoteUnsafe(s.Detail), "-"),
		})
	}
	t.Render()
}

func nextStep(s breaker.Status) string {
	in := func(t time.Time) string { return max(time.Until(t), 0).Round(time.Second).String() }
	switch {
	case s.Probing:
		return "a probe is running"
	case time.Until(s.ProbeAt) > 0:
		return "probe in " + in(s.ProbeAt)
	case !s.ProbeAt.IsZero():
		return "probe with the next job"
	case !s.Until.IsZero():
		return "ends in " + in(s.Until)
	}
	return "-"
}
