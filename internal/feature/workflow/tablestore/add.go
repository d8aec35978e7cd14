package tablestore

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// submissionTimeout is how long a submission may pause before it is deleted.
const submissionTimeout = 4 * LeaseTime

// refusedCreationTime means that another submission has just taken the same microsecond.
const refusedCreationTime model.RefusalKind = "creation time"

func (t *tables) Add(ctx context.Context, a model.Addition) (model.Effects, error) {
	edges := 0
	for _, step := range a.Steps {
		edges += len(step.StoredNeeds) + len(step.NewNeeds)
	}
	if edges > manyEdges {
		ctx = state.WithExtraTime(ctx, edgesTime)
	}
	if a.Submission == nil {
		return t.change(ctx, func(c *change) { c.addToStep(a) })
	}
	for {
		e, err := t.change(ctx, func(c *change) { c.submit(a) })
		if e.Refused() != refusedCreationTime {
			return e, err
		}
	}
}

func (c *change) addToStep(a model.Addition) {
	c.lock(a.Run)
	c.prefetchSteps(a.Run, a.Parent, a.Parent)
	for _, step := range a.Steps {
		nameRows.Load(c.tx, nameRow{Run: a.Run, Name: step.Name})
	}
	isTaken := func(step model.AddedStep) bool {
		_, found := nameRows.Get(c.tx, nameRow{Run: a.Run, Name: step.Name})
		return found
	}
	w, parent := c.openStep(model.Ref{Run: a.Run, Index: a.Parent})
	switch {
	case parent == nil:
		c.refuse(model.RefusedMissing, 0)
	case !parent.State.isRunning() && parent.State != jobReturned: // a returned one may still be running as a second copy
		c.refuse(model.RefusedNotRunning, 0)
	case w.Steps+len(a.Steps) > a.MaxSteps:
		c.refuse(model.RefusedTooMany, 0)
	case slices.ContainsFunc(a.Steps, isTaken): // this call may be resent, or another delivery may be adding them too
		c.refuse(model.RefusedNameTaken, 0)
	default:
		addSteps(w, parent, a.Steps)
		if slices.ContainsFunc(a.Steps, func(step model.AddedStep) bool { return len(step.StoredNeeds) > 0 }) { // Those may be complete.
			w.countNeeds(w.effects.Base+1, w.Steps)
		}
	}
}

// submit stores a part of a submission under a new run, which gets its id only with the last part.
func (c *change) submit(a model.Addition) {
	sub := a.Submission
	var created time.Time
	names := []string{a.Run} // The run may have no row to lock yet.
	if sub.IsLast {
		created = nextCreationTime(c.tx)
		names = append(names, sub.ID, strconv.FormatInt(created.UnixMicro(), 10))
	}
	WorkflowRows.Lock(c.tx, names...)
	c.lock(a.Run)
	c.prefetchSteps(a.Run, 0, 0)
	namesake, exists := workflowsByID.First(c.tx, table.Of(sub.ID))
	w, steps := c.openAny(a.Run), 0
	if w != nil {
		steps = w.Steps
	}
	if exists && namesake.Run == a.Run { // the call is resent, and the submission is complete
		return
	}
	switch {
	case exists:
		c.refuse(model.RefusedExists, 0)
	case w != nil && w.State == deleting, steps < sub.Stored:
		c.refuse(model.RefusedMissing, 0)
	case steps > sub.Stored: // the call is resent, and this part is already stored
		c.effects.Base = sub.Stored
	case steps+len(a.Steps) > a.MaxSteps:
		c.refuse(model.RefusedTooMany, 0)
	case sub.IsLast && workflowsByAge.Count(c.tx, table.Of(created)) > 0:
		c.refuse(refusedCreationTime, 0)
	default:
		if w == nil {
			w = c.create(a.Run, sub)
		}
		addSteps(w, w.step(0), a.Steps)
		w.DueAt = c.now().Add(submissionTimeout)
		if sub.IsLast {
			w.CreatedAt = created
			w.startTimeout()
			w.conclude(w.step(0))
			c.advanceAll()
		}
	}
}

// nextCreationTime is after all others. That time orders the lists and is their cursor, so it must
// be unique. Locking only this time lets submissions run side by side.
func nextCreationTime(tx *table.Tx) time.Time {
	newest, _ := workflowsByAge.First(tx, table.Range{Descending: true})
	return model.Later(tx.Now(), newest.CreatedAt.Add(time.Microsecond))
}

func (c *change) create(run string, sub *model.Submission) *openWorkflow {
	var trace []byte
	if len(sub.Info.Trace) > 0 {
		trace, _ = json.Marshal(sub.Info.Trace) // strings always encode
	}
	w := c.adopt(WorkflowRow{
		Run: run, ID: sub.ID, Name: sub.Info.Name, State: submitting, Trace: string(trace),
		Timeout: sub.Timeout, Retention: sub.Retention,
	})
	w.nodes[0] = &node{stepRow: blankStep(run, 0)}
	w.nodes[0].State = jobSucceeded
	return w
}

func addSteps(w *openWorkflow, parent *node, steps []model.AddedStep) {
	base := w.Steps
	var needs, dependants []int
	for i, step := range steps {
		s := &node{stepRow: blankStep(w.Run, base+i+1)}
		s.Name = step.Name
		s.Process = step.Process
		s.JobType = step.JobType
		s.Condition = step.When
		s.Parent = step.Parent
		delay, envelope, _ := strings.Cut(step.Job, " ")
		s.Delay = time.Duration(model.Number(delay)) * time.Microsecond
		s.Fallback = fallbackOf(step, parent)
		s.NeedCount = len(step.StoredNeeds) + len(step.NewNeeds)
		s.OpenNeeds = s.NeedCount
		needs = append(needs, step.StoredNeeds...)
		for _, position := range step.NewNeeds {
			needs = append(needs, base+position)
		}
		dependants = append(dependants, slices.Repeat([]int{s.Step}, s.NeedCount)...)
		nameRows.Put(w.tx, nameRow{Run: w.Run, Name: s.Name, Step: s.Step})
		if !s.isSignal() {
			s.JobBytes = len(step.Job)
			jobRows.Put(w.tx, jobRow{Run: w.Run, Step: s.Step, Envelope: envelope})
		}
		w.nodes[s.Step] = s
	}
	if len(needs) > 0 {
		w.sets.link(w.Run, needs, dependants)
	}
	if len(steps) > 0 {
		parent.LastAdded = base + len(steps)
		additionRows.Put(w.tx, additionRow{Run: w.Run, Parent: parent.Step, First: base + 1, Last: parent.LastAdded})
	}
	w.Steps += len(steps)
	w.Waiting += len(steps)
	w.effects.Base = base
}

func fallbackOf(step model.AddedStep, parent *node) fallbackKind {
	switch {
	case step.HasFallback:
		return ownFallback
	case parent.Fallback != noFallback:
		return inheritedFallback
	}
	return noFallback
}
