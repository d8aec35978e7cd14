package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
	"github.com/goconsumer/consumer/tracking"
)

// Members of meta that only handlers in other languages get, and their limits.
const (
	needsMember     = "workflowNeeds"
	needsNextMember = "workflowNeedsNext"
	// savesSkipsMember tells a worker that it may send skips with a checkpoint. The reference documents it.
	savesSkipsMember = "workflowSavesSkips"

	maxInlineNeeds = 10_000
	maxInlineBytes = 4 << 20
)

// Run is one delivery of a step's job, and what its handler can do with the workflow.
type Run struct {
	workflows *Workflows
	model.JobRef
	job      *core.Job
	ticket   *core.Ticket
	readOnly bool // see Foreground
	// idempotentIn is the process in which the step marks its idempotency key. It is nil in a program without such keys.
	idempotentIn *config.Process

	// Owned by the stage.
	owner   string            // names the delivery in the step's lease; changes only while the Run is not registered
	mayOwn  bool              // the store may have given it that lease
	refusal model.RefusalKind // why the store has rejected it
	// These are for a step whose work was done before; see choice.go.
	doneBy            string
	doneChoice        string
	hasRepeatedChoice bool
	choiceError       error

	mu      sync.Mutex
	ctx     context.Context // the handler's, as outer middleware made it; nil until it starts
	started time.Time
	result  string
	steps   json.RawMessage // the steps that the handler's reply adds
	failure error           // replaces a successful result, unless it is nil

	// skipped has the indexes of the steps that a success skips.
	skipped      []int
	skippedNames []string
	// replySkips has the names in the handler's reply, which are not checked yet.
	replySkips []string
	// savedSkips has the names from checkpoints. They count for this run even if it clears its checkpoint.
	savedSkips []string
	// divertSkips is nil outside users' tests; see DivertSkips.
	divertSkips func(names []string)
}

// RunOf returns the run of the step that ctx's handler runs, or nil.
func RunOf(ctx context.Context) *Run {
	r, _ := stepctx.From(ctx).(*Run)
	return r
}

func (rs *runs) middleware(next core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		r := rs.registered(ctx, job)
		if r == nil {
			return next(ctx, job)
		}
		r.mu.Lock()
		r.ctx = ctx
		r.started = time.Now()
		r.skipped = nil
		r.skippedNames = nil
		r.replySkips = nil
		r.savedSkips = nil
		r.mu.Unlock()
		if err := next(jobrun.WithReporter(context.WithValue(ctx, stepctx.Key{}, r), reporter{r, ctx}), job); err != nil {
			return err
		}
		err := r.afterSuccess(ctx)
		if err == nil && ctx.Err() != nil {
			return AsResult(r.saveLateSuccess(context.WithoutCancel(ctx)))
		}
		return err
	}
}

// afterSuccess adds and then skips the steps of a reply. The handler's work is done, so it waits through an outage.
func (r *Run) afterSuccess(ctx context.Context) error {
	skips := r.uncheckedSkips(ctx)
	r.mu.Lock()
	object, err := r.steps, r.failure
	r.mu.Unlock()
	if err != nil {
		return core.Fail(err)
	}
	steps, err := r.parseSteps(object)
	if err != nil {
		return err
	}
	err = untilAvailable(ctx, func() error { return r.Add(ctx, steps) })
	if err != nil || len(skips) == 0 {
		return err
	}
	return untilAvailable(ctx, func() error { return r.Skip(ctx, skips) })
}

// parseSteps reads the steps of a reply, which may be nil.
func (r *Run) parseSteps(object json.RawMessage) ([]Step, error) {
	if object == nil || string(object) == "null" {
		return nil, nil
	}
	steps, err := r.workflows.Submitter.ParseSteps(object)
	if err != nil {
		return nil, core.Fail(err)
	}
	return steps, nil
}

// BeforeCheckpoint implements stepctx.Step.
func (r *Run) BeforeCheckpoint(ctx context.Context, object json.RawMessage, skips []string) ([]string, error) {
	steps, err := r.parseSteps(object)
	if err != nil {
		return nil, err
	}
	return r.allSkips(ctx, skips), r.Add(ctx, steps)
}

// untilAvailable repeats a call of a handler's run through an outage of the store.
func untilAvailable(ctx context.Context, call func() error) error {
	for {
		err := call()
		if !errors.Is(err, core.ErrUnavailable) {
			return err
		}
		jobrun.RestartTimeout(ctx)
		if !wait.Sleep(ctx, outageDelay) {
			return ctx.Err()
		}
	}
}

// reporter keeps the result, and passes all reports on to tracking.
type reporter struct {
	run   *Run
	outer context.Context
}

func (r reporter) Progress(done, total int64, data json.RawMessage) {
	jobrun.ReportProgress(r.outer, done, total, data)
}

func (r reporter) Log(line string) { jobrun.ReportLog(r.outer, line) }

func (r reporter) Result(value json.RawMessage) {
	jobrun.ReportResult(r.outer, value)
	err := checkResult(value)
	r.run.mu.Lock()
	defer r.run.mu.Unlock()
	r.run.failure = err
	if err == nil {
		r.run.result = string(value)
	}
}

func checkResult(value json.RawMessage) error {
	switch {
	case len(value) > MaxResultSize:
		return host.Errorf(core.ErrTooLarge, "the result has %d bytes, and that of a workflow step may have %d", len(value), MaxResultSize)
	case len(value) > 0 && (!json.Valid(value) || !utf8.Valid(value)):
		return invalid("the result is not valid JSON in UTF-8")
	}
	return nil
}

// Names returns the id of the workflow and the name of the step.
func (r *Run) Names() (workflowID, step string) {
	return r.job.Meta.String(idMember), r.job.Meta.String(stepMember)
}

// Add adds steps that follow this one.
func (r *Run) Add(ctx context.Context, steps []Step) error {
	if len(steps) == 0 || r.readOnly {
		return nil
	}
	h, err := r.header(ctx)
	if err == nil {
		err = r.workflows.Submitter.add(ctx, h, r.Index, steps)
	}
	return AsResult(err)
}

// Result returns the result of a step that has succeeded, or nil if it has none.
func (r *Run) Result(ctx context.Context, name string) (json.RawMessage, error) {
	id, _ := r.Names()
	index, err := r.workflows.Read.indexOf(ctx, &model.Header{Status: model.Status{ID: id}, Run: r.Run}, name)
	if err != nil {
		return nil, AsResult(err)
	}
	step, err := r.workflows.Read.step(ctx, model.Ref{Run: r.Run, Index: index}, model.StepParts{Result: true})
	switch {
	case err != nil:
		return nil, AsResult(err)
	case step.State != model.StepSucceeded:
		return nil, host.Errorf(tracking.ErrWrongState, "step %s has no result, because its state is %s", model.Quote(name), step.State)
	}
	return step.Result, nil
}

// Needs yields the steps that this one needs and those that they have added, without their own needs.
func (r *Run) Needs(ctx context.Context) iter.Seq2[model.StepStatus, error] {
	return func(yield func(model.StepStatus, error) bool) {
		for step, err := range r.neededSteps(ctx) {
			if !yield(step.StepStatus, err) {
				return
			}
		}
	}
}

func (r *Run) neededSteps(ctx context.Context) iter.Seq2[model.StoredStep, error] {
	return func(yield func(model.StoredStep, error) bool) {
		indexes, err := r.workflows.Read.neededBy(ctx, r.Run, r.Index)
		if err == nil {
			err = r.workflows.Read.scan(ctx, r.Run, indexes, model.StepParts{Attempt: true, Result: true}, func(s model.StoredStep) bool { return yield(s, nil) })
		}
		if err != nil {
			yield(model.StoredStep{}, AsResult(err))
		}
	}
}

func (r *Run) header(ctx context.Context) (*model.Header, error) {
	id, _ := r.Names()
	h, err := r.workflows.Read.header(ctx, id)
	if err == nil && h.Run != r.Run {
		return nil, notFound(id)
	}
	return h, err
}

// AsResult classifies an error that a handler may return. An outage uses no attempt, and an invalid
// request is not repeated.
func AsResult(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, core.ErrUnavailable):
		return jobresult.Postpone(outageDelay, err)
	case errors.Is(err, host.ErrInvalid), errors.Is(err, host.ErrUnknownProcess), errors.Is(err, core.ErrTooLarge):
		return core.Fail(err)
	}
	return err
}

// inlineNeed is a needed step in the meta of a job.
type inlineNeed struct {
	State  model.StepState `json:"state"`
	Result json.RawMessage `json:"result,omitempty"`
	Error  string          `json:"error,omitempty"`
	// Only a signal step has these.
	Reason string `json:"reason,omitempty"`
	Sender string `json:"sender,omitempty"`
}

func inline(step model.StepStatus) inlineNeed {
	need := inlineNeed{State: step.State, Result: step.Result, Error: step.Error, Sender: step.Sender}
	if step.Signal {
		need.Reason = step.Reason
	}
	return need
}

// Describe implements stepctx.Step.
func (r *Run) Describe(ctx context.Context, job *core.Job) (*core.Job, error) {
	described, object, count, previous := *job, []byte{'{'}, 0, 0
	for step, err := range r.neededSteps(ctx) {
		if err != nil {
			return nil, err
		}
		count++
		if count > maxInlineNeeds || len(object)+len(step.Result) > maxInlineBytes {
			_ = described.Meta.Set(needsNextMember, strconv.Itoa(previous)) // a string always encodes
			break
		}
		member, err := json.Marshal(map[string]inlineNeed{step.Name: inline(step.StepStatus)})
		if err != nil {
			return nil, err
		}
		if count > 1 {
			object = append(object, ',')
		}
		object, previous = append(object, member[1:len(member)-1]...), step.Index
	}
	_ = described.Meta.Set(savesSkipsMember, []byte("true")) // It is valid JSON.
	return &described, described.Meta.Set(needsMember, append(object, '}'))
}

// AddOnSuccess implements stepctx.Step.
func (r *Run) AddOnSuccess(steps json.RawMessage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.steps = steps
}

// FailOnSuccess implements stepctx.Step.
func (r *Run) FailOnSuccess(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure = cmp.Or(r.failure, cause)
}
