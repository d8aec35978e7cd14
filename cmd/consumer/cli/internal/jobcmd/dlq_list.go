package jobcmd

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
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

// deadPrinter streams dead letters in constant memory. It renders a table in blocks; a later
// block can widen a column but never narrows one.
type deadPrinter struct {
	out         *bufio.Writer
	array       *app.JSONArray // It is nil for a table.
	withProcess bool
	header      table.Row
	count       int
	rows        []table.Row
	widths      []int
}

// deadBlock is the number of rows buffered to compute column widths.
const deadBlock = 1000

func newDeadPrinter(out io.Writer, output app.OutputFlag, withProcess bool) *deadPrinter {
	d := &deadPrinter{out: bufio.NewWriterSize(out, exportBuffer), withProcess: withProcess}
	if output == app.OutputJSON {
		d.array = &app.JSONArray{Out: d.out}
	}
	d.header = d.row("id", "process", "type", "reason", "attempt", "at", "error")
	d.widths = make([]int, len(d.header))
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
	d.rows = append(d.rows, d.row(
		app.OneLine(entry.ID, math.MaxInt), entry.Process, app.OneLine(entry.Type, math.MaxInt), app.OneLine(entry.Reason, math.MaxInt),
		entry.Attempt, formatUnix(entry.At), app.ErrorLine(cmp.Or(entry.Error, entry.Unreadable), 60),
	))
	if len(d.rows) == deadBlock {
		return d.flushRows()
	}
	return nil
}

// flushRows prints the buffered rows. Only the first block has a header.
func (d *deadPrinter) flushRows() error {
	t := app.NewTable(d.out, d.header...)
	if d.count > len(d.rows) {
		t.ResetHeaders()
	}
	var columns []table.ColumnConfig
	for i := range d.widths {
		for _, row := range d.rows {
			d.widths[i] = max(d.widths[i], text.StringWidthWithoutEscSequences(fmt.Sprint(row[i])))
		}
		columns = append(columns, table.ColumnConfig{Number: i + 1, WidthMin: d.widths[i]})
	}
	t.SetColumnConfigs(columns)
	t.AppendRows(d.rows)
	t.Render()
	d.rows = d.rows[:0]
	return d.out.Flush()
}

func (d *deadPrinter) end() error {
	if d.array != nil {
		return d.array.End()
	}
	if d.count == 0 || len(d.rows) > 0 {
		return d.flushRows()
	}
	return nil
}

// formatUnix formats Unix seconds as RFC 3339, and 0 as "-".
func formatUnix(at int64) string {
	if at == 0 {
		return "-"
	}
	return time.Unix(at, 0).UTC().Format(time.RFC3339)
}
