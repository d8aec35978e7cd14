package workflow

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// One transaction reads at most this many names or steps, and about this many bytes of results and needs.
const (
	readRows  = 1000
	readBytes = 2 << 20
	needBytes = 20
)

func (t *tables) header(ctx context.Context, id string) (*header, error) {
	found, err := state.Query(ctx, t.Store, func(tx *table.Tx) []*header {
		reconcilerRows.Load(tx, reconcilerRow{})
		return describeAll(tx, workflowsByID.Scan(tx, table.Of(id)))
	})
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

func (t *tables) headers(ctx context.Context, q listing) (found []*header, counts totals, err error) {
	index, page := workflowsByAge, table.Range{Descending: !q.oldest, Limit: q.limit}
	switch {
	case q.stalled:
		index = stalledWorkflows
	case q.awaiting:
		index = awaitingWorkflows
	case q.active:
		index = activeWorkflows
	case q.state != "":
		index = workflowsByState
		page.Equal = []any{q.state}
	}
	if !q.oldest && !q.before.IsZero() {
		page.Before = q.before
	}
	err = t.Update(ctx, func(tx *table.Tx) {
		reconcilerRows.Load(tx, reconcilerRow{})
		sum, _ := sumTotals(tx)
		found, counts = describeAll(tx, index.Scan(tx, page)), sum.current()
		counts.awaiting = sum.Awaiting
		counts.parked = sum.Parked
	})
	if err != nil {
		return nil, totals{}, err
	}
	return found, counts, nil
}

// describeAll announces every failed step before it reads one, so that a page needs one round trip for them.
func describeAll(tx *table.Tx, rows []workflowRow) (headers []*header) {
	for _, w := range rows {
		if w.FailedStep > 0 {
			stepRows.Load(tx, stepRow{Run: w.Run, Step: w.FailedStep})
		}
	}
	for _, w := range rows {
		headers = append(headers, w.describe(tx))
	}
	return headers
}

func (w *workflowRow) describe(tx *table.Tx) *header {
	progress, _ := reconcilerRows.Get(tx, reconcilerRow{})
	h := &header{run: w.Run, timeout: w.Timeout, now: utc(tx.Now()), reconciledAt: utc(progress.ReconciledAt)}
	h.Status = Status{ID: w.ID, Name: w.Name, State: w.State, CreatedAt: utc(w.CreatedAt), ExpiresAt: utc(w.DueAt), FinishedAt: utc(w.FinishedAt)}
	h.Counts = Counts{
		Total: w.Steps, Waiting: w.Waiting, Awaiting: w.Awaiting, Queued: w.Queued, Running: w.Running,
		Succeeded: w.Succeeded, Failed: w.Failed, Cancelled: w.Cancelled, Skipped: w.Skipped,
	}
	if w.State == Running {
		h.Stopping = w.StoppedBy != ""
		h.StalledProcess = w.StalledProcess
	}
	var trace map[string]string
	_ = json.Unmarshal([]byte(w.Trace), &trace) // the text is empty if there is no trace
	h.setTrace(trace)
	var cause stepRow
	if w.FailedStep > 0 {
		cause, _ = stepRows.Get(tx, stepRow{Run: w.Run, Step: w.FailedStep})
	}
	h.explainFailure(w.StoppedBy, cause.Name, cause.State.public(), cause.lastAttempt())
	return h
}

func (t *tables) indexes(ctx context.Context, run string, names []string) ([]int, error) {
	indexes := make([]int, 0, len(names))
	for part := range slices.Chunk(names, readRows) {
		found, err := state.Query(ctx, t.Store, func(tx *table.Tx) (found []int) {
			for _, name := range part {
				nameRows.Load(tx, nameRow{Run: run, Name: name})
			}
			for _, name := range part {
				row, _ := nameRows.Get(tx, nameRow{Run: run, Name: name})
				found = append(found, row.Step)
			}
			return found
		})
		if err != nil {
			return nil, err
		}
		indexes = append(indexes, found...)
	}
	return indexes, nil
}

// steps reads in several transactions, so that memory stays bounded however large the workflow is.
func (t *tables) steps(ctx context.Context, run string, indexes []int, wanted stepParts, visit func(storedStep) bool) error {
	for n := callSteps; len(indexes) > 0; {
		part := indexes[:min(len(indexes), n)]
		steps, err := state.Query(ctx, t.Store, func(tx *table.Tx) []storedStep { return readSteps(tx, run, part, wanted) })
		if err != nil {
			return err
		}
		if len(steps) == 0 {
			return errJustDeleted
		}
		for _, s := range steps {
			if !visit(s) {
				return nil
			}
		}
		// The next part follows the size of this one: it grows for small steps, and shrinks if readBytes has cut it short.
		indexes, n = indexes[len(steps):], min(2*len(steps), readRows)
	}
	return nil
}

// readSteps stops after readBytes, or before a step that is deleted.
func readSteps(tx *table.Tx, run string, indexes []int, wanted stepParts) (steps []storedStep) {
	for _, index := range indexes {
		stepRows.Load(tx, stepRow{Run: run, Step: index})
	}
	var rows []stepRow
	for i, bytes := 0, 0; i < len(indexes) && bytes < readBytes; i++ {
		row, found := stepRows.Get(tx, stepRow{Run: run, Step: indexes[i]})
		if !found {
			break
		}
		rows = append(rows, row)
		bytes += row.announceParts(tx, wanted)
	}
	needs := readNeeds(tx, rows, wanted)
	added := readAdded(tx, rows, wanted)
	for _, row := range rows {
		s, found := row.describe(tx, wanted)
		// Reads take no lock, so a deletion can remove the parts of a step after its row was read.
		lacksNeeds := wanted.needs && len(needs[row.Step]) < row.NeedCount
		isDeleted := !found || lacksNeeds
		if isDeleted {
			break
		}
		s.needs = formatRanges(needs[row.Step])
		s.added = added[row.Step]
		steps = append(steps, s)
	}
	return steps
}

// readNeeds returns them by step, if they are wanted.
func readNeeds(tx *table.Tx, rows []stepRow, wanted stepParts) map[int][]int {
	var steps []int
	for _, row := range rows {
		if wanted.needs && row.NeedCount > 0 {
			steps = append(steps, row.Step)
		}
	}
	if len(steps) == 0 {
		return nil
	}
	byStep := make(map[int][]int, len(steps))
	for i, needs := range setsOf(tx).needsOf(rows[0].Run, steps) {
		byStep[steps[i]] = needs
	}
	return byStep
}

// readAdded returns the added steps by their parent, if they are wanted.
func readAdded(tx *table.Tx, rows []stepRow, wanted stepParts) map[int]indexRanges {
	var ranges []table.Range
	for _, row := range rows {
		if wanted.added && row.LastAdded > 0 {
			ranges = append(ranges, table.Of(row.Run, row.Step))
		}
	}
	byParent := map[int]indexRanges{}
	for _, additions := range additionRows.ScanEach(tx, ranges...) {
		var indexes []int
		for _, addition := range additions {
			for index := addition.First; index <= addition.Last; index++ {
				indexes = append(indexes, index)
			}
		}
		if len(additions) > 0 {
			byParent[additions[0].Parent] = formatRanges(indexes)
		}
	}
	return byParent
}

func (s *stepRow) showsResult(wanted stepParts) bool {
	return wanted.result && s.State == jobSucceeded && s.ResultBytes > 0
}

// announceParts returns the size of the wanted parts that have rows of their own.
func (s *stepRow) announceParts(tx *table.Tx, wanted stepParts) (bytes int) {
	if s.showsResult(wanted) {
		resultRows.Load(tx, s.resultKey())
		bytes += s.ResultBytes
	}
	if wanted.job {
		jobRows.Load(tx, jobRow{Run: s.Run, Step: s.Step})
		bytes += s.JobBytes
	}
	if wanted.needs {
		bytes += needBytes * s.NeedCount
	}
	return bytes
}

// describe reports false if the step has been deleted since it was read.
func (s *stepRow) describe(tx *table.Tx, wanted stepParts) (step storedStep, found bool) {
	p := plan{when: s.Condition, process: s.Process, name: s.Name, jobType: s.JobType}
	step = storedStep{
		index: s.Step, parent: s.Parent, complete: s.State == jobSucceeded && s.Phase == phaseComplete,
		StepStatus: p.status(s.job().ref, s.State.public()),
	}
	step.revision = s.Revision
	step.hasFallback = wanted.fallback && s.Fallback != noFallback
	step.Handled = s.Phase == phaseHandled
	if wanted.attempt {
		step.setAttempt(s.lastAttempt())
	}
	if wanted.job {
		row, _ := jobRows.Get(tx, jobRow{Run: s.Run, Step: s.Step})
		step.envelope = row.Envelope
	}
	found = true
	if s.showsResult(wanted) {
		var row resultRow
		row, found = resultRows.Get(tx, s.resultKey())
		step.Result = []byte(row.Result)
	}
	return step, found
}
