package monitorcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/wiring"
)

func statsCommand(p *app.Program) *cobra.Command {
	var names []string
	var watch bool
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "stats",
		Short: "Count ready, delayed, running and dead jobs",
		Long: `Count the jobs of each process. A dash means that the number is unknown. Delayed jobs include
retrying ones. Running counts the handlers that run on live hosts. In flight counts all jobs that workers
have taken: running, prefetched, waiting for a limit, or left by a lost host.
Waiting counts the ready and in-flight jobs that a limit or circuit breaker holds back.
Rates and times cover the last seconds. The scope column says which hosts they cover: fleet means
all hosts, and needs a state store on Redis or PostgreSQL. host means only the host that answers.
Below the table are the Redis and PostgreSQL queues that have jobs but no process.`,
		Example: `  consumer stats
  consumer stats --process=orders --watch`,
		Args: app.NoArgs,
	}
	app.AddProcessesFlag(cmd, &names, app.AllInUseByDefault)
	cmd.Flags().BoolVar(&watch, "watch", false, "keep refreshing; q quits on a terminal")
	app.DurationVar(cmd.Flags(), &interval, "interval", time.Second, "refresh interval of --watch")
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case interval < minInterval:
			return app.UsageErrorf("--interval=%s is too short: at least %s", interval, minInterval)
		case !watch && cmd.Flags().Changed("interval"):
			return app.UsageErrorf("--interval is for stats --watch")
		}
		service, picked, err := p.OpenProcessesInUse(cmd.Context(), names)
		if err != nil {
			return err
		}
		if watch {
			return watchStats(p, cmd, observe.NewObserver(service.ForObserve(), service.Queues.Samples(), picked), *output, interval)
		}
		all := observe.NewObserver(service.ForObserve(), service.Queues.FreshSamples(), picked).SampleWithRate(cmd.Context())
		printAll := func(w io.Writer, all []observe.ProcessStats) {
			printStats(w, all)
			for _, line := range waitingLines(all) {
				fmt.Fprintln(cmd.ErrOrStderr(), line) // stdout has only the table
			}
		}
		if err := app.Render(cmd, *output, all, printAll); err != nil {
			return err
		}
		err = reportStatsErrors(p, cmd.ErrOrStderr(), all)
		if err == nil && len(names) == 0 {
			reportUnservedQueues(p, cmd, service)
		}
		return err
	}
	return cmd
}

// reportUnservedQueues names the queues that have jobs but no row in the table. The doctor reports why a search fails.
func reportUnservedQueues(p *app.Program, cmd *cobra.Command, service *wiring.Service) {
	const patience, timeout = time.Second, 5 * time.Second
	ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
	defer cancel()
	for _, process := range observe.OnePerTransport(service.Config().Processes) {
		found, _, _ := observe.SearchTransport(ctx, service.ForObserve(), process, patience)
		for _, queue := range found {
			cmd.PrintErrf("%s: %s\n", p.Opts.Name, queue)
		}
	}
}

func printStats(w io.Writer, all []observe.ProcessStats) {
	t := app.NewTable(w, "process", "transport", "queue", "ready", "delayed", "running", "dead", "oldest_seconds", "lag", "rate", "paused",
		"retrying", "failure_rate", "wait", "run", "scope", "in_flight", "waiting")
	for _, s := range all {
		t.AppendRow([]any{
			s.Process, s.Transport, s.Queue, app.Dash(s.Ready), app.Dash(s.Delayed), app.Dash(s.Running), app.Dash(s.Dead),
			app.Tenths(s.OldestSeconds), app.Dash(s.Lag), app.Tenths(s.Rate), app.Dash(s.Paused),
			app.Dash(s.Retrying), app.Tenths(s.FailureRate), shortTime(s.WaitSeconds), shortTime(s.RunSeconds), cmp.Or(s.Scope, "-"), app.Dash(s.InFlight), waitingJobs(s),
		})
	}
	t.Render()
}

// waitingLines has a line for each process and reason, and describes the keys of keyed queues.
func waitingLines(all []observe.ProcessStats) (lines []string) {
	for _, s := range all {
		for _, r := range cmp.Or(s.Waiting, &core.Waiting{}).Reasons {
			lines = append(lines, fmt.Sprintf("%s: %s; the oldest for %s", s.Process, observe.DescribeWaiting(r, app.QuoteUnsafe), shortAge(&r.OldestSeconds)))
		}
		for _, line := range observe.DescribeKeys(s.Keys, app.QuoteUnsafe, func(seconds float64) string { return fmt.Sprint(shortAge(&seconds)) }) {
			lines = append(lines, s.Process+": "+line)
		}
	}
	return lines
}

func waitingJobs(s observe.ProcessStats) any {
	if s.Waiting == nil {
		return "-"
	}
	return s.Waiting.Jobs
}

// reportStatsErrors prints missing queues and broker errors. Only the latter fail the command.
func reportStatsErrors(p *app.Program, stderr io.Writer, all []observe.ProcessStats) error {
	var failed error
	for _, s := range all {
		if s.Missing {
			fmt.Fprintf(stderr, "%s: process %s: queue %s does not exist yet: declare it, or let run or publish do it with amqp.declare: auto\n", p.Opts.Name, s.Process, s.Queue)
		}
		if s.Err != nil {
			failed = s.Err
			fmt.Fprintf(stderr, "%s: process %s: %s\n", p.Opts.Name, s.Process, host.Masked(s.Err))
		}
	}
	if failed == nil {
		return nil
	}
	return &app.ExitError{Code: app.ExitCode(app.BrokerError(failed)), Err: app.ErrReported}
}
