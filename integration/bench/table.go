package main

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
)

// print writes the machine, who took part, and what every contender did.
func (r *report) print(w io.Writer, f family, markdown bool) {
	m := r.Machine
	versions := make([]string, 0, len(m.Versions))
	for _, name := range slices.Sorted(maps.Keys(m.Versions)) {
		versions = append(versions, name+" "+m.Versions[name])
	}
	fmt.Fprintf(w, "%s, %d CPUs, %s; %s; load %s before, %s after; %d interleaved repetitions, scale %g, %s\n\n",
		m.CPU, m.CPUs, m.OS, strings.Join(versions, ", "), m.LoadAtStart, m.LoadAtEnd,
		r.Options.Repetitions, r.Options.Scale, m.At.Format("2006-01-02 15:04 MST"))
	for _, c := range f.contenders {
		fmt.Fprintf(w, "- %s: %s", c.name, c.about)
		for _, row := range slices.Sorted(maps.Keys(c.lacks)) {
			fmt.Fprintf(w, "; no %s: %s", row, c.lacks[row])
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintln(w)
	printTable(w, r.results(f), markdown)
}

func printTable(w io.Writer, t table.Writer, markdown bool) {
	if markdown {
		fmt.Fprintln(w, t.RenderMarkdown())
	} else {
		fmt.Fprintln(w, t.Render())
	}
	fmt.Fprintln(w)
}

// results has a line for each value and a column for each contender: the median,
// and in brackets the median ratio to the limit.
func (r *report) results(f family) table.Writer {
	header := table.Row{"row", "value"}
	for _, c := range f.contenders {
		header = append(header, c.name)
	}
	t := newTable(header)
	for _, row := range r.rowNames() {
		for _, value := range r.valueNames(row) {
			line := table.Row{row, value}
			for _, c := range f.contenders {
				line = append(line, r.cell(f, row, c.name, value))
			}
			t.AppendRow(line)
		}
	}
	return t
}

func (r *report) cell(f family, row, contender, value string) string {
	series := r.series(row, contender, value)
	if len(series) == 0 {
		return "-"
	}
	text := number(median(series))
	if by := r.series(row, f.limit, value); len(by) > 0 && contender != f.limit {
		text += " (" + number(median(ratios(series, by))) + ")"
	}
	return text
}

func newTable(header table.Row) table.Writer {
	t := table.NewWriter()
	t.AppendHeader(header)
	t.SetStyle(table.StyleLight)
	return t
}

func (r *report) rowNames() []string {
	var names []string
	for _, s := range r.Samples {
		if !slices.Contains(names, s.Row) {
			names = append(names, s.Row)
		}
	}
	return names
}

func (r *report) valueNames(row string) []string {
	var names []string
	for _, s := range r.Samples {
		for name := range s.Values {
			if s.Row == row && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// number has three significant digits.
func number(v float64) string {
	if a := math.Abs(v); a >= 100 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}
