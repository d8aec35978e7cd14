package monitorcmd

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/wiring"
)

func historyCommand(p *app.Program) *cobra.Command {
	query := history.Query{ByType: true}
	cmd := &cobra.Command{
		Use:   "history",
		Short: "Show throughput, failures, backlog and timings over time",
		Long: `Show what all hosts have done, by process and job type. It needs a shared state store.
The failed column counts attempts, including the last one of each dead job. JSON output has every step.`,
		Example: `  consumer history
  consumer history --range=1w --process=orders --type=order.paid -o json`,
		Args: app.NoArgs,
	}
	cmd.Flags().StringVar(&query.Range, "range", "1h", "5m, 1h, 1d or 1w")
	app.AddProcessFlag(cmd, &query.Process, app.AllByDefault)
	app.AddTypeFilterFlag(cmd, &query.Type, "exact, because each type has its own series")
	cmd.PreRunE = func(*cobra.Command, []string) error { return app.RefuseEmpty(cmd, "range", "process", "type") }
	return app.Report(p, cmd, printHistory, func(ctx context.Context, service *wiring.Service) (history.Timeline, error) {
		if app.IsPattern(query.Type) {
			p.Notice("history takes --type=%s literally; without --type it has a row for each type", query.Type)
		}
		timeline, err := service.History.Read(ctx, query)
		return timeline, app.StoreError(err)
	})
}

func printHistory(w io.Writer, h history.Timeline) {
	fmt.Fprintf(w, "All hosts from %s to %s\n\n", h.From.Format(time.RFC3339), h.To.Format(time.RFC3339))
	printTrends(w, h.Points)
	fmt.Fprintln(w)
	t := app.NewTable(w, "process", "type", "completed", "discarded", "dead", "failed", "wait p50", "wait p95", "run p50", "run p95")
	appendRow := func(process, jobType string, f history.Figures) {
		t.AppendRow(table.Row{
			process, app.OneLine(jobType, 60), f.Completed, f.Discarded, f.Dead, f.Failed,
			shortTime(f.WaitP50Seconds), shortTime(f.WaitP95Seconds), shortTime(f.RunP50Seconds), shortTime(f.RunP95Seconds),
		})
	}
	for _, process := range h.Processes {
		types := slices.DeleteFunc(slices.Clone(h.Types), func(row history.TypeFigures) bool { return row.Process != process.Process })
		if len(types) != 1 {
			appendRow(process.Process, "(all)", process.Figures)
		}
		for _, row := range types {
			appendRow(row.Process, row.Type, row.Figures)
		}
	}
	if len(h.Processes) > 1 {
		appendRow("(all)", "(all)", h.Total)
	}
	t.Render()
}

// printTrends draws the peaks of the series, with several steps per character if needed.
func printTrends(w io.Writer, points []history.TimelinePoint) {
	const maxWidth = 61
	for _, trend := range []struct {
		name  string
		value func(history.TimelinePoint) float64 // negative = unknown
	}{
		{"finished/s", func(p history.TimelinePoint) float64 { return p.Rate }},
		{"failed/s", func(p history.TimelinePoint) float64 { return p.FailureRate }},
		{"ready", func(p history.TimelinePoint) float64 {
			if p.Ready == nil {
				return -1
			}
			return float64(*p.Ready)
		}},
	} {
		var values []float64
		highest := -1.0
		for some := range slices.Chunk(points, len(points)/(maxWidth+1)+1) {
			peak := -1.0
			for _, point := range some {
				peak = max(peak, trend.value(point))
			}
			highest = max(highest, peak)
			if peak < 0 {
				peak = math.NaN()
			}
			values = append(values, peak)
		}
		if highest >= 0 {
			fmt.Fprintf(w, "%-10s  %s  max %.10g\n", trend.name, sparkline(values, len(values)), math.Round(highest*1000)/1000)
		}
	}
}

// shortTime formats seconds with three digits, or as "-" if unknown.
func shortTime(seconds *float64) string {
	if seconds == nil {
		return "-"
	}
	d, unit := time.Duration(*seconds*float64(time.Second)), time.Microsecond
	for d >= 1000*unit && unit < time.Second {
		unit *= 10
	}
	return d.Round(unit).String()
}
