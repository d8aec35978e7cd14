package e2e

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// FirstImportID is the id of an import's row 0. Its checkpoint has the id of the next row.
const FirstImportID = 1<<53 + 1

// ImportedRow is a row that a handler has written before a checkpoint; see integration/worker/import.go.
type ImportedRow struct {
	Row, Attempt, PID int
	At                time.Time
}

// Imported returns the rows that a job has written, in that order.
func (l *Lab) Imported(id string) (rows []ImportedRow) {
	text, _ := os.ReadFile(l.LedgerFile + ".rows") // it is missing until the first row
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if strings.HasSuffix(line, "\n") && fields[0] == id {
			rows = append(rows, ImportedRow{
				Row: int(Number(fields[1])), Attempt: int(Number(fields[2])), PID: int(Number(fields[3])), At: time.UnixMilli(Number(fields[4])),
			})
		}
	}
	return rows
}

// AwaitRows waits until a job has written n rows, including repeated ones.
func (l *Lab) AwaitRows(id string, n int) {
	l.T.Helper()
	Eventually(l.T, time.Minute, fmt.Sprintf("%s has written %d rows", id, n), func() bool { return len(l.Imported(id)) >= n })
}

// AwaitMoreRows waits until a job has written n further rows.
func (l *Lab) AwaitMoreRows(id string, n int) {
	l.T.Helper()
	l.AwaitRows(id, len(l.Imported(id))+n)
}

// Mark creates a file for which imports wait: "go" ends a stalled row, and "end" an endless import.
func (l *Lab) Mark(name string) {
	l.T.Helper()
	err := os.WriteFile(l.LedgerFile+"."+name, nil, 0o600)
	if err != nil {
		l.T.Fatal(err)
	}
}

// Repeat is a stretch of rows that a run has written again.
type Repeat struct {
	Rows int
	// Work is the time that they took at first.
	Work time.Duration
	// Before is the number of rows that were written before it.
	Before int
}

// Repeats fails the test if a job has skipped a row, and returns what it has repeated.
func (l *Lab) Repeats(id string) (repeats []Repeat) {
	l.T.Helper()
	written := map[int]time.Time{}
	next := 0
	for i, r := range l.Imported(id) {
		if r.Row > next {
			l.T.Fatalf("%s has skipped from row %d to row %d", id, next, r.Row)
		}
		if r.Row < next {
			repeats = append(repeats, Repeat{Rows: next - r.Row, Work: written[next-1].Sub(written[r.Row]), Before: i})
		}
		written[r.Row] = r.At
		next = r.Row + 1
	}
	return repeats
}

// WantEachRowOnce fails the test if a job has skipped or repeated a row.
func (l *Lab) WantEachRowOnce(id string) {
	l.T.Helper()
	repeats := l.Repeats(id)
	if len(repeats) > 0 || len(l.Imported(id)) == 0 {
		l.T.Errorf("%s has written %d rows, and repeated %+v", id, len(l.Imported(id)), repeats)
	}
}

// ImportCheckpoint returns the start of the checkpoint that an import has before a row.
func ImportCheckpoint(row int) string { return `{"nextId":` + strconv.Itoa(FirstImportID+row) }
