package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/move"
	"github.com/goconsumer/consumer/internal/wiring"
)

type moveFlags struct {
	move.Options
	from, to string
	// process replaces from and to for a process that has changed its address.
	process      string
	abandon, yes bool
}

func moveCommand(p *app.Program) *cobra.Command {
	var flags moveFlags
	cmd := &cobra.Command{
		Use:   "move (--process=NAME | --from=NAME --to=NAME)",
		Short: "Move waiting jobs to another process or broker",
		Long: `After you have changed the transport or queue of a process, --process brings its ready,
delayed and dead jobs from where it was before. The old transport must still be in the config.
Deploy the change first: the command refuses while a host consumes at the old address.
With --abandon, it moves nothing. The messages stay at the old address, and their jobs count as lost.

--from and --to move ready and delayed jobs to another process, on the same or another broker.
Jobs that a worker holds stay behind, so stop the workers of the source first.

For a process that has been removed from the config, use --from, or --process with --abandon.

A job leaves the source only after the target has confirmed it. After a crash, run the
command again: nothing is lost, and at most one batch is duplicated.`,
		Example: "  consumer move --process=orders --dry-run\n  consumer move --process=orders\n  consumer move --from=orders --to=invoices --dead",
		Args:    app.NoArgs,
	}
	f := cmd.Flags()
	app.AddProcessFlag(cmd, &flags.process, "its jobs wait at a previous address")
	f.BoolVar(&flags.abandon, "abandon", false, "give up the previous addresses of --process, whose jobs then count as lost")
	app.AddYesFlag(cmd, &flags.yes)
	f.StringVar(&flags.from, "from", "", "the process that has the jobs")
	f.StringVar(&flags.to, "to", "", "the process that gets the jobs")
	f.BoolVar(&flags.Dead, "dead", false, "also move dead letters, which stay dead letters")
	app.AddDryRunFlag(cmd, &flags.DryRun)
	app.AddLimitFlag(cmd, &flags.Limit, 0, app.ZeroMeansAll)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return moveJobs(p, cmd, flags, *output) }
	return cmd
}

func moveJobs(p *app.Program, cmd *cobra.Command, flags moveFlags, output app.OutputFlag) error {
	if err := flags.check(); err != nil {
		return err
	}
	service, err := openForMove(cmd.Context(), p, flags)
	if err != nil {
		return err
	}
	if flags.abandon {
		return app.BrokerError(abandonAddresses(p, cmd, service, flags, output))
	}
	bar := &app.Progress{}
	if !flags.DryRun {
		bar = p.StartProgress("moved", func() (int64, error) {
			expected, err := flags.run(cmd.Context(), service, move.Options{DryRun: true, Dead: flags.Dead, Limit: flags.Limit})
			return int64(expected.Total()), err
		})
	}
	if source := service.Config().Process(flags.from); source != nil && service.Config().State != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: the idempotency keys, unique keys and limits of %s are not moved, so %s can run a duplicate of a job that has succeeded\n", flags.from, flags.to)
		fmt.Fprintf(cmd.ErrOrStderr(), "note: to move later workflow steps and run-time schedules too, run: %s reassign --from=%s --to=%s\n", p.Invocation(), flags.from, flags.to)
	}
	flags.Progress = func(r move.Report) { bar.At(r.Total(), r.Total()) }
	var notes []string
	flags.Note = func(note string) { notes = append(notes, note) }
	p.Audit.Change().Start()
	report, err := flags.run(cmd.Context(), service, flags.Options)
	p.Audit.Change().Count(report.Total())
	if report.Incomplete && !flags.DryRun {
		p.Audit.Change().AtLeast()
	}
	bar.End()
	for _, note := range notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: "+note)
	}
	movedNothing := report.Total() == 0 && !report.Incomplete
	if err != nil && (movedNothing || flags.DryRun || errors.Is(err, host.ErrInvalid)) {
		return app.BrokerError(err)
	}
	if err != nil {
		err = app.BrokerError(fmt.Errorf("the move is incomplete, run it again for the rest: %w", err))
	}
	return errors.Join(err, app.Render(cmd, output, report, flags.print))
}

func (f moveFlags) check() error {
	switch {
	case f.process != "" && f.from+f.to != "":
		return app.UsageErrorf("move takes either --process, or --from and --to")
	case f.process == "" && (f.from == "" || f.to == ""):
		return app.UsageErrorf("move needs both --from=PROCESS and --to=PROCESS, or --process=PROCESS")
	case f.abandon && (f.process == "" || f.Limit != 0):
		return app.UsageErrorf("--abandon needs --process, and takes no --limit")
	}
	return app.CheckLimit(f.Limit)
}

func (f moveFlags) run(ctx context.Context, service *wiring.Service, options move.Options) (move.Report, error) {
	options.AcceptRepeats = f.yes
	if f.process != "" {
		return move.FromPrevious(ctx, service.ForMove(), f.process, options)
	}
	return move.Run(ctx, service.ForMove(), f.from, f.to, options)
}

func (f moveFlags) print(w io.Writer, r move.Report) {
	action, dead := "moved", ""
	if f.DryRun {
		action = "would move"
	}
	if r.Incomplete {
		action += " at least"
	}
	if f.Dead || f.process != "" {
		dead = fmt.Sprintf(", %d dead", r.Dead)
	}
	route := "from " + f.from + " to " + f.to
	if f.process != "" {
		route = "from the previous addresses of " + f.process
	}
	fmt.Fprintf(w, "%s %s %s: %d ready, %d delayed%s\n", action, app.Counted(r.Total(), "job", "jobs"), route, r.Ready, r.Delayed, dead)
}
