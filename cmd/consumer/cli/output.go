package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
)

// outputFlag is -o of the verbs that read.
type outputFlag string

const (
	outputTable outputFlag = "table"
	outputJSON  outputFlag = "json"
)

// String, Set and Type make outputFlag a flag value.
func (o *outputFlag) String() string { return string(*o) }
func (o *outputFlag) Type() string   { return "table|json" }

// Set takes one of the two formats.
func (o *outputFlag) Set(s string) error {
	switch outputFlag(s) {
	case outputTable, outputJSON:
		*o = outputFlag(s)
		return nil
	}
	return usageErrorf("%q is neither table nor json", s)
}

func addOutputFlag(cmd *cobra.Command) *outputFlag {
	output := outputTable
	cmd.Flags().VarP(&output, "output", "o", "output format")
	return &output
}

// resultWriter remembers that results could not be written, since the makers of
// tables and help texts don't tell.
type resultWriter struct {
	w   io.Writer
	err error
}

// Write writes to w.
func (r *resultWriter) Write(p []byte) (int, error) {
	n, err := r.w.Write(p)
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("print results: %w", err)
	}
	return n, err
}

// writeJSON prints v as one indented document. HTML characters stay as they are.
func writeJSON(w io.Writer, v any) error {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(safeJSON(text.Bytes()))
	return err
}

// newTable makes a table without lines, one header row first.
func newTable(w io.Writer, header ...any) table.Writer {
	t := table.NewWriter()
	t.SetOutputMirror(w)
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft = ""
	style.Box.PaddingRight = "  "
	t.SetStyle(style)
	t.AppendHeader(table.Row(header))
	t.SuppressTrailingSpaces()
	return safeTable{t}
}

// safeTable escapes the text of every cell.
type safeTable struct{ table.Writer }

func (t safeTable) AppendRow(row table.Row, config ...table.RowConfig) {
	for i, cell := range row {
		if text, ok := cell.(string); ok {
			row[i] = linesOf(text)
		}
	}
	t.Writer.AppendRow(row, config...)
}

func (t safeTable) AppendRows(rows []table.Row, config ...table.RowConfig) {
	for _, row := range rows {
		t.AppendRow(row, config...)
	}
}

// dash prints what a broker does not tell as "-".
func dash[T any](v *T) any {
	if v == nil {
		return "-"
	}
	return *v
}

// tenths prints a number for people, to a tenth.
func tenths(v *float64) any {
	if v == nil {
		return "-"
	}
	return strconv.FormatFloat(*v, 'f', 1, 64)
}

// render prints a result as JSON, or for people.
func render[T any](cmd *cobra.Command, output outputFlag, result T, forPeople func(io.Writer, T)) error {
	if output == outputJSON {
		return writeJSON(cmd.OutOrStdout(), result)
	}
	forPeople(cmd.OutOrStdout(), result)
	return nil
}
