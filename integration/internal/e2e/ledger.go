package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"sync"
)

// Run is one run of a handler, as recorded by the handler.
type Run struct {
	ID      string `json:"id"`
	Attempt int    `json:"attempt"`
	Start   int64  `json:"start"` // unix ms
	End     int64  `json:"end"`   // unix ms; only Worker records it
	Result  string `json:"result"`
	PID     int    `json:"pid"`
	Payload []byte `json:"payload"`
}

// Ledger holds the runs of one test. Handlers outside the binary add to it; those
// of the worker write the lab's file.
type Ledger struct {
	mu   sync.Mutex
	runs []Run
}

// Add records a run.
func (l *Ledger) Add(r Run) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs = append(l.runs, r)
}

// All returns the runs recorded so far.
func (l *Ledger) All() []Run {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.runs)
}

// ledgerFile caches the part of the workers' ledger file that has been read.
type ledgerFile struct {
	mu   sync.Mutex
	end  int64
	runs []Run
}

// ReadLedger returns the runs that workers have written. A missing file has none. Tests poll it, so
// it reads incrementally.
func (l *Lab) ReadLedger() []Run {
	l.T.Helper()
	f := &l.read
	f.mu.Lock()
	defer f.mu.Unlock()
	file, err := os.Open(l.LedgerFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		l.T.Fatal(err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.NewSectionReader(file, f.end, math.MaxInt64-f.end))
	if err != nil {
		l.T.Fatal(err)
	}
	// A line that is being written now counts when it is complete.
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	for line := range bytes.Lines(text) {
		r, err := parseRun(line)
		if err != nil {
			l.T.Fatalf("ledger line %q: %v", line, err)
		}
		f.runs = append(f.runs, r)
	}
	f.end += int64(len(text))
	return slices.Clone(f.runs)
}

// parseRun reads a line of the ledger. A killed worker may leave a partial line, cut at a page
// boundary, to which the next worker appends. The partial run is ignored, because its handler never
// returned.
func parseRun(line []byte) (r Run, err error) {
	whole := max(bytes.LastIndex(line, []byte(`{"id":`)), 0)
	err = json.Unmarshal(line[whole:], &r)
	return r, err
}

// Results counts the runs of each job with one of the results.
func Results(runs []Run, wanted ...string) map[string]int {
	counts := map[string]int{}
	for _, r := range runs {
		if slices.Contains(wanted, r.Result) {
			counts[r.ID]++
		}
	}
	return counts
}
