package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/move"
)

type moveFlags struct {
	move.Options
	from, to string
}

func (p *program) moveCommand() *cobra.Command {
	var flags moveFlags
	cmd := &cobra.Command{
		Use:   "move --from=NAME --to=NAME",
		Short: "Move waiting jobs to another process or broker",
		Long: `Move ready and delayed jobs to another process, on the same or another broker.
Delayed jobs keep their due times. Jobs that a worker holds stay behind, so stop the
workers of the source first.

A job leaves the source only after the target has confirmed it. After a crash, run the
command again: nothing is lost, and at most one batch is duplicated.`,
		Example: "  consumer move --from=orders-redis --to=orders-kafka --dry-run\n  consumer move --from=orders-redis --to=orders-kafka --dead",
		Args:    noArgs,
	}
	f := cmd.Flags()
	f.StringVar(&flags.from, "from", "", "the process that has the jobs")
	f.StringVar(&flags.to, "to", "", "the process that gets the jobs")
	f.BoolVar(&flags.Dead, "dead", false, "also move dead letters, which stay dead letters")
	addDryRunFlag(cmd, &flags.DryRun)
	addLimitFlag(cmd, &flags.Limit, 0, zeroMeansAll)
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return p.move(cmd, flags, *output) }
	return cmd
}

func (p *program) move(cmd *cobra.Command, flags moveFlags, output outputFlag) error {
	if flags.from == "" || flags.to == "" {
		return usageErrorf("move needs both --from=PROCESS and --to=PROCESS")
	}
	if err := checkLimit(flags.Limit); err != nil {
		return err
	}
	service, _, err := p.openProcesses([]string{flags.from, flags.to})
	if err != nil {
		return err
	}
	defer service.Close()
	bar := &progress{}
	if !flags.DryRun {
		bar = p.startProgress("moved", func() (int64, error) {
			expected, err := move.Run(cmd.Context(), service, flags.from, flags.to, move.Options{DryRun: true, Dead: flags.Dead, Limit: flags.Limit})
			return int64(expected.Total()), err
		})
	}
	if source := service.Config().Process(flags.from); source != nil && service.Config().State != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: the idempotency keys, unique keys and limits of %s are not moved, so %s can run a duplicate of a job that has succeeded\n", flags.from, flags.to)
		fmt.Fprintf(cmd.ErrOrStderr(), "note: to move later workflow steps and run-time schedules too, run: %s reassign --from=%s --to=%s\n", p.opts.Name, flags.from, flags.to)
	}
	flags.Progress = func(r move.Report) { bar.at(r.Total(), r.Total()) }
	p.change().Start()
	report, err := move.Run(cmd.Context(), service, flags.from, flags.to, flags.Options)
	p.change().Count(report.Total())
	if report.Incomplete && !flags.DryRun {
		p.change().AtLeast()
	}
	bar.end()
	movedNothing := report.Total() == 0 && !report.Incomplete
	if err != nil && (movedNothing || flags.DryRun || errors.Is(err, host.ErrInvalid)) {
		return brokerError(err)
	}
	if err != nil {
		err = brokerError(fmt.Errorf("the move is incomplete, run it again for the rest: %w", err))
	}
	return errors.Join(err, render(cmd, output, report, flags.print))
}

func (f moveFlags) print(w io.Writer, r move.Report) {
	action, dead := "moved", ""
	if f.DryRun {
		action = "would move"
	}
	if r.Incomplete {
		action += " at least"
	}
	if f.Dead {
		dead = fmt.Sprintf(", %d dead", r.Dead)
	}
	fmt.Fprintf(w, "%s %s from %s to %s: %d ready, %d delayed%s\n", action, counted(r.Total(), "job", "jobs"), f.from, f.to, r.Ready, r.Delayed, dead)
}
