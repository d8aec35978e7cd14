package workflow

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
	"github.com/goconsumer/consumer/tracking"
)

// flow is one workflow on a real store and the real clock. The test plays its workers and its host.
type flow struct {
	*testing.T
	w       *Workflows
	backend state.Backend
	broker  *drivertest.Memory
	id      string
	// jobs has the latest job of each step, and published the number of its jobs.
	jobs      map[string]*core.Job
	published map[string]int
}

func newFlow(t *testing.T, w *Workflows, backend state.Backend, broker *drivertest.Memory, id string) *flow {
	return &flow{T: t, w: w, backend: backend, broker: broker, id: id, jobs: map[string]*core.Job{}, published: map[string]int{}}
}

// onEachStore runs the cases one after another on each kind of store. Each begins without a workflow.
func onEachStore(t *testing.T, cases map[string]func(*flow)) {
	t.Parallel()
	teststate.EachBackend(t, func(t *testing.T, backend state.Backend) {
		w, broker := open(t, backend)
		for name, test := range cases {
			t.Run(name, func(t *testing.T) {
				f := newFlow(t, w, backend, broker, name)
				defer f.remove()
				test(f)
			})
		}
	})
}

func (f *flow) remove() {
	_ = f.w.Cancel(f.Context(), f.id, true) // it may have ended
	testenv.Must(f.T, f.w.Remove(f.Context(), f.id))
	f.broker.Purge("p", 0)
}

// parse reads lines such as "b <a,c any" or "c signal=50": a name, and then needs, a condition, "delayed", or the
// timeout of a signal step in milliseconds.
func (f *flow) parse(lines ...string) []Step {
	f.Helper()
	steps, err := f.w.Submitter.ParseSteps(stepsJSON(lines...))
	testenv.Must(f.T, err)
	return steps
}

func stepsJSON(lines ...string) []byte {
	var members []string
	for _, line := range lines {
		words := strings.Fields(line)
		step := map[string]any{"type": "t"}
		for _, word := range words[1:] {
			timeout, isSignal := strings.CutPrefix(word, "signal=")
			switch {
			case isSignal:
				step["signal"] = map[string]int{"timeout_ms": model.Number(timeout)}
				delete(step, "type")
			case word == "delayed":
				step["delay_ms"] = 3_600_000
			case word[0] == '<':
				step["needs"] = strings.Split(word[1:], ",")
			default:
				step["when"] = word
			}
		}
		text, _ := json.Marshal(step)
		members = append(members, `"`+words[0]+`":`+string(text))
	}
	return []byte("{" + strings.Join(members, ",") + "}")
}

func (f *flow) submit(lines ...string) {
	f.Helper()
	_, _, err := f.w.Submitter.Submit(f.Context(), Definition{ID: f.id, Steps: f.parse(lines...)})
	testenv.Must(f.T, err)
}

// job returns the latest job of a step.
func (f *flow) job(name string) *core.Job {
	f.Helper()
	eventually(f.T, func() bool {
		for _, message := range f.broker.Purge("p", 0) {
			job, err := core.Decode(message.Body)
			testenv.Must(f.T, err)
			f.jobs[job.Meta.String(stepMember)] = job
			f.published[job.Meta.String(stepMember)]++
		}
		return f.jobs[name] != nil
	})
	return f.jobs[name]
}

func (f *flow) drive(e model.Effects, err error) model.Effects {
	f.Helper()
	testenv.Must(f.T, err)
	f.w.driver.drive(f.Context(), e)
	return e
}

func (f *flow) start(name string) *Run {
	f.Helper()
	job := f.job(name)
	run := &Run{workflows: f.w, JobRef: jobRefOf(job), job: job, owner: "test"}
	e := f.drive(f.w.store.Admit(f.Context(), "p", []model.Delivery{{JobRef: run.JobRef, Owner: run.owner}}))
	equal(f.T, "refusal of "+name, e.Refused(), "")
	return run
}

func (f *flow) end(run *Run, kind model.EventKind) {
	f.Helper()
	f.drive(f.w.store.Record(f.Context(), "p", []model.Event{run.event(kind, core.Completion{})}, ""))
}

func (f *flow) succeed(names ...string) {
	f.Helper()
	for _, name := range names {
		f.end(f.start(name), model.EventSucceeded)
	}
}

func (f *flow) fail(name string) {
	f.Helper()
	f.end(f.start(name), model.EventDead)
}

// replay delivers the dead letter of a step.
func (f *flow) replay(name string) model.RefusalKind {
	f.Helper()
	replayed := model.Delivery{JobRef: jobRefOf(f.job(name)), Owner: "replay", Replayed: true}
	replayed.Revision++
	return f.drive(f.w.store.Admit(f.Context(), "p", []model.Delivery{replayed})).Refused()
}

func (f *flow) signal(name string, s Signal) Receipt {
	f.Helper()
	receipt, err := f.w.Signal(f.Context(), f.id, name, s)
	testenv.Must(f.T, err)
	return receipt
}

func (f *flow) wantLate(name string, s Signal, endedBy model.EndedBy) *SignalError {
	f.Helper()
	_, err := f.w.Signal(f.Context(), f.id, name, s)
	late, isLate := errors.AsType[*SignalError](err)
	if !isLate || late.EndedBy != endedBy || !errors.Is(err, tracking.ErrWrongState) {
		f.Fatalf("error = %v, want one of a step that %s has ended", err, endedBy)
	}
	return late
}

// pollUntil plays a host until a step has a state.
func (f *flow) pollUntil(name string, state model.StepState) {
	f.Helper()
	eventually(f.T, func() bool {
		a, err := f.w.store.Poll(f.Context())
		testenv.Must(f.T, err)
		f.w.poller.maintain(f.Context(), f.w.store, a)
		return f.step(name).State == state
	})
}

func (f *flow) step(name string) model.StepStatus {
	f.Helper()
	page, err := f.w.Read.Steps(f.Context(), f.id, model.StepQuery{Name: name, Results: true})
	testenv.Must(f.T, err)
	return page.Steps[0]
}

// want checks the state of the workflow and those of its steps, as in "running: succeeded awaiting".
func (f *flow) want(states string) model.Status {
	f.Helper()
	status, err := f.w.Read.Get(f.Context(), f.id)
	testenv.Must(f.T, err)
	page, err := f.w.Read.Steps(f.Context(), f.id, model.StepQuery{})
	testenv.Must(f.T, err)
	got := string(status.State) + ":"
	for _, step := range page.Steps {
		got += " " + string(step.State) + model.Flag(step.Handled, "(handled)")
	}
	equal(f.T, "states", got, states)
	return status
}
