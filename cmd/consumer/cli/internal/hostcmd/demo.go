package hostcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

// demoTimeout bounds the demo, which normally takes about two seconds.
const demoTimeout = 45 * time.Second

func demoCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run sample jobs on embedded brokers, with no set-up",
		Example: `  consumer demo
  consumer demo --ui`,
		Args: app.NoArgs,
	}
	ui := cmd.Flags().Bool("ui", false, "keep sample jobs running and serve the dashboard")
	listen := cmd.Flags().String("listen", "", "with --ui: address as host:port (default: "+config.DefaultAdminListen+", or a free port)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !cmd.Flags().Changed("log-level") {
			p.Logger = slog.New(slog.DiscardHandler) // logs would bury the summary
		}
		if *ui {
			return demoUI(cmd.Context(), p, cmd.OutOrStdout(), *listen)
		}
		if *listen != "" {
			return app.UsageErrorf("--listen needs --ui")
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), demoTimeout)
		defer cancel()
		d := &demo{program: p, out: cmd.OutOrStdout(), tally: newDemoTally(), kinds: demoKinds()}
		return d.run(ctx)
	}
	return cmd
}

// demo publishes sample jobs to each embedded broker, consumes them, and checks the engines'
// events against the brokers' queue statistics.
type demo struct {
	program *app.Program
	service *wiring.Service
	out     io.Writer
	tally   *demoTally
	kinds   []demoKind
}

// demoConfig has one process on each embedded broker.
const demoConfig = `
transports:
  redis: {url: "embedded://redis"}
  kafka: {url: "embedded://kafka"}
defaults:
  concurrency: 8
  handler_timeout: 300ms
  retry: {type: exponential, max_attempts: 3, base_delay: 100ms, multiplier: 2, max_delay: 1s, jitter: 0}
processes:
  demo-redis: {transport: redis, queue: demo}
  demo-kafka: {transport: kafka, queue: demo}
`

func (d *demo) run(ctx context.Context) (err error) {
	d.service, err = openDemo(d.program, []byte(demoConfig), d.registry)
	if err != nil {
		return err
	}
	defer d.service.Close()
	published, err := d.consume(ctx)
	if err != nil {
		return err
	}
	return d.summarize(ctx, published)
}

// openDemo opens a service on a built-in config that ignores the environment.
func openDemo(p *app.Program, text []byte, registry func() (*core.Registry, error)) (*wiring.Service, error) {
	noEnv := func(string) (string, bool) { return "", false }
	cfg, err := config.Parse("demo", text, config.Options{Transports: p.Transports(), LookupEnv: noEnv})
	if err != nil {
		return nil, err
	}
	options := p.ServiceOptions(host.RoleHost)
	options.Registry, err = registry()
	if err != nil {
		return nil, err
	}
	return wiring.Open(cfg, options)
}

func (d *demo) registry() (*core.Registry, error) {
	registry := core.NewRegistry()
	for _, kind := range d.kinds {
		if kind.handler != nil {
			if err := registry.Handle(kind.jobType, kind.handler); err != nil {
				return nil, err
			}
		}
	}
	return registry, nil
}

// consume runs the host, publishes the messages and stops the host when all have finished.
func (d *demo) consume(ctx context.Context) (published int, _ error) {
	processes := d.service.Config().Processes
	running, err := d.service.Runner.NewHost(processes, host.RunOptions{Listeners: []core.Listener{d.tally.listen}})
	if err != nil {
		return 0, err
	}
	d.printIntro()
	hosting, stop := context.WithCancelCause(ctx)
	defer wait.Start(ctx, func(ctx context.Context) { stop(running.Run(ctx)) })() // an early exit becomes the cause of hosting
	for _, process := range processes {
		n, err := d.publish(ctx, process.Name)
		if err != nil {
			return 0, fmt.Errorf("publish the sample jobs on %s: %w", process.Transport, err)
		}
		published += n
	}
	return published, d.awaitAll(hosting, published)
}

// publish bypasses the checks of a publisher, because one message is malformed.
func (d *demo) publish(ctx context.Context, process string) (published int, _ error) {
	messages, err := demoMessages(d.kinds)
	if err != nil {
		return 0, err
	}
	port, err := d.service.Publishers.Port(ctx, process)
	if err != nil {
		return 0, err
	}
	return len(messages), errors.Join(port.Publish(ctx, messages)...)
}

// awaitAll waits for all published jobs to finish, with a progress bar on a terminal.
func (d *demo) awaitAll(ctx context.Context, published int) error {
	var bars *mpb.Progress
	var bar *mpb.Bar
	if stderr := d.program.Process.Stderr; app.IsTerminal(stderr) {
		bars = mpb.New(mpb.WithOutput(stderr), mpb.WithWidth(48))
		bar = bars.AddBar(int64(published), mpb.PrependDecorators(decor.Name("jobs ended "), decor.CountersNoUnit("%d / %d")))
		defer bars.Shutdown()
	}
	for d.tally.total() < published {
		if bar != nil {
			bar.SetCurrent(int64(d.tally.total()))
		}
		select {
		case <-d.tally.ended:
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
				return fmt.Errorf("only %d of %d jobs ended within %s: run consumer demo --log-level=debug and look at the log", d.tally.total(), published, demoTimeout)
			}
			return context.Cause(ctx)
		}
	}
	if bar != nil {
		bar.SetCurrent(int64(published))
		bars.Wait()
	}
	return nil
}

func (d *demo) printIntro() {
	const expired, malformed = 2, 1
	total := expired + malformed + slicex.Sum(d.kinds, func(kind demoKind) int { return kind.count })
	fmt.Fprintf(d.out, "%d sample jobs each on an embedded Redis and an embedded Kafka, with the same handlers.\nMany of them fail on purpose:\n\n", total)
	t := app.NewTable(d.out, "type", "jobs", "what it does")
	for _, kind := range d.kinds {
		t.AppendRow([]any{kind.jobType, kind.count, kind.description})
	}
	t.AppendRow([]any{"demo.success", expired, "is past its deadline: discarded as expired"})
	t.AppendRow([]any{"(malformed)", malformed, "is not an envelope: dead letter with the raw bytes"})
	t.Render()
	fmt.Fprintln(d.out)
}

// conclusion is a format string that takes the program's name.
const conclusion = `
The same handlers ran on two brokers, and no job was lost. Errors, panics and
timeouts were retried. The jobs that were made to fail for good are kept as dead
letters, which you could list and replay.

Next:
  %[1]s demo --ui          watch jobs in the dashboard
  %[1]s init --go ../shop  create a project with your own handlers
`

func (d *demo) printConclusion() {
	name := d.program.Opts.Name
	// go run puts its programs into the build cache or a directory named after it.
	executable, _ := os.Executable()
	if filepath.Base(executable) == "consumer" && strings.Contains(executable, "go-build") {
		name = "go run ./cmd/consumer"
	}
	fmt.Fprintf(d.out, conclusion, name)
}

// summarize prints the outcomes. It fails if they disagree with the published count or the
// queue statistics.
func (d *demo) summarize(ctx context.Context, published int) error {
	tally := d.tally
	tally.mu.Lock()
	defer tally.mu.Unlock()
	success, discarded, dead := tally.outcomes[core.OutcomeSuccess], tally.outcomes[core.OutcomeDiscarded], tally.outcomes[core.OutcomeDead]

	t := app.NewTable(d.out, "outcome", "jobs")
	t.AppendRow([]any{"success", success})
	t.AppendRow([]any{"discarded", discarded})
	for _, reason := range slices.Sorted(maps.Keys(tally.reasons)) {
		t.AppendRow([]any{"dead: " + reason, tally.reasons[reason]})
	}
	t.Render()
	fmt.Fprintf(d.out, "\nintermediate outcomes: %s, %s\n", app.Counted(tally.outcomes[core.OutcomeRequeued], "retry", "retries"), app.Counted(tally.outcomes[core.OutcomeDeferred], "deferral", "deferrals"))

	var waiting, stored int64
	for _, process := range d.service.Config().Processes {
		stats, err := d.service.Queues.Inspect(ctx, process.Name)
		if err != nil {
			return fmt.Errorf("inspect the embedded %s: %w", process.Transport, err)
		}
		waiting += known(stats.Ready) + known(stats.Delayed) + known(stats.InFlight)
		stored += known(stats.Dead)
	}
	switch {
	case published != success+discarded+dead:
		return fmt.Errorf("the summary does not add up: %d published, %d ended", published, success+discarded+dead)
	case waiting != 0 || stored != int64(dead):
		return fmt.Errorf("the brokers hold %d waiting jobs and %d dead letters, the summary says 0 and %d", waiting, stored, dead)
	}
	d.printConclusion()
	// Scripts read the totals from the last line.
	fmt.Fprintf(d.out, "\ndemo: published=%d success=%d discarded=%d dead=%d\n", published, success, discarded, dead)
	return nil
}

// known returns a count, or 0 if the broker does not report it.
func known(count *int64) int64 { return *cmp.Or(count, new(int64)) }
