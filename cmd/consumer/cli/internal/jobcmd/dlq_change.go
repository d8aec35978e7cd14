package jobcmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

// dlqChangeFlags are the flags that dlq replay and dlq purge share.
type dlqChangeFlags struct {
	dlqFilter
	dryRun, yes bool
	rate        float64
	output      *app.OutputFlag
	// dropCheckpoint is a flag of dlq replay only.
	dropCheckpoint bool
}

func (f *dlqChangeFlags) register(cmd *cobra.Command) {
	f.dlqFilter.register(cmd, "")
	app.AddDryRunFlag(cmd, &f.dryRun)
	app.AddYesFlag(cmd, &f.yes)
	app.AddRateFlag(cmd, &f.rate)
	f.output = app.AddOutputFlag(cmd)
}

// check validates the flags and returns their filter.
func (f *dlqChangeFlags) check(cmd *cobra.Command) (deadletter.Filter, error) {
	filter, err := f.filter(cmd)
	return filter, cmp.Or(err, app.RefuseEmpty(cmd, "search"), app.CheckRate(f.rate))
}

// dlqChange is a replay or a purge of the dead letters of one process.
type dlqChange struct {
	*manage.DeadLetters
	program    *app.Program
	publishers *host.Publishers
	cmd        *cobra.Command
	flags      *dlqChangeFlags
	filter     deadletter.Filter
}

func openDLQChange(p *app.Program, cmd *cobra.Command, flags *dlqChangeFlags, filter deadletter.Filter) (*dlqChange, error) {
	service, process, err := p.OpenProcess(flags.process)
	if err != nil {
		return nil, err
	}
	letters, err := manage.OpenDeadLetters(cmd.Context(), service.ForManage(), process.Name)
	if err != nil {
		return nil, app.BrokerError(err)
	}
	letters.Log = true
	p.TrapSIGPIPE()
	return &dlqChange{DeadLetters: letters, program: p, publishers: service.Publishers, cmd: cmd, flags: flags, filter: filter}, nil
}

// asksUser reports whether the user confirms the change first. Listed ids are changed at once, as by the
// jobs commands.
func (d *dlqChange) asksUser() bool {
	listsIDs := d.flags.id != "" || len(d.flags.ids) > 0
	return !d.flags.yes && !d.flags.dryRun && !listsIDs && d.program.Process.IsInteractive()
}

// confirm counts the selected dead letters and asks, unless there are none. With a filter it counts by
// dryRun, and limits the change to that number. suffix follows the count in the question.
func (d *dlqChange) confirm(action, suffix string, dryRun func() (int, error)) (found bool, err error) {
	var count int
	if d.filter.IsEmpty() {
		var total int64
		total, err = d.Count(d.cmd.Context())
		count = int(total)
	} else {
		count, err = dryRun()
		d.filter.Limit = count
	}
	if err != nil {
		return false, app.BrokerError(err)
	}
	if count == 0 {
		d.program.Audit.Change().Report(0, 0, 0, nil)
		return false, nil
	}
	question := fmt.Sprintf("%s %s of process %s %s", action, app.Counted(count, "dead letter", "dead letters"), d.Process.Name, suffix)
	return true, d.program.Process.Confirm(d.cmd, false, question)
}

// printReport prints the report as JSON, or else a sentence that starts with its count.
func (d *dlqChange) printReport(report tracking.ActionReport, sentence string) error {
	return app.Render(d.cmd, *d.flags.output, report, func(w io.Writer, r tracking.ActionReport) {
		fmt.Fprintf(w, "%s%s\n", app.AtLeast(r.Incomplete), sentence)
	})
}

// progress starts a bar over all dead letters.
func (d *dlqChange) progress(label string) *app.Progress {
	return d.program.StartProgress(label, func() (int64, error) { return d.Count(d.cmd.Context()) })
}
