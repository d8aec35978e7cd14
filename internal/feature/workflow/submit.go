package workflow

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/host/jobrequest"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

const runLength = 20

// Submitter checks and stores new workflows, and the steps that are added to them.
type Submitter struct {
	*source
	read     *Reader
	driver   *driver
	poller   *poller
	warnings *warn.Log
}

// Submit stores a workflow and publishes its first steps. It changes nothing if the id is stored, and fails
// with tracking.ErrWrongState if that workflow has another definition.
// Once the workflow is stored there is no error, because hosts publish what is left.
func (sub *Submitter) Submit(ctx context.Context, d Definition) (id string, created bool, err error) {
	return sub.check(ctx, d, sub.store)
}

// submission is a checked workflow.
type submission struct {
	model.Submission
	run   string
	steps []prepared
}

// check passes a valid workflow to store, inside the publish middleware and the workflow's span.
func (sub *Submitter) check(ctx context.Context, d Definition, store func(context.Context, submission) (created bool, err error)) (id string, created bool, err error) {
	err = sub.intercept(ctx, d.Steps, func(ctx context.Context, steps []Step) error {
		h, retention, err := sub.newHeader(d)
		if err != nil {
			return err
		}
		trace, endSpan := sub.Tracing.StartWorkflow(ctx, h.ID, d.Name)
		defer endSpan()
		h.Trace = trace
		ordered, outside, err := sub.prepare(h, steps)
		if err == nil && len(outside) > 0 {
			err = unknownNeed(outside, steps)
		}
		if err != nil {
			return err
		}
		id = h.ID
		sub.logWarningsOf(id, steps)
		settings := model.Submission{ID: id, Info: model.Info{Name: d.Name, Trace: trace}, Timeout: h.Timeout, Retention: retention}
		created, err = store(ctx, submission{Submission: settings, run: h.Run, steps: ordered})
		return err
	})
	return id, created, err
}

func (sub *Submitter) newHeader(d Definition) (h *model.Header, retention time.Duration, err error) {
	defaults := sub.Config().Workflows
	id := cmp.Or(d.ID, "workflow"+strings.TrimPrefix(jobid.New(), "job"))
	h = &model.Header{Status: model.Status{ID: id}, Run: newRun(), Timeout: cmp.Or(d.Timeout, defaults.Timeout, config.DefaultWorkflowTimeout)}
	retention = cmp.Or(d.Retention, defaults.Retention, config.DefaultWorkflowRetention)
	if err := cmp.Or(checkName("the id", id), jobrequest.CheckID(id), checkName("the name", cmp.Or(d.Name, id))); err != nil {
		return nil, 0, invalid("%w", err)
	}
	if min(h.Timeout, retention) < time.Millisecond || max(h.Timeout, retention) > maxDuration {
		return nil, 0, invalid("the timeout and the retention must be between 1 ms and 10 years")
	}
	return h, retention, nil
}

// store writes a workflow and publishes its first steps.
func (sub *Submitter) store(ctx context.Context, s submission) (created bool, err error) {
	e, err := sub.write(ctx, s)
	sub.poller.noteUse()
	switch {
	case err != nil:
		return false, err
	case e.Refused() == model.RefusedExists:
		return false, sub.checkRepeat(ctx, s)
	case e.Refused() != "":
		return false, host.Errorf(core.ErrUnavailable, "the submission stalled for a minute and was deleted: submit it again")
	}
	sub.driver.drive(ctx, e)
	return true, nil
}

// write stores the steps of a new workflow. If the store is full, it first deletes finished ones.
func (sub *Submitter) write(ctx context.Context, s submission) (model.Effects, error) {
	st, err := sub.open()
	if err != nil {
		return model.Effects{}, err
	}
	s.Processes = processesOf(s.steps)
	e, err := write(ctx, st, model.Addition{Run: s.run, Submission: new(s.Submission)}, s.steps, map[string]int{})
	if state.IsFull(err) && sub.driver.evict(ctx, st) > 0 {
		return write(ctx, st, model.Addition{Run: s.run, Submission: new(s.Submission)}, s.steps, map[string]int{})
	}
	return e, err
}

func processesOf(steps []prepared) (names []string) {
	for _, step := range steps {
		if !step.IsSignal() && !slices.Contains(names, step.Process) {
			names = append(names, step.Process)
		}
	}
	return names
}

func newRun() string {
	var random [runLength / 2]byte
	_, _ = rand.Read(random[:]) // never fails
	return hex.EncodeToString(random[:])
}

// Add adds steps to the running step named parent. It ignores those that parent has added before.
func (sub *Submitter) Add(ctx context.Context, id, parent string, steps []Step) error {
	h, err := sub.read.header(ctx, id)
	if err != nil {
		return err
	}
	index, err := sub.read.indexOf(ctx, h, parent)
	if err != nil {
		return err
	}
	return sub.add(ctx, h, index, steps)
}

func (sub *Submitter) add(ctx context.Context, h *model.Header, parent int, steps []Step) error {
	return sub.intercept(ctx, steps, func(ctx context.Context, steps []Step) error { return sub.storeAdded(ctx, h, parent, steps) })
}

func (sub *Submitter) storeAdded(ctx context.Context, h *model.Header, parent int, steps []Step) error {
	ordered, outside, err := sub.prepare(h, steps)
	if err != nil {
		return err
	}
	st, err := sub.open()
	if err != nil {
		return err
	}
	sub.logAddedWarnings(ctx, h, parent, steps)
	for {
		fresh, indexes, err := sub.resolve(ctx, h, parent, ordered, outside)
		if err != nil || len(fresh) == 0 {
			return err
		}
		e, err := write(ctx, st, model.Addition{Run: h.Run, Parent: parent}, fresh, indexes)
		switch e.Refused() {
		case "":
			return err
		case model.RefusedTooMany:
			return StepError(fresh[len(fresh)-1].Name, fmt.Errorf("a workflow has at most %d steps", model.MaxSteps))
		case model.RefusedNotRunning:
			return host.Errorf(tracking.ErrWrongState, "step %s cannot be added, because the step that adds it is not running", model.Quote(fresh[0].Name))
		case model.RefusedMissing:
			return notFound(h.ID)
		}
		// A name was stored meanwhile, so the next round has fewer steps or an error.
	}
}

// resolve returns the steps that are not stored yet, and the indexes of the stored ones that they may need.
func (sub *Submitter) resolve(ctx context.Context, h *model.Header, parent int, steps []prepared, outside map[string]string) (fresh []prepared, indexes map[string]int, err error) {
	names := slices.Sorted(maps.Keys(outside))
	for _, step := range steps {
		names = append(names, step.Name)
	}
	stored, err := sub.read.lookUp(ctx, h.Run, names)
	if err != nil {
		return nil, nil, err
	}
	indexes = map[string]int{}
	for _, name := range names {
		s, exists := stored[name]
		neededBy, isNeed := outside[name]
		switch {
		case !exists && isNeed:
			return nil, nil, unknownNeed(map[string]string{name: neededBy}, nil)
		case !exists:
			continue
		case s.ParentIndex == parent, isNeed && s.Complete:
			indexes[name] = s.Index
		case !isNeed:
			return nil, nil, StepError(name, errors.New("the workflow has a step of that name, which this step did not add"))
		case s.Index != parent: // waiting for any other step could form a cycle
			return nil, nil, StepError(neededBy, fmt.Errorf("it needs %s, which this step did not add and which has not succeeded with all its added steps", model.Quote(name)))
		}
	}
	return slices.DeleteFunc(slices.Clone(steps), func(s prepared) bool { return indexes[s.Name] > 0 }), indexes, nil
}

// write stores steps in as many additions as they need, and returns the effects of the last. indexes
// has the stored steps.
func write(ctx context.Context, st model.Store, a model.Addition, steps []prepared, indexes map[string]int) (model.Effects, error) {
	for {
		n := model.NextCall(steps, func(s prepared) int { return len(s.job) + 10*len(s.needs) })
		isLast, own := n == len(steps), make(map[string]int, n)
		a.MaxSteps = model.MaxSteps - (len(steps) - n)
		a.Steps = make([]model.AddedStep, n)
		if a.Submission != nil {
			a.Submission.Stored = len(indexes)
			a.Submission.IsLast = isLast
		}
		for i, step := range steps[:n] {
			step.Parent = a.Parent
			own[step.Name] = i + 1
			a.Steps[i] = model.AddedStep{
				Plan: step.Plan, Job: step.job, HasFallback: step.hasFallback,
				StoredNeeds: indexesIn(step.needs, indexes), NewNeeds: indexesIn(step.needs, own),
			}
		}
		e, err := st.Add(ctx, a)
		if err != nil || e.Refused() != "" || isLast {
			return e, err
		}
		for name, position := range own {
			indexes[name] = e.Base + position
		}
		steps = steps[n:]
	}
}

// indexesIn returns the distinct indexes of those of the needs that have one, in ascending order.
func indexesIn(needs []string, indexes map[string]int) []int {
	var found []int
	for _, name := range needs {
		if index, ok := indexes[name]; ok {
			found = append(found, index)
		}
	}
	return union(nil, found)
}
