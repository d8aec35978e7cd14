package monitorcmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/concurrency"
)

func limitsCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "limits",
		Short:   "Show concurrency limits with their busiest keys",
		Example: "  consumer limits\n  consumer limits --process=reports -o json",
	}
	var process string
	app.AddProcessFlag(cmd, &process, app.AllByDefault)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := app.RefuseEmpty(cmd, "process"); err != nil {
			return err
		}
		// An argument is a hidden spelling of --process.
		hasProcessTwice := len(args) == 1 && process != ""
		if len(args) > 1 || hasProcessTwice {
			return app.UsageErrorf("limits takes at most one process name: write --process=NAME")
		}
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		all, err := service.Concurrency.List(cmd.Context(), cmp.Or(process, cmd.Flags().Arg(0)))
		if err != nil {
			return app.BrokerError(err)
		}
		return app.Render(cmd, *output, all, printLimits)
	}
	return cmd
}

func printLimits(w io.Writer, all []concurrency.Usage) {
	if len(all) == 0 {
		fmt.Fprintln(w, "no process has a concurrency_limit")
		return
	}
	t := app.NewTable(w, "process", "by", "key", "running", "limit", "waiting", "postponed")
	for _, usage := range all {
		keys := usage.Keys
		if len(keys) == 0 {
			keys = []concurrency.KeyUsage{{}}
		}
		for _, k := range keys {
			t.AppendRow(table.Row{usage.Process, cmp.Or(usage.By, "-"), cmp.Or(app.QuoteUnsafe(k.Key), "-"), k.Running, usage.Limit, k.Waiting, k.Postponed})
		}
	}
	t.Render()
}
