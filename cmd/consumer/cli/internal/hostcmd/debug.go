package hostcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/jobcmd"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/host/jobrequest"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
)

type debugFlags struct {
	// Only the process, type, payload and meta of job come from flags.
	job        jobcmd.PublishFlags
	deadLetter string
	jobOnStdin bool
}

func debugCommand(p *app.Program) *cobra.Command {
	flags := debugFlags{job: jobcmd.PublishFlags{Count: 1}}
	cmd := &cobra.Command{
		Use:   "debug (--type=TYPE [--payload=JSON] | --dead-letter=ID --process=NAME) [-- COMMAND…]",
		Short: "Run one job or dead letter in the foreground, where a debugger works",
		Long: `Run one attempt of a job with the handler of the config, and print its outcome.

The handler has this terminal and no time limit. The job is not published, retried or
tracked, and a dead letter stays where it is. The handler's own effects are real.
COMMAND replaces the command of a worker or exec handler. The exit code is 0 for SUCCESS.`,
		Example: `  consumer debug --type=order.close --payload='{"id":7}'
  consumer debug --dead-letter=job_17 --process=orders
  consumer debug --type=order.close -- node --inspect-brk worker.mjs`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return app.UsageErrorf("debug takes no argument %q: write --dead-letter=ID, or -- before a command", args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return debug(p, cmd, flags, args) },
	}
	f := cmd.Flags()
	app.AddProcessFlag(cmd, &flags.job.Process, "default: the only one that takes the type")
	app.AddJobTypeFlag(cmd, &flags.job.JobType)
	app.AddPayloadFlag(cmd, &flags.job.Payload, "{}")
	app.AddMetaFlag(cmd, &flags.job.Meta)
	f.StringVar(&flags.deadLetter, "dead-letter", "", "run the oldest dead letter with this `id`")
	f.BoolVar(&flags.jobOnStdin, "job-on-stdin", false, "send the job on stdin, for a worker without a library or behind a wrapper")
	return cmd
}

func debug(p *app.Program, cmd *cobra.Command, flags debugFlags, command []string) error {
	for _, other := range []string{"type", "payload", "meta"} {
		if flags.deadLetter != "" && cmd.Flags().Changed(other) {
			return app.UsageErrorf("--dead-letter and --%s cannot be combined", other)
		}
	}
	if flags.deadLetter == "" && flags.job.JobType == "" {
		return app.UsageErrorf("specify --type=TYPE or --dead-letter=ID")
	}
	cfg, err := p.LoadHosted(false)
	if err != nil {
		return err
	}
	process, err := debugProcess(p, cfg, flags)
	if err != nil {
		return err
	}
	service, err := p.Open(cfg, p.ServiceOptions(host.RoleClient))
	if err != nil {
		return err
	}
	job, err := debugJob(cmd, service, process, flags)
	if err != nil {
		return err
	}
	handler, err := service.Runner.ForegroundHandler(process, job.Type, command, builtin.Terminal{
		Stdin: p.Process.Stdin, Stdout: p.Process.Stdout, Stderr: p.Process.Stderr,
		JobOnStdin: flags.jobOnStdin, Logger: p.Logger,
	})
	if err != nil {
		return err
	}
	ctx, err := service.Workflows.Foreground(cmd.Context(), job)
	if err != nil {
		p.Logger.Warn("workflow.unreadable", "error", host.Masked(err), "detail", "the step runs without the results that it needs")
	}
	report := &debugReport{out: cmd.OutOrStdout()}
	ctx = core.WithForegroundCheckpoint(ctx, job.Checkpoint())
	result := core.ResultOf(handler(jobrun.WithReporter(ctx, report), job.WithCheckpoint(core.Checkpoint{})))
	if cmd.Context().Err() != nil {
		return cmd.Context().Err()
	}
	// Outside an engine, a load cannot fail.
	checkpoint, _ := jobrun.LoadCheckpoint(ctx)
	if checkpoint != nil {
		report.print("checkpoint", string(rawjson.ForTerminal(deadops.OneLine(checkpoint))))
	}
	return report.finish(job, result)
}

func debugProcess(p *app.Program, cfg *config.Config, flags debugFlags) (*config.Process, error) {
	if flags.deadLetter == "" && flags.job.Process == "" {
		return jobrequest.ProcessFor(cfg, flags.job.JobType)
	}
	return p.PickOne(cfg, flags.job.Process)
}

func debugJob(cmd *cobra.Command, service *wiring.Service, process *config.Process, flags debugFlags) (job *core.Job, err error) {
	if flags.deadLetter != "" {
		return readDeadLetter(cmd.Context(), service, process, flags.deadLetter)
	}
	flags.job.Payload, err = app.ReadPayload(cmd.Context(), flags.job.Payload, cmd.InOrStdin(), app.InputLimit(process))
	if err != nil {
		return nil, err
	}
	return flags.job.Job()
}

// readDeadLetter returns the job that a replay would run.
func readDeadLetter(ctx context.Context, service *wiring.Service, process *config.Process, id string) (*core.Job, error) {
	letters, err := manage.OpenDeadLetters(ctx, service.ForManage(), process.Name)
	if err != nil {
		return nil, app.BrokerError(err)
	}
	var found *deadletter.Entry
	err = letters.Select(ctx, deadletter.Filter{ID: id, Limit: 1}, func(e *deadletter.Entry) error {
		found = e.For(process.Parser())
		return nil
	})
	switch {
	case err != nil:
		return nil, app.BrokerError(err)
	case found == nil:
		return nil, jobcmd.UnknownDeadLetter(process.Name, id)
	case found.Err != nil:
		return nil, fmt.Errorf("dead letter %q is not a job: %w", id, found.Err)
	}
	revived, err := deadops.Revive(found.Record.Job, time.Now())
	if err != nil {
		return nil, err
	}
	job, err := manage.AsDelivered(ctx, process, revived)
	if err != nil {
		return nil, fmt.Errorf("decode dead letter %q: %w", id, err)
	}
	return job, nil
}

// debugReport prints a job's reports as they arrive.
type debugReport struct {
	mu  sync.Mutex // guards out
	out io.Writer
}

var _ jobrun.Reporter = (*debugReport)(nil)

func (r *debugReport) Progress(done, total int64, data json.RawMessage) {
	r.print("progress", fmt.Sprintf("%d/%d %s", done, total, string(data)))
}

func (r *debugReport) Log(line string) { r.print("log", line) }

func (r *debugReport) Result(value json.RawMessage) {
	r.print("result", string(rawjson.ForTerminal(deadops.OneLine(value))))
}

func (r *debugReport) print(label, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, "%s: %s\n", label, app.LinesOf(strings.TrimSpace(text)))
}

// finish prints the outcome, and returns an error unless it is a success.
func (r *debugReport) finish(job *core.Job, result core.Result) error {
	if result.Err != nil {
		r.print("error", host.Masked(result.Err))
	}
	outcome := result.Status.String()
	if result.HasDelay {
		outcome += " after " + result.Delay.String()
	}
	r.print("job "+app.QuoteUnsafe(job.ID), outcome)
	if result.Status != core.StatusSuccess {
		return app.ErrReported
	}
	return nil
}
