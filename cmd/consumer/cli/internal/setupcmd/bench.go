package setupcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/bench"
)

func benchCommand(p *app.Program) *cobra.Command {
	var opts bench.Options
	cmd := &cobra.Command{
		Use:   "bench --process=NAME",
		Short: "Measure throughput and latency on a process's broker",
		Long: `Measure throughput and latency with jobs that do nothing. bench uses the process's
transport settings on a temporary queue, and removes that queue afterwards.
The process's own jobs are not touched, but its broker is put under load.`,
		Example: "  consumer bench --process=orders --jobs=100000 --size=1KiB",
		Args:    app.NoArgs,
	}
	f := cmd.Flags()
	var name string
	app.AddProcessFlag(cmd, &name, "")
	size := f.String("size", "256", "payload size, for example 256 or 64KiB")
	f.IntVar(&opts.Jobs, "jobs", 20000, "number of jobs for measuring throughput")
	f.IntVar(&opts.Samples, "samples", 200, "number of jobs for measuring latency")
	f.IntVar(&opts.Concurrency, "concurrency", 0, "jobs that run at once (default: the process's setting)")
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		opts.PayloadSize, err = units.ParseSize(*size)
		if err != nil {
			return app.UsageErrorf("--size=%s: %w", *size, err)
		}
		service, process, err := app.OpenAndPick(p, host.RoleHost, func(cfg *config.Config) (*config.Process, error) { return p.PickOne(cfg, name) })
		if err != nil {
			return err
		}
		bar := p.StartProgress("steps", func() (int64, error) { return int64(opts.Steps()), nil })
		opts.Progress = func(done int) { bar.At(done, done) }
		report, err := bench.Run(cmd.Context(), service.Roles, process.Name, opts)
		bar.End()
		// The measurements are printed even if the cleanup has failed.
		if report.ConsumeRate > 0 {
			err = errors.Join(err, app.Render(cmd, *output, report, printBench))
		}
		return app.BrokerError(err)
	}
	return cmd
}

func printBench(w io.Writer, r bench.Report) {
	fmt.Fprintf(w, "%s: %s of %d bytes, concurrency %d\n", r.Process, app.Counted(r.Jobs, "job", "jobs"), r.PayloadSize, r.Concurrency)
	fmt.Fprintf(w, "publish  %.0f jobs/s (confirmed batches)\n", r.PublishRate)
	fmt.Fprintf(w, "consume  %.0f jobs/s (draining a backlog)\n", r.ConsumeRate)
	l := r.Latency
	fmt.Fprintf(w, "latency  p50 %.2f ms, p90 %.2f ms, p99 %.2f ms, max %.2f ms (publish to handler, idle queue)\n", l.P50, l.P90, l.P99, l.Max)
}
