package workflow

import "github.com/goconsumer/consumer/internal/table"

func (w *openWorkflow) changesTotals() bool {
	return w.isDeleted || len(w.endings) > 0 || w.State != w.stored.State || w.StalledAt.IsZero() != w.stored.StalledAt.IsZero()
}

func (w *openWorkflow) saveTotals() {
	if !w.changesTotals() {
		return
	}
	row, _ := totalsRows.Get(w.tx, totalsRow{Shard: shardOf(w.Run)})
	if w.stored.State != "" {
		row.count(&w.stored, -1)
	}
	if !w.isDeleted {
		row.count(&w.workflowRow, 1)
	}
	for _, state := range w.endings {
		row.countEnding(state)
	}
	totalsRows.Put(w.tx, row)
}

func (t *totalsRow) count(w *workflowRow, n int) {
	t.Stored += n
	if !w.StalledAt.IsZero() {
		t.Stalled += n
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

// sumTotals adds up the shards, and reports whether any has a row.
func sumTotals(tx *table.Tx) (sum totalsRow, found bool) {
	rows := totalsRows.Scan(tx, table.Range{})
	for _, row := range rows {
		sum.Stored += row.Stored
		sum.Running += row.Running
		sum.Stalled += row.Stalled
		sum.Succeeded += row.Succeeded
		sum.Failed += row.Failed
		sum.Cancelled += row.Cancelled
		sum.EverSucceeded += row.EverSucceeded
		sum.EverFailed += row.EverFailed
		sum.EverCancelled += row.EverCancelled
	}
	return sum, len(rows) > 0
}

func (t *totalsRow) current() totals {
	return totals{byState: map[State]int{Running: t.Running, Succeeded: t.Succeeded, Failed: t.Failed, Cancelled: t.Cancelled}, stalled: t.Stalled}
}

func (t *totalsRow) ended() map[State]int {
	return map[State]int{Running: 0, Succeeded: t.EverSucceeded, Failed: t.EverFailed, Cancelled: t.EverCancelled}
}
