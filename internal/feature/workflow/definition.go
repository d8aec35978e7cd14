package workflow

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/internal/shared/maxsize"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Limits of a workflow.
const (
	// MaxNeeds limits the needs of all steps in one submission or addition.
	MaxNeeds      = 1_000_000
	MaxResultSize = 1 << 20

	maxDuration = 10 * 365 * 24 * time.Hour
	// releaseBytes is room for the id and the meta that a step's job gets when it is published.
	releaseBytes = 256
)

// Definition is a workflow to submit. A zero ID, Timeout or Retention gets its default.
type Definition struct {
	ID, Name           string
	Timeout, Retention time.Duration
	Steps              []Step
}

// Step is a job and its position in a workflow. The workflow replaces the job's id and adds to its meta.
type Step struct {
	Name, Process string
	Needs         []string
	When          model.When
	core.Outgoing
	// Signal makes it a step that waits for a signal, and has neither a process nor a job.
	Signal *Wait
}

// Wait describes a signal step. Without a Timeout, only that of the workflow ends it.
type Wait struct{ Timeout time.Duration }

func invalid(format string, args ...any) error { return host.Errorf(host.ErrInvalid, format, args...) }

// StepError names the step in an error. An error without another class becomes host.ErrInvalid.
func StepError(name string, err error) error {
	if errors.Is(err, core.ErrTooLarge) || errors.Is(err, host.ErrUnknownProcess) {
		return fmt.Errorf("step %s: %w", model.Quote(name), err)
	}
	return invalid("step %s: %w", model.Quote(name), err)
}

func checkName(what, name string) error {
	if name == "" || len(name) > model.MaxNameBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return invalid("%s must have 1 to %d bytes of UTF-8 without control characters", what, model.MaxNameBytes)
	}
	return nil
}

// prepared is a checked step in its stored form.
type prepared struct {
	model.Plan
	needs       []string
	job         string // the same form as AddedStep.job
	hasFallback bool
}

// prepare checks steps and puts each after those that it needs. It also returns the needs that are
// not among the steps, each with a step that has it.
func (sub *Submitter) prepare(h *model.Header, steps []Step) (ordered []prepared, outside map[string]string, err error) {
	positions, needs := make(map[string]int, len(steps)), 0
	for i, step := range steps {
		_, repeated := positions[step.Name]
		positions[step.Name], needs = i, needs+len(step.Needs)
		switch {
		case repeated:
			err = errors.New("another step has the same name")
		case i == model.MaxSteps:
			err = fmt.Errorf("a workflow has at most %d steps", model.MaxSteps)
		case needs > MaxNeeds:
			err = errTooManyNeeds
		}
		if err != nil {
			return nil, nil, StepError(step.Name, err)
		}
	}
	order, outside, err := sortSteps(steps, positions)
	if err != nil {
		return nil, nil, err
	}
	ordered = make([]prepared, len(order))
	for i, position := range order {
		ordered[i], err = sub.prepareStep(h, steps[position])
		if err != nil {
			return nil, nil, StepError(steps[position].Name, err)
		}
	}
	return ordered, outside, cmp.Or(checkFirstSteps(ordered), markFallbacks(ordered))
}

func prepareSignal(h *model.Header, step Step, when model.When) (prepared, error) {
	timeout := step.Signal.Timeout
	switch {
	case timeout != 0 && timeout < time.Millisecond:
		return prepared{}, fmt.Errorf("its timeout of %s is less than 1 ms", timeout)
	case timeout >= h.Timeout:
		return prepared{}, fmt.Errorf("its timeout of %s is not less than the workflow's timeout of %s", timeout, h.Timeout)
	}
	p := prepared{Plan: model.Plan{When: when, Name: step.Name}, needs: step.Needs, job: model.Micros(timeout) + " "}
	return p, checkName("its name", step.Name)
}

func (sub *Submitter) prepareStep(h *model.Header, step Step) (p prepared, err error) {
	when := cmp.Or(step.When, model.WhenSucceeded)
	err = checkWhen(when)
	if err != nil {
		return p, err
	}
	if step.Signal != nil {
		return prepareSignal(h, step, when)
	}
	process, err := sub.Process(step.Process)
	if err != nil {
		return p, err
	}
	job := *step.Job
	switch {
	case duplicate.UniqueKey(&job) != "" || duplicate.DebounceKey(&job) != "":
		return p, errors.New("a workflow step cannot be unique (meta.uniqueKey) or debounced (meta.debounceKey), because another job could take its place")
	case step.Delay >= h.Timeout:
		return p, fmt.Errorf("its delay of %s is not less than the workflow's timeout of %s", step.Delay, h.Timeout)
	case process.Isolation == supervision.IsolationOS && sub.StateConfig().State.Transport == "":
		return p, fmt.Errorf("process %s has isolation: os, whose children do not share state.store: memory", process.Name)
	}
	if err := cmp.Or(checkName("its name", step.Name), checkName("its process", process.Name), sub.Publishers.CheckJob(process, step.Outgoing)); err != nil {
		return p, err
	}
	p = prepared{Plan: model.Plan{When: when, Process: process.Name, Name: step.Name, JobType: job.Type}, needs: step.Needs}
	return p.withJob(h, process, &job, step.Delay)
}

func (p prepared) withJob(h *model.Header, process *config.Process, job *core.Job, delay time.Duration) (prepared, error) {
	job.ID = ""
	job.Format = core.FormatJob
	// A handler may have copied the meta of its own job, whose members do not apply to the new step.
	job.Meta.Delete("replayed", "trackingRev", jobmeta.PublishedBy, needsMember, needsNextMember, savesSkipsMember)
	_ = job.Meta.Set(idMember, h.ID) // strings always encode
	_ = job.Meta.Set(stepMember, p.Name)
	if len(h.Trace) > 0 && job.Meta.Get("traceparent") == nil {
		for member, value := range h.Trace {
			_ = job.Meta.Set(member, value)
		}
	}
	p.job = string(job.Append([]byte(model.Micros(max(delay, 0)) + " ")))
	return p, maxsize.Check(process.Name, len(p.job)+releaseBytes, process.MaxSize)
}

// sortSteps returns the positions of steps in dependency order, and otherwise in their own.
func sortSteps(steps []Step, positions map[string]int) (order []int, outside map[string]string, err error) {
	const onPath, sorted = 1, 2
	type visit struct{ position, nextNeed int }
	marks, outside := make([]byte, len(steps)), map[string]string{}
	var path []visit
	for start := range steps {
		if marks[start] == 0 {
			path, marks[start] = append(path, visit{start, 0}), onPath
		}
		for len(path) > 0 {
			top := &path[len(path)-1]
			step := &steps[top.position]
			if top.nextNeed == len(step.Needs) {
				order, marks[top.position], path = append(order, top.position), sorted, path[:len(path)-1]
				continue
			}
			name := step.Needs[top.nextNeed]
			top.nextNeed++
			need, known := positions[name]
			switch {
			case !known:
				outside[name] = cmp.Or(outside[name], step.Name)
			case marks[need] == 0:
				path, marks[need] = append(path, visit{need, 0}), onPath
			case marks[need] == onPath:
				var cycle []string
				for _, v := range path[slices.IndexFunc(path, func(v visit) bool { return v.position == need }):] {
					cycle = append(cycle, model.Quote(steps[v.position].Name))
				}
				return nil, nil, StepError(name, errors.New("its needs form a cycle: "+errtext.Cut(strings.Join(append(cycle, model.Quote(name)), " needs "), 1024)))
			}
		}
	}
	return order, outside, nil
}

// unknownNeed reports the first of the needs that prepare did not find.
func unknownNeed(outside map[string]string, steps []Step) error {
	need, hint := slices.Min(slices.Collect(maps.Keys(outside))), ""
	var names []string
	for _, step := range steps[:min(len(steps), 1000)] {
		names = append(names, step.Name)
	}
	if near, ok := nearest.Of(errtext.Cut(need, model.MaxNameBytes), names); ok {
		hint = " (did you mean " + model.Quote(near) + "?)"
	}
	return StepError(outside[need], fmt.Errorf("it needs %s, but no step has that name%s", model.Quote(need), hint))
}
