package app

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/wiring"
)

// OutputFlag is the value of --output.
type OutputFlag string

const (
	OutputTable  OutputFlag = "table"
	OutputJSON   OutputFlag = "json"
	OutputNDJSON OutputFlag = "ndjson"
)

// OutputBuffer is the buffer size of the commands that stream their results.
const OutputBuffer = 64 << 10

// formatValue parses --output, which is either the command's default format or json.
type formatValue struct{ value, standard OutputFlag }

func (f *formatValue) String() string { return string(f.value) }
func (f *formatValue) Type() string   { return string(f.standard) + "|json" }

func (f *formatValue) Set(s string) error {
	if format := OutputFlag(s); format != f.standard && format != OutputJSON {
		return UsageErrorf("%q is neither %s nor json", s, f.standard)
	}
	f.value = OutputFlag(s)
	return nil
}

// AddFormatFlag is AddOutputFlag with another default and help text.
func AddFormatFlag(cmd *cobra.Command, standard OutputFlag, usage string) *OutputFlag {
	f := &formatValue{standard, standard}
	cmd.Flags().VarP(f, "output", "o", usage)
	return &f.value
}

// AddOutputFlag adds --output, whose default is a table.
func AddOutputFlag(cmd *cobra.Command) *OutputFlag {
	return AddFormatFlag(cmd, OutputTable, "output format")
}

// JSONArray streams a JSON array with one element on each line.
type JSONArray struct {
	Out   *bufio.Writer
	Count int
}

// Add prints the next element.
func (a *JSONArray) Add(element any) error {
	separator := ",\n  "
	if a.Count == 0 {
		separator = "[\n  "
	}
	text, err := json.Marshal(element)
	if err != nil {
		return err
	}
	a.Count++
	_, err = fmt.Fprintf(a.Out, "%s%s", separator, rawjson.ForTerminal(text))
	return err
}

// End closes the array.
func (a *JSONArray) End() error { return EndJSONArray(a.Out, a.Count) }

// EndJSONArray terminates and flushes a streamed array of count elements. The opening
// bracket is written with the first element.
func EndJSONArray(out *bufio.Writer, count int) error {
	ending := "\n]\n"
	if count == 0 {
		ending = "[]\n"
	}
	_, _ = out.WriteString(ending) // Flush returns the error
	return out.Flush()
}

// ResultWriter records the first write error, because the table and help renderers ignore
// errors.
type ResultWriter struct {
	W   io.Writer
	Err error
}

func (r *ResultWriter) Write(p []byte) (int, error) {
	n, err := r.W.Write(p)
	if err != nil && r.Err == nil {
		r.Err = fmt.Errorf("print results: %w", err)
	}
	return n, err
}

// WriteJSON prints v as indented JSON without HTML escaping.
func WriteJSON(w io.Writer, v any) error {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	return rawjson.WriteIndented(w, rawjson.ForTerminal(text.Bytes()))
}

// NewTable returns a borderless table with a header row.
func NewTable(w io.Writer, header ...any) table.Writer {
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
			row[i] = LinesOf(text)
		}
	}
	t.Writer.AppendRow(row, config...)
}

func (t safeTable) AppendRows(rows []table.Row, config ...table.RowConfig) {
	for _, row := range rows {
		t.AppendRow(row, config...)
	}
}

// Dash returns *v, or "-" for an unknown value.
func Dash[T any](v *T) any {
	if v == nil {
		return "-"
	}
	return *v
}

// Tenths is Dash with one decimal place.
func Tenths(v *float64) any { return Decimal(v, 1) }

// Decimal is Dash with a number of decimal places.
func Decimal(v *float64, places int) string {
	if v == nil {
		return "-"
	}
	return strconv.FormatFloat(*v, 'f', places, 64)
}

// Render prints result as JSON or with printText.
func Render[T any](cmd *cobra.Command, output OutputFlag, result T, printText func(io.Writer, T)) error {
	if output == OutputJSON {
		return WriteJSON(cmd.OutOrStdout(), result)
	}
	printText(cmd.OutOrStdout(), result)
	return nil
}

// Report completes a command that opens the service and prints one result. It adds --output.
// Checks that need no config belong in the command's PreRunE.
func Report[T any](p *Program, cmd *cobra.Command, printText func(io.Writer, T), run func(context.Context, *wiring.Service) (T, error)) *cobra.Command {
	output := AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		result, err := run(cmd.Context(), service)
		if err != nil {
			return err
		}
		return Render(cmd, *output, result, printText)
	}
	return cmd
}

// Counted formats a count with its noun: "1 job", "2 jobs".
func Counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// AtLeast returns the words that precede a count if it is a lower bound.
func AtLeast(isLowerBound bool) string {
	if isLowerBound {
		return "at least "
	}
	return ""
}

// JobTime formats the time of a job or step for a table.
func JobTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
