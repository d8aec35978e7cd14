package workflow

import "github.com/goconsumer/consumer/internal/state/table"

// totalsDelta returns how the change of a workflow changes the totals.
func (w *openWorkflow) totalsDelta() (delta totalsRow) {
	if !w.isNew() {
		delta.count(&w.stored, -1)
	}
	if !w.isDeleted {
		delta.count(&w.workflowRow, 1)
	}
	for _, state := range w.endings {
		delta.countEnding(state)
	}
	return delta
}

func (t *totalsRow) count(w *workflowRow, n int) {
	t.Stored += n
	if !w.StalledAt.IsZero() {
		t.Stalled += n
	}
	if w.Awaiting > 0 {
		t.Awaiting += n
	}
	if w.isParked() {
		t.Parked += n
	}
	switch w.State {
	case Running:
		t.Running += n
	case Succeeded:
		t.Succeeded += n
	case Failed:
		t.Failed += n
	case Cancelled:
		t.Cancelled += n
	}
}

func (t *totalsRow) countEnding(state State) {
	switch state {
	case Succeeded:
		t.EverSucceeded++
	case Failed:
		t.EverFailed++
	case Cancelled:
		t.EverCancelled++
	}
}

func (t *totalsRow) add(other totalsRow) {
	t.Stored += other.Stored
	t.Running += other.Running
	t.Stalled += other.Stalled
	t.Awaiting += other.Awaiting
	t.Parked += other.Parked
	t.Succeeded += other.Succeeded
	t.Failed += other.Failed
	t.Cancelled += other.Cancelled
	t.EverSucceeded += other.EverSucceeded
	t.EverFailed += other.EverFailed
	t.EverCancelled += other.EverCancelled
}

// sumTotals adds up the rows, and reports whether there is any.
func sumTotals(tx *table.Tx) (sum totalsRow, found bool) {
	rows := totalsRows.Scan(tx, table.Range{})
	for _, row := range rows {
		sum.add(row)
	}
	return sum, len(rows) > 0
}

func (t *totalsRow) current() totals {
	return totals{byState: map[State]int{Running: t.Running, Succeeded: t.Succeeded, Failed: t.Failed, Cancelled: t.Cancelled}, stalled: t.Stalled}
}

func (t *totalsRow) ended() map[State]int {
	return map[State]int{Running: 0, Succeeded: t.EverSucceeded, Failed: t.EverFailed, Cancelled: t.EverCancelled}
}
