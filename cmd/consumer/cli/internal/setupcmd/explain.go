package setupcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
)

func explainCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "explain [--process=NAME]",
		Short:   "Show a process's broker objects, retry schedule and outcomes",
		Long:    "Show a process's broker objects, retry schedule and outcomes. No broker is needed.",
		Example: "  consumer explain --process=orders",
		Args:    app.NoArgs,
	}
	app.AddProcessFlag(cmd, new(string), app.OnlyEnabledByDefault)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		service, process, err := p.OpenProcessToRead(cmd, host.RoleHost)
		if err != nil {
			return err
		}
		explanation, err := describe.Explain(service.Roles, process)
		if err != nil {
			return err
		}
		return app.Render(cmd, *output, explanation, printExplanation)
	}
	return cmd
}

func printExplanation(w io.Writer, e describe.Explanation) {
	fmt.Fprintln(w, app.LinesOf(fmt.Sprintf("Process %s consumes queue %s on %s.", e.Process, e.Queue, e.URL)))
	fmt.Fprintf(w, "Replicas: %d, concurrency: %d, ordering: %s, priority: %s\n", e.Replicas, e.Concurrency, e.Ordering, e.Priority)
	if e.OrderBy != "" {
		fmt.Fprintf(w, "The ordering key is %s.\n", app.QuoteUnsafe(e.OrderBy))
	}
	if e.RetryOrder == core.RetryStrict || e.RetryOrder == keyqueue.RetryHold {
		fmt.Fprintln(w, "The later jobs of a key wait for its retry.")
	}
	if e.FairBy != "" {
		fmt.Fprintf(w, "Jobs take turns by %s.\n", app.QuoteUnsafe(e.FairBy))
	}
	for _, limit := range e.Limits {
		fmt.Fprintln(w, app.LinesOf(limit))
	}
	if len(e.Decoding) > 0 {
		fmt.Fprintf(w, "Decoding: %s\n", app.LinesOf(strings.Join(e.Decoding, ", ")))
	}
	if !e.HasOwnHandlers {
		fmt.Fprintf(w, "Handlers: %s\n", app.LinesOf(cmp.Or(handlerList(e.Handlers), "none")))
	}
	if e.Capabilities != nil {
		fmt.Fprintf(w, "Capabilities: %s\n", capabilityList(e.Capabilities))
		for _, note := range e.Capabilities.Notes {
			fmt.Fprintf(w, "  - %s\n", note)
		}
	}
	if len(e.Topology) > 0 {
		fmt.Fprintln(w, "\nBroker objects")
		t := app.NewTable(w, "kind", "name", "purpose")
		for _, object := range e.Topology {
			t.AppendRow([]any{object.Kind, object.Name, object.Purpose})
		}
		t.Render()
	}
	for _, schedule := range e.Retries {
		printRetries(w, schedule)
	}
	fmt.Fprintln(w, "\nOutcomes")
	t := app.NewTable(w, "when", "then")
	for _, outcome := range e.Outcomes {
		t.AppendRow([]any{outcome.When, outcome.Then})
	}
	t.Render()
}

func printRetries(w io.Writer, schedule describe.RetrySchedule) {
	title := "Retries"
	if schedule.Types != "*" {
		title += " of " + app.LinesOf(schedule.Types)
	}
	if len(schedule.Steps) == 0 {
		fmt.Fprintf(w, "\n%s: none\n", title)
		return
	}
	fmt.Fprintf(w, "\n%s: %d attempts over %s\n", title, schedule.MaxAttempts, formatSpan(schedule.Total))
	t := app.NewTable(w, "attempt", "waits", "since first failure")
	for _, step := range schedule.Steps {
		t.AppendRow([]any{step.Attempt, formatSpan(step.Wait), formatSpan(step.Elapsed)})
	}
	t.Render()
	if more := schedule.MaxAttempts - 1 - len(schedule.Steps); more > 0 {
		fmt.Fprintf(w, "and %d more\n", more)
	}
}

func formatSpan(span describe.Span) string {
	format := func(seconds float64) string {
		if days := seconds / (24 * time.Hour).Seconds(); days >= 3 {
			return fmt.Sprintf("%.1fd", days)
		}
		return units.FormatDuration(time.Duration(seconds * float64(time.Second)).Round(time.Millisecond))
	}
	if span.Min == span.Max {
		return format(span.Min)
	}
	return format(span.Min) + " to " + format(span.Max)
}
