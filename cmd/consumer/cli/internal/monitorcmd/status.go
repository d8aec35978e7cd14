package monitorcmd

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/manifest"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/ops/webhook"
	"github.com/goconsumer/consumer/internal/wiring"
)

// hostStatusTimeout is a little longer than a host's own check may take.
const hostStatusTimeout = 10 * time.Second

func statusCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "List the problems that need an operator",
		Long: `List the problems of stores, brokers, hosts, queues, jobs, workflows and schedules, each with its remedy.
Without a shared state store, this asks the host at the config's admin address.
With --process, it lists the problems of those processes, and of the stores, brokers and hosts that they need.

The exit code is 0 if all is well, 1 if there is a problem, and 3 if none was found but something
could not be checked.`,
		Example: "  consumer status\n  consumer status --process=orders --ignore=paused -o json\n  consumer status --url=redis://localhost:6379",
		Args:    app.NoArgs,
	}
	var names []string
	app.AddProcessesFlag(cmd, &names, app.AllInUseByDefault)
	ignored := cmd.Flags().StringSlice("ignore", nil, "kinds of problems to leave out, whether found or unchecked")
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		for _, kind := range *ignored {
			if !slices.Contains(status.Kinds(), kind) {
				return app.UsageErrorf("--ignore: there is no kind %q%s; the kinds are %s", kind, app.DidYouMean("", kind, status.Kinds()), strings.Join(status.Kinds(), ", "))
			}
		}
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		if err := app.CheckProcessNames(service.Settings, names); err != nil {
			return err
		}
		summary := checkStatus(cmd.Context(), p, service, names)
		if err := cmd.Context().Err(); err != nil {
			return err
		}
		for i, problem := range summary.Problems {
			summary.Problems[i].Command = p.Invocation() + strings.TrimPrefix(problem.Command, "consumer")
			if !p.CanRun(problem.Command) {
				summary.Problems[i].Command = ""
			}
			summary.Problems[i].Remedy = strings.Replace(problem.Remedy, "run: consumer ", "run: "+p.Invocation()+" ", 1)
		}
		summary.Unchecked = append(summary.Unchecked, uncheckedByURL(p, names)...)
		summary = status.Without(summary, *ignored)
		if err := app.Render(cmd, *output, summary, printStatus); err != nil {
			return err
		}
		switch summary.Status {
		case status.OK:
			return nil
		case status.Unknown:
			return &app.ExitError{Code: app.ExitUnchecked, Err: app.ErrReported}
		}
		return app.ErrReported
	}
	return cmd
}

// kindsNeeding has the kinds of problems that cannot be found without a part of a queue.
var kindsNeeding = map[manifest.Part][]string{
	manifest.Broker:  {"broker_down", "previous_address"},
	manifest.Records: {"store_filling", "jobs_lost"},
	manifest.Outbox:  {"outbox_stalled"},
}

// uncheckedByURL lists what --url cannot reach of the named processes, or of all.
func uncheckedByURL(p *app.Program, names []string) (unchecked []status.Unchecked) {
	if p.View == nil {
		return nil
	}
	for _, gap := range p.View.Gaps {
		if names == nil || slices.Contains(names, gap.Queue) {
			unchecked = append(unchecked, status.Unchecked{Kinds: kindsNeeding[gap.Part], Reason: gap.Reason})
		}
	}
	return unchecked
}

// checkStatus prefers the answer of the host at the admin address if that host knows more than this program.
func checkStatus(ctx context.Context, p *app.Program, service *wiring.Service, names []string) status.Summary {
	cfg := service.Config()
	if _, _, err := service.Stores.FleetStore(); err == nil || cfg.Admin == nil {
		return webhook.Annotate(ctx, service.Stores, status.CheckProcesses(ctx, service.ForStatus(), names))
	}
	own := make(chan status.Summary, 1)
	ctx, cancel := context.WithTimeout(ctx, hostStatusTimeout)
	defer cancel()
	// The local check starts at once, so that a host that hangs does not double the time.
	go func() { own <- status.CheckProcesses(ctx, service.ForStatus(), names) }()
	var summary status.Summary
	err := p.AskHost(ctx, cfg, http.MethodGet, "/status", &summary)
	if err == nil {
		cancel()
		<-own
		return status.OfProcesses(summary, names)
	}
	summary = <-own
	// A host can refuse the request, for example for a wrong token.
	if !host.IsUnreachable(err) {
		summary.Unchecked = append(summary.Unchecked, status.Unchecked{Kinds: []string{"process_failing"}, Reason: host.Masked(err)})
		return summary
	}
	summary.Problems = slices.Insert(summary.Problems, 0, status.Problem{
		ID: "host_lost:" + cfg.Admin.Listen, Kind: "host_lost", Severity: status.Critical, Subject: cfg.Admin.Listen, Message: host.Masked(err),
		Remedy: "start the host, or correct the admin section", Page: "#/hosts", Command: "consumer run --all",
	})
	return summary
}

func printStatus(w io.Writer, summary status.Summary) {
	switch summary.Status {
	case status.OK:
		fmt.Fprintln(w, "No problems.")
	case status.Unknown:
		fmt.Fprintln(w, "No problem was found, but not everything could be checked.")
	default:
		t := app.NewTable(w, "severity", "kind", "problem")
		for _, problem := range summary.Incidents {
			lines := []string{app.OneLine(problem.Message, math.MaxInt), "  fix: " + app.OneLine(problem.Remedy, math.MaxInt)}
			if problem.Command != "" {
				lines = append(lines, "  run: "+app.OneLine(problem.Command, math.MaxInt))
			}
			lines = append(lines, "  id:  "+app.OneLine(problem.ID, math.MaxInt)+timesOf(problem))
			t.AppendRow(table.Row{problem.Severity, problem.Kind, strings.Join(lines, "\n")})
		}
		t.Render()
	}
	if len(summary.Unchecked) > 0 {
		fmt.Fprintln(w, "\nNot checked:")
	}
	for _, unchecked := range summary.Unchecked {
		fmt.Fprintln(w, app.OneLine(strings.Join(unchecked.Kinds, ", ")+": "+unchecked.Reason, math.MaxInt))
	}
}

func timesOf(incident status.Incident) (text string) {
	if !incident.Since.IsZero() {
		text += "  since " + incident.Since.Local().Format(timeLayout)
	}
	if !incident.SilencedUntil.IsZero() {
		text += "  silenced until " + incident.SilencedUntil.Local().Format(timeLayout)
	}
	return text
}
