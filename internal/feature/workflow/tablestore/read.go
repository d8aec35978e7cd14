package tablestore

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// One transaction reads at most this many names or steps, and about this many bytes of results and needs.
const (
	readRows  = 1000
	readBytes = 2 << 20
	needBytes = 20
)

func (t *tables) Header(ctx context.Context, id string) (*model.Header, error) {
	found, err := state.Query(ctx, t.Store, func(tx *table.Tx) []*model.Header {
		reconcilerRows.Load(tx, reconcilerRow{})
		return describeAll(tx, workflowsByID.Scan(tx, table.Of(id)))
	})
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

func (t *tables) Headers(ctx context.Context, q model.Listing) (found []*model.Header, counts model.Totals, err error) {
	index, page := workflowsByAge, table.Range{Descending: !q.Oldest, Limit: q.Limit}
	switch {
	case q.Stalled:
		index = stalledWorkflows
	case q.Awaiting:
		index = awaitingWorkflows
	case q.Active:
		index = activeWorkflows
	case q.State != "":
		index = workflowsByState
		page.Equal = []any{q.State}
	}
	if !q.Oldest && !q.Before.IsZero() {
		page.Before = q.Before
	}
	err = t.Update(ctx, func(tx *table.Tx) {
		reconcilerRows.Load(tx, reconcilerRow{})
		sum, _ := sumTotals(tx)
		found, counts = describeAll(tx, index.Scan(tx, page)), sum.current()
		counts.Awaiting = sum.Awaiting
		counts.Parked = sum.Parked
	})
	if err != nil {
		return nil, model.Totals{}, err
	}
	return found, counts, nil
}

// describeAll prefetches every failed step before it reads one, so that a page needs one round trip for them.
func describeAll(tx *table.Tx, rows []WorkflowRow) (headers []*model.Header) {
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

func (w *WorkflowRow) describe(tx *table.Tx) *model.Header {
	progress, _ := reconcilerRows.Get(tx, reconcilerRow{})
	h := &model.Header{Run: w.Run, Timeout: w.Timeout, Now: tx.Now().UTC(), ReconciledAt: progress.ReconciledAt.UTC()}
	h.Status = model.Status{ID: w.ID, Name: w.Name, State: w.State, CreatedAt: w.CreatedAt.UTC(), ExpiresAt: w.DueAt.UTC(), FinishedAt: w.FinishedAt.UTC()}
	h.Counts = model.Counts{
		Total: w.Steps, Waiting: w.Waiting, Awaiting: w.Awaiting, Queued: w.Queued, Running: w.Running,
		Succeeded: w.Succeeded, Failed: w.Failed, Cancelled: w.Cancelled, Skipped: w.Skipped,
	}
	if w.State == model.Running {
		h.Stopping = w.StoppedBy != ""
		h.StalledProcess = w.StalledProcess
	}
	var trace map[string]string
	_ = json.Unmarshal([]byte(w.Trace), &trace) // the text is empty if there is no trace
	h.SetTrace(trace)
	var cause stepRow
	if w.FailedStep > 0 {
		cause, _ = stepRows.Get(tx, stepRow{Run: w.Run, Step: w.FailedStep})
	}
	h.ExplainFailure(w.StoppedBy, cause.Name, cause.State.public(), cause.lastAttempt())
	return h
}

func (t *tables) Indexes(ctx context.Context, run string, names []string) ([]int, error) {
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

// Steps reads in several transactions, so that memory stays bounded however large the workflow is.
func (t *tables) Steps(ctx context.Context, run string, indexes []int, wanted model.StepParts, visit func(model.StoredStep) bool) error {
	for n := model.CallSteps; len(indexes) > 0; {
		part := indexes[:min(len(indexes), n)]
		steps, err := state.Query(ctx, t.Store, func(tx *table.Tx) []model.StoredStep { return readSteps(tx, run, part, wanted) })
		if err != nil {
			return err
		}
		if len(steps) == 0 {
			return model.ErrJustDeleted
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
func readSteps(tx *table.Tx, run string, indexes []int, wanted model.StepParts) (steps []model.StoredStep) {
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
		bytes += row.prefetchParts(tx, wanted)
	}
	needs := readNeeds(tx, rows, wanted)
	added := readAdded(tx, rows, wanted)
	for _, row := range rows {
		s, found := row.describe(tx, wanted)
		// Reads take no lock, so a deletion can remove the parts of a step after its row was read.
		lacksNeeds := wanted.Needs && len(needs[row.Step]) < row.NeedCount
		isDeleted := !found || lacksNeeds
		if isDeleted {
			break
		}
		s.NeedIndexes = model.FormatRanges(needs[row.Step])
		s.Added = added[row.Step]
		steps = append(steps, s)
	}
	return steps
}

// readNeeds returns them by step, if they are wanted.
func readNeeds(tx *table.Tx, rows []stepRow, wanted model.StepParts) map[int][]int {
	var steps []int
	for _, row := range rows {
		if wanted.Needs && row.NeedCount > 0 {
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
func readAdded(tx *table.Tx, rows []stepRow, wanted model.StepParts) map[int]model.IndexRanges {
	var ranges []table.Range
	for _, row := range rows {
		if wanted.Added && row.LastAdded > 0 {
			ranges = append(ranges, table.Of(row.Run, row.Step))
		}
	}
	byParent := map[int]model.IndexRanges{}
	for _, additions := range additionRows.ScanEach(tx, ranges...) {
		if len(additions) > 0 {
			byParent[additions[0].Parent] = model.FormatRanges(addedIndexes(additions))
		}
	}
	return byParent
}

func addedIndexes(additions []additionRow) (indexes []int) {
	for _, addition := range additions {
		for index := addition.First; index <= addition.Last; index++ {
			indexes = append(indexes, index)
		}
	}
	return indexes
}

func (s *stepRow) showsResult(wanted model.StepParts) bool {
	return wanted.Result && s.State == jobSucceeded && s.ResultBytes > 0
}

// prefetchParts returns the size of the wanted parts that have rows of their own.
func (s *stepRow) prefetchParts(tx *table.Tx, wanted model.StepParts) (bytes int) {
	if s.showsResult(wanted) {
		resultRows.Load(tx, s.resultKey())
		bytes += s.ResultBytes
	}
	if wanted.Job {
		jobRows.Load(tx, jobRow{Run: s.Run, Step: s.Step})
		bytes += s.JobBytes
	}
	if wanted.Needs {
		bytes += needBytes * s.NeedCount
	}
	return bytes
}

// describe reports false if the step has been deleted since it was read.
func (s *stepRow) describe(tx *table.Tx, wanted model.StepParts) (step model.StoredStep, found bool) {
	p := model.Plan{When: s.Condition, Process: s.Process, Name: s.Name, JobType: s.JobType}
	step = model.StoredStep{
		Index: s.Step, ParentIndex: s.Parent, Complete: s.State == jobSucceeded && s.Phase == phaseComplete,
		StepStatus: p.Status(s.job().Ref, s.State.public()),
	}
	step.Revision = s.Revision
	step.HasFallback = wanted.Fallback && s.Fallback != noFallback
	step.Handled = s.Phase == phaseHandled
	if wanted.Attempt {
		step.SetAttempt(s.lastAttempt())
	}
	if wanted.Job {
		row, _ := jobRows.Get(tx, jobRow{Run: s.Run, Step: s.Step})
		step.Envelope = row.Envelope
	}
	found = true
	if s.showsResult(wanted) {
		var row resultRow
		row, found = resultRows.Get(tx, s.resultKey())
		step.Result = []byte(row.Result)
	}
	return step, found
}
