package cli

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/ops"
)

func (p *program) dlqListCommand() *cobra.Command {
	var flags dlqFilter
	cmd := &cobra.Command{
		Use:     "ls --process=NAME",
		Aliases: []string{"list"},
		Short:   "List dead letters, oldest first",
		Example: `  consumer dlq ls --process=orders --reason=exhausted --since=7d`,
		Args:    noArgs,
	}
	flags.register(cmd)
	output := addOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		d, err := p.openDLQ(cmd.Context(), &flags)
		if err != nil {
			return err
		}
		defer d.close()
		printer := newDeadPrinter(cmd.OutOrStdout(), *output)
		err = d.Select(cmd.Context(), d.filter, func(e *deadletter.Entry) error { return printer.add(d.Entry(e)) })
		if err != nil {
			return brokerError(err)
		}
		return printer.end()
	}
	return cmd
}

// deadPrinter streams dead letters in constant memory. It renders a table in blocks; a later
// block can widen a column but never narrows one.
type deadPrinter struct {
	out    *bufio.Writer
	json   bool
	count  int
	rows   []table.Row
	widths []int
}

// deadBlock is the number of rows buffered to compute column widths.
const deadBlock = 1000

var deadColumns = table.Row{"id", "type", "reason", "attempt", "at", "error"}

func newDeadPrinter(out io.Writer, output outputFlag) *deadPrinter {
	return &deadPrinter{out: bufio.NewWriterSize(out, exportBuffer), json: output == outputJSON, widths: make([]int, len(deadColumns))}
}

func (d *deadPrinter) add(entry ops.DeadEntry) error {
	d.count++
	if !d.json {
		d.rows = append(d.rows, table.Row{
			oneLine(entry.ID, math.MaxInt), oneLine(entry.Type, math.MaxInt), oneLine(entry.Reason, math.MaxInt),
			entry.Attempt, formatUnix(entry.At), errorLine(cmp.Or(entry.Error, entry.Unreadable), 60),
		})
		if len(d.rows) == deadBlock {
			return d.flushRows()
		}
		return nil
	}
	separator := ",\n  "
	if d.count == 1 {
		separator = "[\n  "
	}
	object, err := json.Marshal(entry)
	if err == nil {
		_, err = fmt.Fprintf(d.out, "%s%s", separator, safeJSON(object))
	}
	return err
}

// flushRows prints the buffered rows. Only the first block has a header.
func (d *deadPrinter) flushRows() error {
	t := newTable(d.out, deadColumns...)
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
	if !d.json {
		if d.count == 0 || len(d.rows) > 0 {
			return d.flushRows()
		}
		return nil
	}
	return endJSONArray(d.out, d.count)
}

// formatUnix formats Unix seconds as RFC 3339, and 0 as "-".
func formatUnix(at int64) string {
	if at == 0 {
		return "-"
	}
	return time.Unix(at, 0).UTC().Format(time.RFC3339)
}
