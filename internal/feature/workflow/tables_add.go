package workflow

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// submissionTimeout is how long a submission may pause before it is deleted.
const submissionTimeout = 4 * leaseTime

// refusedCreationTime means that another submission has just taken the same microsecond.
const refusedCreationTime refusalKind = "creation time"

func (t *tables) add(ctx context.Context, a addition) (effects, error) {
	edges := 0
	for _, step := range a.steps {
		edges += len(step.storedNeeds) + len(step.newNeeds)
	}
	if edges > manyEdges {
		ctx = state.WithExtraTime(ctx, edgesTime)
	}
	if a.submission == nil {
		return t.change(ctx, func(c *change) { c.addToStep(a) })
	}
	for {
		e, err := t.change(ctx, func(c *change) { c.submit(a) })
		if e.refused() != refusedCreationTime {
			return e, err
		}
	}
}

func (c *change) addToStep(a addition) {
	c.lock(a.run)
	c.announce(a.run, a.parent, a.parent)
	for _, step := range a.steps {
		nameRows.Load(c.tx, nameRow{Run: a.run, Name: step.name})
	}
	isTaken := func(step addedStep) bool {
		_, found := nameRows.Get(c.tx, nameRow{Run: a.run, Name: step.name})
		return found
	}
	w, parent := c.openStep(ref{run: a.run, index: a.parent})
	switch {
	case parent == nil:
		c.refuse(refusedMissing, 0)
	case !parent.State.isRunning() && parent.State != jobReturned: // a returned one may still be running as a second copy
		c.refuse(refusedNotRunning, 0)
	case w.Steps+len(a.steps) > a.maxSteps:
		c.refuse(refusedTooMany, 0)
	case slices.ContainsFunc(a.steps, isTaken): // this call may be resent, or another delivery may be adding them too
		c.refuse(refusedNameTaken, 0)
	default:
		w.addSteps(parent, a.steps)
		if slices.ContainsFunc(a.steps, func(step addedStep) bool { return len(step.storedNeeds) > 0 }) { // Those may be complete.
			w.countNeeds(w.effects.base+1, w.Steps)
		}
	}
}

// submit stores a part of a submission under a new run, which gets its id only with the last part.
func (c *change) submit(a addition) {
	sub := a.submission
	var created time.Time
	names := []string{a.run} // The run may have no row to lock yet.
	if sub.isLast {
		created = nextCreationTime(c.tx)
		names = append(names, sub.id, strconv.FormatInt(created.UnixMicro(), 10))
	}
	workflowRows.Lock(c.tx, names...)
	c.lock(a.run)
	c.announce(a.run, 0, 0)
	namesake, exists := workflowsByID.First(c.tx, table.Of(sub.id))
	w, steps := c.openAny(a.run), 0
	if w != nil {
		steps = w.Steps
	}
	if exists && namesake.Run == a.run { // the call is resent, and the submission is complete
		return
	}
	switch {
	case exists:
		c.refuse(refusedExists, 0)
	case w != nil && w.State == deleting, steps < sub.stored:
		c.refuse(refusedMissing, 0)
	case steps > sub.stored: // the call is resent, and this part is already stored
		c.effects.base = sub.stored
	case steps+len(a.steps) > a.maxSteps:
		c.refuse(refusedTooMany, 0)
	case sub.isLast && workflowsByAge.Count(c.tx, table.Of(created)) > 0:
		c.refuse(refusedCreationTime, 0)
	default:
		if w == nil {
			w = c.create(a.run, sub)
		}
		w.addSteps(w.step(0), a.steps)
		w.DueAt = c.now().Add(submissionTimeout)
		if sub.isLast {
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
	return later(tx.Now(), newest.CreatedAt.Add(time.Microsecond))
}

func (c *change) create(run string, sub *submission) *openWorkflow {
	var trace []byte
	if len(sub.info.Trace) > 0 {
		trace, _ = json.Marshal(sub.info.Trace) // strings always encode
	}
	w := c.adopt(workflowRow{
		Run: run, ID: sub.id, Name: sub.info.Name, State: submitting, Trace: string(trace),
		Timeout: sub.timeout, Retention: sub.retention,
	})
	w.nodes[0] = &node{stepRow: blankStep(run, 0)}
	w.nodes[0].State = jobSucceeded
	return w
}

func (w *openWorkflow) addSteps(parent *node, steps []addedStep) {
	base := w.Steps
	var needs, dependants []int
	for i, step := range steps {
		s := &node{stepRow: blankStep(w.Run, base+i+1)}
		s.Name = step.name
		s.Process = step.process
		s.JobType = step.jobType
		s.Condition = step.when
		s.Parent = step.parent
		delay, envelope, _ := strings.Cut(step.job, " ")
		s.Delay = time.Duration(number(delay)) * time.Microsecond
		s.Fallback = fallbackOf(step, parent)
		s.NeedCount = len(step.storedNeeds) + len(step.newNeeds)
		s.OpenNeeds = s.NeedCount
		needs = append(needs, step.storedNeeds...)
		for _, position := range step.newNeeds {
			needs = append(needs, base+position)
		}
		dependants = append(dependants, slices.Repeat([]int{s.Step}, s.NeedCount)...)
		nameRows.Put(w.tx, nameRow{Run: w.Run, Name: s.Name, Step: s.Step})
		if !s.isSignal() {
			s.JobBytes = len(step.job)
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
	w.effects.base = base
}

func fallbackOf(step addedStep, parent *node) fallbackKind {
	switch {
	case step.hasFallback:
		return ownFallback
	case parent.Fallback != noFallback:
		return inheritedFallback
	}
	return noFallback
}
