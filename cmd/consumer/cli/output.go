package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// outputFlag is the value of --output.
type outputFlag string

const (
	outputTable  outputFlag = "table"
	outputJSON   outputFlag = "json"
	outputNDJSON outputFlag = "ndjson"
)

// formatValue parses --output, which is either the command's default format or json.
type formatValue struct{ value, standard outputFlag }

func (f *formatValue) String() string { return string(f.value) }
func (f *formatValue) Type() string   { return string(f.standard) + "|json" }

func (f *formatValue) Set(s string) error {
	if format := outputFlag(s); format != f.standard && format != outputJSON {
		return usageErrorf("%q is neither %s nor json", s, f.standard)
	}
	f.value = outputFlag(s)
	return nil
}

func addFormatFlag(cmd *cobra.Command, standard outputFlag, usage string) *outputFlag {
	f := &formatValue{standard, standard}
	cmd.Flags().VarP(f, "output", "o", usage)
	return &f.value
}

func addOutputFlag(cmd *cobra.Command) *outputFlag {
	return addFormatFlag(cmd, outputTable, "output format")
}

// jsonArray streams a JSON array with one element on each line.
type jsonArray struct {
	out   *bufio.Writer
	count int
}

func (a *jsonArray) add(element any) error {
	separator := ",\n  "
	if a.count == 0 {
		separator = "[\n  "
	}
	text, err := json.Marshal(element)
	if err != nil {
		return err
	}
	a.count++
	_, err = fmt.Fprintf(a.out, "%s%s", separator, safeJSON(text))
	return err
}

func (a *jsonArray) end() error { return endJSONArray(a.out, a.count) }

// endJSONArray terminates and flushes a streamed array of count elements. The opening
// bracket is written with the first element.
func endJSONArray(out *bufio.Writer, count int) error {
	ending := "\n]\n"
	if count == 0 {
		ending = "[]\n"
	}
	_, _ = out.WriteString(ending) // Flush returns the error
	return out.Flush()
}

// resultWriter records the first write error, because the table and help renderers ignore
// errors.
type resultWriter struct {
	w   io.Writer
	err error
}

func (r *resultWriter) Write(p []byte) (int, error) {
	n, err := r.w.Write(p)
	if err != nil && r.err == nil {
		r.err = fmt.Errorf("print results: %w", err)
	}
	return n, err
}

// writeJSON prints v as indented JSON without HTML escaping.
func writeJSON(w io.Writer, v any) error {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	return rawjson.WriteIndented(w, safeJSON(text.Bytes()))
}

// newTable returns a borderless table with a header row.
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

// dash returns *v, or "-" for an unknown value.
func dash[T any](v *T) any {
	if v == nil {
		return "-"
	}
	return *v
}

// tenths is dash with one decimal place.
func tenths(v *float64) any {
	if v == nil {
		return "-"
	}
	return strconv.FormatFloat(*v, 'f', 1, 64)
}

// render prints result as JSON or with printText.
func render[T any](cmd *cobra.Command, output outputFlag, result T, printText func(io.Writer, T)) error {
	if output == outputJSON {
		return writeJSON(cmd.OutOrStdout(), result)
	}
	printText(cmd.OutOrStdout(), result)
	return nil
}

// counted formats a count with its noun: "1 job", "2 jobs".
func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// atLeast returns the words that precede a count if it is a lower bound.
func atLeast(isLowerBound bool) string {
	if isLowerBound {
		return "at least "
	}
	return ""
}
