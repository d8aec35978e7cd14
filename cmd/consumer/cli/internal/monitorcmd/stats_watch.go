package monitorcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/ops/observe"
)

// minInterval limits the sampling rate, because each sample sends several commands to every
// broker.
const minInterval = 100 * time.Millisecond

// watchStats implements stats --watch. An interrupt is a normal exit.
func watchStats(p *app.Program, cmd *cobra.Command, o *observe.Observer, output app.OutputFlag, interval time.Duration) error {
	ctx, quit := context.WithCancel(cmd.Context())
	defer quit()
	samples := make(chan []observe.ProcessStats)
	defer wait.Start(ctx, func(ctx context.Context) { watch(ctx, o, interval, samples) })()

	if output == app.OutputTable && app.IsTerminal(p.Process.Stdout) {
		return showStats(ctx, p, quit, interval, samples)
	}
	return printSamples(ctx, p, cmd, output, samples)
}

// watch sends one sample per interval until ctx is done.
func watch(ctx context.Context, o *observe.Observer, interval time.Duration, samples chan<- []observe.ProcessStats) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		all := o.Sample(ctx)
		select {
		case samples <- all:
		case <-ctx.Done():
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// printSamples prints each sample as one line per process, or as a one-line JSON array. Broker
// errors go to stderr when they change.
func printSamples(ctx context.Context, p *app.Program, cmd *cobra.Command, output app.OutputFlag, samples <-chan []observe.ProcessStats) error {
	var previous string
	for {
		var all []observe.ProcessStats
		select {
		case all = <-samples:
		case <-ctx.Done():
			return nil
		}
		var err error
		if output == app.OutputJSON {
			err = json.NewEncoder(rawjson.TerminalWriter(cmd.OutOrStdout())).Encode(all)
		} else {
			err = printLines(cmd.OutOrStdout(), time.Now(), all)
		}
		if err != nil {
			return err
		}
		var messages bytes.Buffer
		_ = reportStatsErrors(p, &messages, all) // keep watching
		if text := messages.String(); text != previous {
			previous = text
			fmt.Fprint(cmd.ErrOrStderr(), text)
		}
	}
}

func printLines(w io.Writer, at time.Time, all []observe.ProcessStats) error {
	for _, s := range all {
		line := fmt.Sprintf("%s process=%s transport=%s queue=%s ready=%v delayed=%v in_flight=%v dead=%v oldest_seconds=%v lag=%v rate=%v paused=%v",
			at.UTC().Format(time.RFC3339), s.Process, s.Transport, s.Queue, app.Dash(s.Ready), app.Dash(s.Delayed), app.Dash(s.InFlight), app.Dash(s.Dead),
			app.Tenths(s.OldestSeconds), app.Dash(s.Lag), app.Tenths(s.Rate), app.Dash(s.Paused))
		if s.Retrying != nil {
			line += fmt.Sprintf(" retrying=%d", *s.Retrying)
		}
		if s.Scope != "" {
			line += fmt.Sprintf(" failure_rate=%v wait_seconds=%v run_seconds=%v scope=%s", app.Tenths(s.FailureRate), app.Decimal(s.WaitSeconds, 6), app.Decimal(s.RunSeconds, 6), s.Scope)
		}
		if _, err := fmt.Fprintln(w, line); err != nil {
			return err
		}
	}
	return nil
}
