package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
)

// headline is a line of a family's summary: one value of one row.
type headline struct {
	label, row, value string
	// only names the contenders to show; nil shows all. Ratios are left out unless it has the limit.
	only []string
	// relative shows ratios alone. Several families measure the plain worker, each in a run of its
	// own, and the manual gives its rate once.
	relative bool
}

// The documents with generated tables, relative to this directory. A table stands between
// "<!-- bench: NAME -->" and endMarker.
const (
	manualPage = "../../docs/benchmarks.md"
	endMarker  = "<!-- bench: end -->"
)

// resultsOf is where a family's last full run is kept.
func resultsOf(f family) string { return filepath.Join("results", f.name+".json") }

func hasResults(f family) bool {
	_, err := os.Stat(resultsOf(f))
	return err == nil
}

func markerOf(f family) string { return "<!-- bench: " + f.name + " -->\n" }

// documents returns the content that each document should have. A family has either a table and results, or neither.
func documents() (map[string][]byte, error) {
	page, err := os.ReadFile(manualPage)
	if err != nil {
		return nil, err
	}
	reports := map[string]*report{}
	for _, f := range families() {
		if !bytes.Contains(page, []byte(markerOf(f))) && !hasResults(f) {
			continue
		}
		reports[f.name], err = readReport(resultsOf(f))
		if err != nil {
			return nil, err
		}
		page, err = replaceBetween(page, markerOf(f), endMarker, reports[f.name].summary(f))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", manualPage, err)
		}
	}
	texts := map[string][]byte{manualPage: page}
	for _, readme := range readmes() {
		text, err := os.ReadFile(readme.path)
		if err != nil {
			return nil, err
		}
		texts[readme.path], err = replaceBetween(text, "<!-- bench: headlines -->\n", endMarker, readme.headlines(reports))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", readme.path, err)
		}
	}
	return texts, nil
}

func replaceBetween(text []byte, begin, end, inner string) ([]byte, error) {
	before, rest, found := bytes.Cut(text, []byte(begin))
	if !found {
		return nil, fmt.Errorf("there is no line %q", strings.TrimSpace(begin))
	}
	at := bytes.Index(rest, []byte(end))
	if at < 0 {
		return nil, fmt.Errorf("there is no %q after %q", end, strings.TrimSpace(begin))
	}
	return bytes.Join([][]byte{before, []byte(begin), []byte("\n" + strings.TrimSpace(inner) + "\n\n"), rest[at:]}, nil), nil
}

// updateDocuments writes the tables of the kept results into the documents.
func updateDocuments() error {
	texts, err := documents()
	if err != nil {
		return err
	}
	for file, text := range texts {
		if err := os.WriteFile(file, text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// summary has a line for each headline and a column for each contender that has a value
// in one, followed by the conditions of the run.
func (r *report) summary(f family) string {
	var who []contender
	header := table.Row{""}
	for _, c := range f.contenders {
		if slices.ContainsFunc(f.summary, func(h headline) bool { return r.summaryCell(f, h, c.name) != "-" }) {
			who = append(who, c)
			header = append(header, c.name)
		}
	}
	t := newTable(header)
	for _, h := range f.summary {
		line := table.Row{h.label}
		for _, c := range who {
			line = append(line, r.summaryCell(f, h, c.name))
		}
		t.AppendRow(line)
	}
	m := r.Machine
	return fmt.Sprintf("%s\n\n`make bench ARGS='-broker %s -summary -reps %d -scale %g'` on %s, %d cores of %s.",
		t.RenderMarkdown(), f.name, r.Options.Repetitions, r.Options.Scale, m.At.Format(time.DateOnly), m.CPUs, m.CPU)
}

// summaryCell is a contender's median, and in brackets that median divided by the limit's. A reader
// can check such a ratio against the table, unlike the paired ratio of [report.cell].
func (r *report) summaryCell(f family, h headline, contender string) string {
	own, limit := r.shownSeries(h, contender), r.shownSeries(h, f.limit)
	if len(own) == 0 {
		return "-"
	}
	value := number(median(own))
	if len(limit) == 0 {
		return value
	}
	ratio := number(median(own) / median(limit))
	switch {
	case h.relative:
		return ratio
	case contender == f.limit:
		return value
	}
	return value + " (" + ratio + ")"
}

// shownSeries is empty for a contender that the headline leaves out.
func (r *report) shownSeries(h headline, contender string) []float64 {
	if h.only != nil && !slices.Contains(h.only, contender) {
		return nil
	}
	return r.series(h.row, contender, h.value)
}
