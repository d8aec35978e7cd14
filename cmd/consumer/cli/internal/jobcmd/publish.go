package jobcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/host/jobrequest"
)

// publishBatch is how many jobs are confirmed in one round trip.
const publishBatch = 256

// publishBatchBytes ends a batch early, which bounds memory for large jobs.
const publishBatchBytes = 16 << 20

// confirmGrace is how long the batch in flight may continue after the first signal. Cancelling
// it leaves unknown which jobs were stored.
const confirmGrace = 5 * time.Second

// PublishFlags describe the jobs of a publish or debug command.
type PublishFlags struct {
	Process  string
	JobType  string
	Payload  string
	Meta     []string
	delay    time.Duration
	priority string
	Count    int
	file     string

	wait        bool
	waitTimeout time.Duration
	output      *app.OutputFlag
}

func publishCommand(p *app.Program) *cobra.Command {
	var flags PublishFlags
	cmd := &cobra.Command{
		Use:   "publish --process=NAME (--type=TYPE [--payload=JSON] | --file=FILE)",
		Short: "Publish jobs and print their ids",
		Long: `Publish jobs and print the id of each job that the broker confirmed.

A job file holds envelopes or dead-letter records, as JSON lines, a JSON array or
indented objects. The whole file is checked before the first job is sent.
-o json prints an array with the id of each job, and with --wait its state and result.`,
		Example: `  consumer publish --process=orders --type=order.close --payload='{"id":7}' --delay=30m
  consumer publish --process=orders --type=order.import --payload=@order.json
  jq '.[] | {jobType: "order.close", payload: .}' orders.json | consumer publish --process=orders --file=-`,
		Args: app.NoArgs,
	}
	f := cmd.Flags()
	app.AddProcessFlag(cmd, &flags.Process, "its queue gets the jobs; also the name of a topic")
	app.AddJobTypeFlag(cmd, &flags.JobType)
	app.AddPayloadFlag(cmd, &flags.Payload, "{}")
	app.AddMetaFlag(cmd, &flags.Meta)
	flags.output = app.AddOutputFlag(cmd)
	app.DurationVar(f, &flags.delay, "delay", 0, "wait this long before the job runs, for example 5s or 2d")
	f.StringVar(&flags.priority, "priority", "", "critical, high, medium, normal, low or a number")
	f.IntVar(&flags.Count, "count", 1, "number of copies, each with its own id")
	f.StringVar(&flags.file, "file", "", "publish every job in this file (- is stdin)")
	f.BoolVar(&flags.wait, "wait", false, "wait for the jobs and print their results; needs tracking")
	app.DurationVar(f, &flags.waitTimeout, "wait-timeout", 0, "like --wait, but give up after this long")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if flags.file != "" {
			for _, other := range []string{"type", "payload", "meta", "priority", "count"} {
				if cmd.Flags().Changed(other) {
					return app.UsageErrorf("--file and --%s cannot be combined: set it in the jobs of the file", other)
				}
			}
		}
		return publish(p, cmd, flags)
	}
	return cmd
}

func publish(p *app.Program, cmd *cobra.Command, flags PublishFlags) error {
	ctx := cmd.Context()
	if flags.delay < 0 {
		return app.UsageErrorf("--delay=%s is negative", flags.delay)
	}
	service, process, err := app.OpenAndPick(p, host.RoleClient, func(cfg *config.Config) (*config.Process, error) {
		if topic := cfg.Topic(flags.Process); topic != nil {
			return topic, nil
		}
		return p.PickOne(cfg, flags.Process)
	})
	if err != nil {
		return err
	}
	if err := service.Publishers.CheckDestination(process); err != nil {
		return app.UsageErrorf("%w", err)
	}
	if process.Topic != nil && (flags.wait || flags.waitTimeout != 0) {
		return app.UsageErrorf("%s is a topic, whose subscribers each have their own result: leave out --wait, and run jobs show ID --process=SUBSCRIBER", process.Name)
	}
	if flags.priority != "" && process.Topic == nil && process.Priority == core.PriorityNone {
		return app.UsageErrorf("process %s has priority: none, so --priority would be ignored: leave it out, or set priority: levels", process.Name)
	}
	waiter, err := newResultWaiter(service, process.Name, flags)
	if err != nil {
		return err
	}
	printer := newPublishPrinter(cmd.OutOrStdout(), *flags.output, waiter != nil)
	if waiter != nil {
		printer.onConfirmed = waiter.results.Add
		defer waiter.results.Start(ctx)()
	}
	err = publishInput(p, cmd, service.Publishers, process, flags, printer)
	if err == nil && waiter != nil {
		err = waiter.wait(ctx, printer.awaited, printer.finished)
	}
	return printer.end(err)
}

// publishInput publishes the jobs of --file, or those that the other flags describe.
func publishInput(p *app.Program, cmd *cobra.Command, publishers *host.Publishers, process *config.Process, flags PublishFlags, printer *publishPrinter) (err error) {
	ctx := cmd.Context()
	check := func(out core.Outgoing) error {
		out.Delay += flags.delay
		return publishers.CheckOptions(process, out)
	}
	if flags.file != "" {
		file, err := openJobFile(ctx, flags.file, cmd.InOrStdin(), process, check)
		if err != nil {
			return err
		}
		defer file.close()
		if file.total == 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s: the file has no jobs, nothing was sent\n", p.Opts.Name)
		}
		tally := publishTally{total: file.total}
		if err := publishAll(p, cmd, publishers, process, batches(file.jobs(), flags.delay), &tally, printer); err != nil {
			return err
		}
		return tally.outcome(ctx, file.nextLine)
	}
	flags.Payload, err = app.ReadPayload(ctx, flags.Payload, cmd.InOrStdin(), app.InputLimit(process))
	if err != nil {
		return err
	}
	template, err := flags.Job()
	if err != nil {
		return err
	}
	if err := check(core.Outgoing{Job: template}); err != nil {
		return app.UsageErrorf("%w", err)
	}
	tally := publishTally{total: flags.Count}
	if err := publishAll(p, cmd, publishers, process, batches(copies(template, flags.Count), flags.delay), &tally, printer); err != nil {
		return err
	}
	return tally.outcome(ctx, 0)
}

// Job builds a job from --type, --payload, --meta and --priority.
func (f PublishFlags) Job() (*core.Job, error) {
	switch {
	case f.JobType == "":
		return nil, app.UsageErrorf("--type is missing (or --file, for a file of jobs)")
	case f.Count < 1:
		return nil, app.UsageErrorf("--count=%d: publish at least 1", f.Count)
	}
	// An empty payload most likely comes from a shell variable that is not set.
	if strings.TrimSpace(f.Payload) == "" {
		return nil, app.UsageErrorf("--payload is empty: write --payload='{}' or leave it out")
	}
	job, err := core.NewJob(f.JobType, json.RawMessage(f.Payload))
	if err != nil {
		return nil, app.UsageErrorf(`--payload: %w; write --payload='{"id":7}' or --payload=@FILE`, err)
	}
	for _, kv := range f.Meta {
		key, value, ok := strings.Cut(kv, "=")
		if !ok || key == "" {
			return nil, app.UsageErrorf("--meta=%q is not k=v", kv)
		}
		if !utf8.ValidString(kv) {
			return nil, app.UsageErrorf("--meta=%q is not UTF-8", kv)
		}
		if err := jobrequest.SetMeta(job, key, app.MetaValue(key, value)); err != nil {
			return nil, app.UsageErrorf("--meta %s=%s: %w", key, value, err)
		}
	}
	if f.priority != "" {
		if err := jobrequest.SetMeta(job, "priority", app.MetaValue("priority", strings.ToLower(f.priority))); err != nil {
			return nil, app.UsageErrorf("--priority=%s must be one of critical, high, medium, normal, low or a number", f.priority)
		}
	}
	return job, nil
}

// copies yields n copies of template with new IDs.
func copies(template *core.Job, n int) iter.Seq2[core.Outgoing, error] {
	return func(yield func(core.Outgoing, error) bool) {
		for range n {
			job := *template
			job.ID = jobid.New()
			if !yield(core.Outgoing{Job: &job}, nil) {
				return
			}
		}
	}
}

// publishAll publishes the batches in order, prints the confirmed IDs and tallies the results.
// It stops at a signal or a broker failure, but not at an oversized job.
func publishAll(p *app.Program, cmd *cobra.Command, publishers *host.Publishers, process *config.Process, jobs iter.Seq2[[]core.Outgoing, error], tally *publishTally, printer *publishPrinter) error {
	ctx := cmd.Context()
	publisher, err := publishers.Publisher(ctx, process.Name)
	if err != nil {
		return app.BrokerError(err)
	}

	batchCtx, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(confirmGrace, end) })()
	for batch, err := range jobs {
		if err != nil {
			return err
		}
		errs := publisher.PublishBatch(batchCtx, batch)
		for i, out := range batch {
			job := PublishedJob{ID: out.Job.ID}
			var err error
			if errs != nil {
				job, err = AcceptDuplicate(p, job.ID, errs[i])
			}
			tally.add(job.ID, err)
			if err == nil {
				printer.confirmed(job)
			}
		}
		if err := printer.flush(); err != nil {
			return fmt.Errorf("print ids: %w", err)
		}
		if tally.failed != nil || ctx.Err() != nil {
			break
		}
	}
	return nil
}

// AcceptDuplicate turns the rejection of a duplicate into a success with the first job's id.
func AcceptDuplicate(p *app.Program, id string, err error) (PublishedJob, error) {
	duplicate, ok := errors.AsType[*unique.DuplicateError](err)
	if !ok {
		return PublishedJob{ID: id}, err
	}
	p.Notice("not published: %s", duplicate)
	return PublishedJob{ID: duplicate.JobID, Duplicate: true}, nil
}

// batches groups jobs for publishing; it stops at the first error.
func batches(jobs iter.Seq2[core.Outgoing, error], delay time.Duration) iter.Seq2[[]core.Outgoing, error] {
	return func(yield func([]core.Outgoing, error) bool) {
		var batch []core.Outgoing
		size := 0
		for out, err := range jobs {
			if err != nil {
				yield(nil, err)
				return
			}
			out.Delay += delay
			batch = append(batch, out)
			size += len(out.Job.Payload)
			if len(batch) == publishBatch || size >= publishBatchBytes {
				if !yield(batch, nil) {
					return
				}
				batch, size = nil, 0
			}
		}
		if len(batch) > 0 {
			yield(batch, nil)
		}
	}
}
