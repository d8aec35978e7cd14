package jobcmd

import (
	"bufio"
	"cmp"
	"io"
	"math"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

func dlqListCommand(p *app.Program) *cobra.Command {
	var flags dlqFilter
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List dead letters, oldest first",
		Example: `  consumer dlq ls --search=order-4711
  consumer dlq ls --process=orders --reason=exhausted --since=7d`,
		Args: app.NoArgs,
	}
	flags.register(cmd, app.AllEnabledByDefault)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		reader, err := openDLQReader(p, cmd, &flags)
		if err != nil {
			return err
		}
		printer := newDeadPrinter(cmd.OutOrStdout(), *output, reader.several)
		err = reader.each(cmd.Context(), func(letters *manage.DeadLetters, e *deadletter.Entry) error {
			return printer.add(reader.entry(letters, e))
		})
		if err != nil && printer.count == 0 {
			return err
		}
		return cmp.Or(err, printer.end())
	}
	return cmd
}

// deadPrinter streams dead letters in constant memory. It has either an array or a table.
type deadPrinter struct {
	array       *app.JSONArray
	table       *app.BlockTable
	withProcess bool
	count       int
}

func newDeadPrinter(w io.Writer, output app.OutputFlag, withProcess bool) *deadPrinter {
	d, out := &deadPrinter{withProcess: withProcess}, bufio.NewWriterSize(w, app.OutputBuffer)
	if output == app.OutputJSON {
		d.array = &app.JSONArray{Out: out}
	} else {
		d.table = app.NewBlockTable(out, d.row("id", "process", "type", "reason", "attempt", "at", "error")...)
	}
	return d
}

// row leaves out the process if the table has only one.
func (d *deadPrinter) row(id, process any, rest ...any) table.Row {
	if d.withProcess {
		return append(table.Row{id, process}, rest...)
	}
	return append(table.Row{id}, rest...)
}

func (d *deadPrinter) add(entry manage.DeadEntry) error {
	d.count++
	if d.array != nil {
		return d.array.Add(entry)
	}
	return d.table.Add(d.row(
		app.OneLine(entry.ID, math.MaxInt), entry.Process, app.OneLine(entry.Type, math.MaxInt), app.OneLine(entry.Reason, math.MaxInt),
		entry.Attempt, formatUnix(entry.At), app.ErrorLine(cmp.Or(entry.Error, entry.Unreadable), 60),
	))
}

func (d *deadPrinter) end() error {
	if d.array != nil {
		return d.array.End()
	}
	return d.table.End()
}

// formatUnix formats Unix seconds as RFC 3339, and 0 as "-".
func formatUnix(at int64) string {
	if at == 0 {
		return "-"
	}
	return time.Unix(at, 0).UTC().Format(time.RFC3339)
}
