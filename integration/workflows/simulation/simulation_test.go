// Package simulation tests workflows with engines on a virtual clock.
package simulation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
)

var errInjected = errors.New("injected")

// simulation has a client and any number of hosts, with the processes p and q on two brokers. Its
// workflow has the id w. The type of a step says what its handler does; see handle.
type simulation struct {
	*wired.World
	keys      string // of p
	p, q      *drivertest.Memory
	client    *wiring.Service
	workflows *workflow.Workflows
	jobs      *manage.Jobs
	fixed     atomic.Bool // steps of the type fail succeed
	custom    func(context.Context, *workflow.Run) error

	mu      sync.Mutex
	started []string
}

func simulate(t *testing.T, name, processKeys string, test func(*testing.T, *simulation), features ...sim.Feature) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		wired.RunOnEitherStore(t, func(t *testing.T, w *wired.World) {
			sim.SkipToPresent()
			w.Features = slices.Concat(features, wired.Named("reconcile", "tracking", "idempotency", "workflows"))
			s := &simulation{
				World: w, keys: cmp.Or(processKeys, "concurrency: 8"),
				p: w.AddBroker("p", shapes.Leased()), q: w.AddBroker("q", drivertest.Republishing()),
			}
			s.reconfigure()
			defer func() { s.client.Close() }()
			test(t, s)
		})
	})
}

// reconfigure replaces the client. Its config, and that of later hosts, is changed by old, new pairs.
func (s *simulation) reconfigure(pairs ...string) {
	if s.client != nil {
		s.client.Close()
	}
	s.Config = strings.NewReplacer(pairs...).Replace(baseConfig + s.keys)
	s.client = s.Open(sim.Program{})
	s.jobs, _ = manage.JobsOf(s.client.ForManage()) // nil without tracking
	var err error
	s.workflows, err = s.client.Workflows.Ready()
	testenv.Must(s.T, err)
}

// baseConfig ends inside the process p.
const baseConfig = `
transports: {p: {url: 'memory://p'}, q: {url: 'memory://q'}}
state: {store: memory}
tracking: {store: memory}
workflows: {retention: 10m}
processes:
  q: {transport: q, queue: q}
  p:
    transport: p
    queue: p
    shutdown_timeout: 5s
    unregistered: dead
    retry: {type: fixed, max_attempts: 2, base_delay: 10s, jitter: 0}
    `

// work starts a host. stop shuts it down and waits for that.
func (s *simulation) work() (service *wiring.Service, stop func()) {
	registry := core.NewRegistry()
	testenv.Must(s.T, registry.Handle("do.*", s.handle))
	testenv.Must(s.T, core.HandleBulk(registry, "bulk", core.BulkOptions{Size: 10, Wait: 6 * time.Second}, s.handleBulk))
	h := s.Start(sim.Program{Registry: registry})
	return h.Service, h.Stop
}

func (s *simulation) handleBulk(ctx context.Context, jobs []core.BulkJob[json.RawMessage]) error {
	for _, job := range jobs {
		_ = s.handle(ctx, job.Job) // the type is none that fails
	}
	return nil
}

func (s *simulation) handle(ctx context.Context, job *core.Job) error {
	name := job.Meta.String("workflowStep")
	s.mu.Lock()
	s.started = append(s.started, cmp.Or(name, job.ID))
	s.mu.Unlock()
	switch strings.TrimPrefix(job.Type, "do.") {
	case "slow":
		if !wait.Sleep(ctx, 10*time.Second) {
			return ctx.Err()
		}
	case "long":
		if !wait.Sleep(ctx, 10*time.Minute) {
			return ctx.Err()
		}
	case "retry":
		if job.Attempt == 1 {
			return errInjected
		}
	case "fail":
		if !s.fixed.Load() {
			return core.Fail(errInjected)
		}
	case "discard":
		return core.Discard(errInjected)
	case "custom":
		return s.custom(ctx, workflow.RunOf(ctx))
	}
	return consumer.SetResult(ctx, name)
}

// steps reads lines such as "b fail <a,c always q": a name, a type, and then needs, a condition, a
// process, a delay or members of meta.
func (s *simulation) steps(lines ...string) (steps []workflow.Step) {
	for _, line := range lines {
		words := strings.Fields(line)
		step, meta := workflow.Step{Name: words[0], Process: "p"}, ""
		for _, word := range words[2:] {
			delay, err := time.ParseDuration(word)
			switch {
			case word[0] == '<':
				step.Needs = strings.Split(word[1:], ",")
			case word[0] == '"':
				meta = word
			case err == nil:
				step.Delay = delay
			case word == "q":
				step.Process = word
			default:
				step.When = model.When(word)
			}
		}
		jobType := "do." + words[1]
		if words[1] == "unregistered" || words[1] == "bulk" {
			jobType = words[1]
		}
		job, err := core.Decode([]byte(`{"jobType":"` + jobType + `","meta":{` + meta + `}}`))
		testenv.Must(s.T, err)
		step.Job = job
		steps = append(steps, step)
	}
	return steps
}

func (s *simulation) submit(lines ...string) {
	s.T.Helper()
	_, _, err := s.workflows.Submitter.Submit(s.T.Context(), workflow.Definition{ID: "w", Steps: s.steps(lines...)})
	testenv.Must(s.T, err)
}

// after sleeps and then checks the workflow's state, and the names of the runs since the last check.
func (s *simulation) after(d time.Duration, state model.State, ran string) model.Status {
	s.T.Helper()
	s.ran(d, ran)
	status, err := s.workflows.Read.Get(s.T.Context(), "w")
	testenv.Must(s.T, err)
	if status.State != state {
		s.T.Fatalf("got %+v, want %s", status, state)
	}
	return status
}

func (s *simulation) ran(after time.Duration, want string) {
	s.T.Helper()
	sim.Advance(after)
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.Sort(s.started)
	if strings.Join(s.started, " ") != want {
		s.T.Fatalf("ran %q, want %q", s.started, want)
	}
	s.started = nil
}

// runs returns the number of runs since the last check.
func (s *simulation) runs() int {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.started)
	s.started = nil
	return n
}

func (s *simulation) wantLog(parts ...string) {
	s.T.Helper()
	if s.Log.Count(parts...) == 0 {
		s.T.Errorf("no log line has %q:\n%s", parts, &s.Log)
	}
}

// numbered returns n lines for steps, in which # stands for the number.
func numbered(n int, line string) (lines []string) {
	for i := range n {
		lines = append(lines, strings.ReplaceAll(line, "#", strconv.Itoa(i)))
	}
	return lines
}

func (s *simulation) step(name string) model.StepStatus {
	s.T.Helper()
	page, err := s.workflows.Read.Steps(s.T.Context(), "w", model.StepQuery{Name: name, Results: true})
	testenv.Must(s.T, err)
	return page.Steps[0]
}

func (s *simulation) wantStates(state model.StepState, names ...string) {
	s.T.Helper()
	for _, name := range names {
		if step := s.step(name); step.State != state {
			s.T.Errorf("got %+v, want %s", step, state)
		}
	}
}
