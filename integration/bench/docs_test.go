package main

import (
	"bytes"
	"os"
	"testing"
)

func TestTheDocumentsShowTheKeptResults(t *testing.T) {
	t.Parallel()
	texts, err := documents()
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range texts {
		if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s shows other tables than results/ holds (error: %v): run make bench-docs", file, err)
		}
	}
}

func TestASummaryRatioAgreesWithItsCells(t *testing.T) {
	t.Parallel()
	const row, rate = "drain", "jobs_per_s"
	// The medians are 50 and 20. The median of the paired ratios 0.1, 0.8 and 2 would be 0.8.
	r := &report{Samples: []sample{
		{1, row, rawLimit, values{rate: 100}}, {1, row, bare, values{rate: 10}},
		{2, row, rawLimit, values{rate: 50}}, {2, row, bare, values{rate: 40}},
		{3, row, rawLimit, values{rate: 10}}, {3, row, bare, values{rate: 20}},
	}}
	for name, c := range map[string]struct {
		line        headline
		limit, ours string
	}{
		"values and ratios": {line: headline{row: row, value: rate}, limit: "50", ours: "20 (0.4)"},
		"ratios alone":      {line: headline{row: row, value: rate, relative: true}, limit: "1", ours: "0.4"},
		"without the limit": {line: headline{row: row, value: rate, only: []string{bare}}, limit: "-", ours: "20"},
	} {
		limit := r.summaryCell(redisFamily(), c.line, rawLimit)
		ours := r.summaryCell(redisFamily(), c.line, bare)
		if limit != c.limit || ours != c.ours {
			t.Errorf("%s: got %q and %q, want %q and %q", name, limit, ours, c.limit, c.ours)
		}
	}
}

func TestASectionIsReplacedAndNothingElse(t *testing.T) {
	t.Parallel()
	text, err := replaceBetween([]byte("a\n<begin>\nold\n<end>\nb\n"), "<begin>\n", "<end>", "new\n")
	if want := "a\n<begin>\n\nnew\n\n<end>\nb\n"; err != nil || string(text) != want {
		t.Errorf("got %q and %v, want %q", text, err, want)
	}
	for _, broken := range []string{"a\n<end>\n", "a\n<begin>\n", "<end>\n<begin>\n"} {
		if _, err := replaceBetween([]byte(broken), "<begin>\n", "<end>", "new"); err == nil {
			t.Errorf("%q has no such section, but there was no error", broken)
		}
	}
}
