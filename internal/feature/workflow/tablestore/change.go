package tablestore

import (
	"maps"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state/table"
)

// change is a transaction that reads each workflow and step once, changes it in memory, and writes it in save.
type change struct {
	tx      *table.Tx
	sets    sets
	budget  float64 // the work that is left, in steps
	effects model.Effects

	maxDeferredRaces int // see Limits

	workflows map[string]*openWorkflow // nil for a run that does not exist
	opened    []*openWorkflow
	releases  []release
	// spentJobs are to be deleted, after the releases have read their own jobs.
	spentJobs []jobRow

	// hasExtraTime allows a rescan to count manyEdges, and a join to walk a large workflow.
	hasExtraTime bool

	// earlyProcess and earlyOwner offer an early admission, until a step has got it.
	earlyProcess, earlyOwner string
}

// openWorkflow is a workflow in a change. Its methods are the transitions that the store's operations share.
type openWorkflow struct {
	WorkflowRow
	*change
	stored WorkflowRow // the row as it was read; its state is empty for a new workflow
	nodes  map[int]*node

	// tasks are not stored yet.
	tasks []taskRow
	// replayed has the steps whose jobs the caller holds.
	replayed map[int]bool

	ownsWork  bool          // this call may continue work that is leased
	endings   []model.State // the final states that the workflow has reached in this call
	isDeleted bool
	// needsRescan is set if a join has changed an outcome that other steps have counted.
	needsRescan bool
	// deciding is the first step whose race has its turn, or 0.
	deciding int
}

// node is a step in a change.
type node struct {
	stepRow
	stored stepRow
}

// release is a step to publish, without its job.
type release struct {
	model.Released
	process string
	delay   time.Duration
}

func (c *change) now() time.Time { return c.tx.Now() }

// lock also prefetches the workflows. Call it once, before open.
func (c *change) lock(runs ...string) { lockRuns(c.tx, runs) }

// prefetchSteps adds a range of steps to the reads of the next round trip.
func (c *change) prefetchSteps(run string, first, last int) {
	w := c.workflows[run]
	for index := max(first, 0); index <= last; index++ {
		if w == nil || w.nodes[index] == nil {
			stepRows.Load(c.tx, stepRow{Run: run, Step: index})
		}
	}
}

// openAny returns a workflow in any state, or nil.
func (c *change) openAny(run string) *openWorkflow {
	w, known := c.workflows[run]
	if known {
		return w
	}
	row, found := WorkflowRows.Get(c.tx, WorkflowRow{Run: run})
	if !found {
		c.workflows[run] = nil
		return nil
	}
	w = c.adopt(row)
	w.stored = row
	return w
}

func (c *change) adopt(row WorkflowRow) *openWorkflow {
	w := &openWorkflow{WorkflowRow: row, change: c, nodes: map[int]*node{}, replayed: map[int]bool{}}
	c.workflows[row.Run] = w
	c.opened = append(c.opened, w)
	return w
}

// open returns nil for a workflow that does not exist, or is being deleted.
func (c *change) open(run string) *openWorkflow {
	w := c.openAny(run)
	if w == nil || w.State == deleting {
		return nil
	}
	return w
}

// openStep returns a nil step if it or its workflow does not exist.
func (c *change) openStep(r model.Ref) (*openWorkflow, *node) {
	w := c.open(r.Run)
	if w == nil || r.Index > w.Steps {
		return w, nil
	}
	return w, w.step(r.Index)
}

// step returns a step that exists. Step 0 stands for the submission, which adds the first steps.
func (w *openWorkflow) step(index int) *node {
	s := w.nodes[index]
	if s != nil {
		return s
	}
	row, _ := stepRows.Get(w.tx, blankStep(w.Run, index))
	s = &node{stepRow: row, stored: row}
	w.nodes[index] = s
	return s
}

// isNew reports whether this change has created the workflow.
func (w *openWorkflow) isNew() bool { return w.stored.State == "" }

// putSteps lets the sets see the steps as they are now.
func (c *change) putSteps() { c.putStepsIf(func(*node) bool { return true }) }

// putWaitingSteps is putSteps for a statement that only looks at waiting steps.
func (c *change) putWaitingSteps() {
	c.putStepsIf(func(s *node) bool { return s.State == jobWaiting || s.stored.State == jobWaiting })
}

func (c *change) putStepsIf(isWanted func(*node) bool) {
	for _, w := range c.opened {
		for _, s := range w.nodes {
			if s.stepRow != s.stored && isWanted(s) {
				stepRows.Put(c.tx, s.stepRow)
				s.stored = s.stepRow
			}
		}
	}
}

// forgetWaitingSteps follows the sets, which change only those.
func (c *change) forgetWaitingSteps() {
	for _, w := range c.opened {
		maps.DeleteFunc(w.nodes, func(_ int, s *node) bool { return s.State == jobWaiting })
	}
}

// countNeeds is sets.countNeeds for the steps of a change.
func (w *openWorkflow) countNeeds(first, last int) {
	w.putSteps()
	w.sets.countNeeds(w.Run, first, last)
	w.forgetWaitingSteps()
}

// release hands a step to the caller, who must publish it and confirm that.
func (w *openWorkflow) release(s *node) *model.Released {
	w.budget -= float64(s.JobBytes) / 2000
	jobRows.Load(w.tx, s.jobKey())
	step := model.Released{JobRef: s.job(), Conditional: model.CleansUp(s.Condition)}
	w.releases = append(w.releases, release{Released: step, process: s.Process, delay: s.Delay})
	return &w.releases[len(w.releases)-1].Released
}

func (c *change) refuse(why model.RefusalKind, position int) {
	c.effects.Refusals = append(c.effects.Refusals, model.Refusal{Why: why, Position: position})
}

func (c *change) notify(kind model.NoticeKind, workflowID, detail string) {
	c.effects.Notices = append(c.effects.Notices, model.Notice{Kind: kind, WorkflowID: workflowID, Detail: detail})
}

func (c *change) save() {
	c.saveReleases()
	jobRows.Delete(c.tx, c.spentJobs...)
	c.putSteps()
	var delta totalsRow
	for _, w := range c.opened {
		w.saveTasks()
		w.relist()
		w.saveRow()
		delta.add(w.totalsDelta())
	}
	if delta != (totalsRow{}) {
		c.sets.addTotals(delta)
	}
}

func (c *change) saveReleases() {
	if len(c.releases) > 0 {
		c.effects.Released = map[string][]model.Released{}
	}
	for _, r := range c.releases {
		job, _ := jobRows.Get(c.tx, jobRow{Run: r.Run, Step: r.Index}) // the publisher fails the step if the job is missing
		r.Job = model.Micros(r.delay) + " " + job.Envelope
		c.effects.Released[r.process] = append(c.effects.Released[r.process], r.Released)
		entry := unpublishedKey(r.JobRef, r.process)
		entry.LeasedUntil = c.now().Add(LeaseTime)
		unpublishedRows.Put(c.tx, entry)
	}
}

func (w *openWorkflow) saveRow() {
	if w.isDeleted {
		WorkflowRows.Delete(w.tx, w.WorkflowRow)
	} else if w.WorkflowRow != w.stored {
		WorkflowRows.Put(w.tx, w.WorkflowRow)
	}
}
