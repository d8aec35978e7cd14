// Package simulation tests workflows with engines on a virtual clock.
package simulation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/memdrain"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	trackingfeature "github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/wait"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

var errInjected = errors.New("injected")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// store is a state backend that can fail, hang and lose replies.
type store struct {
	*state.Memory
	calls         atomic.Int64
	down, hanging atomic.Bool
	resends       atomic.Bool            // every call runs twice, as after a lost reply on a Cluster
	losesReplyTo  atomic.Pointer[string] // the next call with this argument
}

func (s *store) Run(ctx context.Context, script *state.Script, calls []state.Call) ([]string, error) {
	if s.calls.Add(1); s.hanging.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if s.down.Load() {
		return nil, errInjected
	}
	if s.resends.Load() {
		_, _ = s.Memory.Run(ctx, script, calls)
	}
	replies, err := s.Memory.Run(ctx, script, calls)
	if arg := s.losesReplyTo.Load(); arg != nil && slices.Contains(calls[0].Args, *arg) && s.losesReplyTo.CompareAndSwap(arg, nil) {
		return nil, errInjected
	}
	return replies, err
}

// simulation has a client and any number of hosts, with the processes p and q on two brokers. Its
// workflow has the id w. The type of a step says what its handler does; see handle.
type simulation struct {
	t         *testing.T
	keys      string // of p
	p, q      *drivertest.Memory
	records   tracking.Store
	store     store
	features  []host.Feature
	client    *host.Service
	workflows *workflow.Workflows
	jobs      *ops.Jobs
	fixed     atomic.Bool // steps of the type fail succeed
	custom    func(context.Context, *workflow.Run) error
	edit      *strings.Replacer // of the config of the programs that start from now on
	log       e2e.Buffer

	mu      sync.Mutex
	started []string
}

func simulate(t *testing.T, name, processKeys string, test func(*testing.T, *simulation), features ...host.Feature) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(25 * 365 * 24 * time.Hour) // the clock starts in 2000, too early for plausible timestamps
			s := &simulation{t: t, keys: processKeys, features: features, records: tracking.NewMemoryStore()}
			s.p, s.q, s.store.Memory = drivertest.NewMemory(drivertest.Leased()), drivertest.NewMemory(drivertest.Republishing()), state.NewMemoryBackend()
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
	s.edit = strings.NewReplacer(pairs...)
	s.client = s.open(host.Options{})
	s.jobs, _ = ops.JobsOf(s.client) // nil without tracking
	var err error
	s.workflows, err = workflow.Of(s.client)
	must(s.t, err)
}

func (s *simulation) open(opts host.Options) *host.Service {
	opts.Transports = transport.Set{{Name: "memory", Schemes: []string{"memory"}}}
	cfg, err := config.Parse("consumer.yaml", []byte(s.edit.Replace(`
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
    retry: {type: fixed, max_attempts: 2, base_delay: 10s, jitter: 0}
    `+cmp.Or(s.keys, "concurrency: 8"))), config.Options{Transports: opts.Transports})
	must(s.t, err)
	cfg.State.Transport = "shared" // an idle host does not poll a store that it takes for its own memory
	if cfg.Tracking != nil {
		cfg.Tracking.Store = s.records
	}
	opts.Drivers, opts.StateBackend = map[string]core.Driver{"p": memdrain.Open(s.p), "q": memdrain.Open(s.q)}, &s.store
	opts.Logger = slog.New(slog.NewTextHandler(&s.log, nil))
	opts.Features = slices.Concat(s.features, []host.Feature{trackingfeature.Feature, idempotency.Feature, workflow.Feature})
	service, err := host.Open(cfg, opts)
	must(s.t, err)
	return service
}

// work starts a host. stop shuts it down and waits for that.
func (s *simulation) work() (service *host.Service, stop func()) {
	registry := core.NewRegistry()
	must(s.t, registry.Handle("do.*", s.handle))
	must(s.t, core.HandleBulk(registry, "bulk", core.BulkOptions{Size: 10, Wait: 6 * time.Second}, s.handleBulk))
	service = s.open(host.Options{Role: host.RoleHost, Registry: registry})
	h, err := service.NewHost(service.Config().Processes, host.RunOptions{})
	must(s.t, err)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer service.Close()
		_ = h.Run(ctx)
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(stop)
	return service, stop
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
	tracking.Result(ctx, name)
	return nil
}

// steps reads lines such as "b fail <a,c always q": a name, a type, and then needs, a condition, a
// process, a delay or members of meta.
func (s *simulation) steps(lines ...string) (steps []workflow.Step) {
	for _, line := range lines {
		words := strings.Fields(line)
		step, meta := workflow.Step{Name: words[0], Process: "p"}, ""
		for _, word := range words[2:] {
			switch delay, err := time.ParseDuration(word); {
			case word[0] == '<':
				step.Needs = strings.Split(word[1:], ",")
			case word[0] == '"':
				meta = word
			case err == nil:
				step.Delay = delay
			case word == "q":
				step.Process = word
			default:
				step.When = workflow.When(word)
			}
		}
		jobType := "do." + words[1]
		if words[1] == "unregistered" || words[1] == "bulk" {
			jobType = words[1]
		}
		job, err := core.Decode([]byte(`{"jobType":"` + jobType + `","meta":{` + meta + `}}`))
		must(s.t, err)
		step.Job = job
		steps = append(steps, step)
	}
	return steps
}

func (s *simulation) submit(lines ...string) {
	s.t.Helper()
	_, _, err := s.workflows.Submit(s.t.Context(), workflow.Definition{ID: "w", Steps: s.steps(lines...)})
	must(s.t, err)
}

// after sleeps and then checks the workflow's state, and the names of the runs since the last check.
func (s *simulation) after(d time.Duration, state workflow.State, ran string) workflow.Status {
	s.t.Helper()
	s.ran(d, ran)
	status, err := s.workflows.Get(s.t.Context(), "w")
	if must(s.t, err); status.State != state {
		s.t.Fatalf("got %+v, want %s", status, state)
	}
	return status
}

func (s *simulation) ran(after time.Duration, want string) {
	s.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Sort(s.started); strings.Join(s.started, " ") != want {
		s.t.Fatalf("ran %q, want %q", s.started, want)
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
	s.t.Helper()
	for line := range strings.Lines(s.log.String()) {
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
			return
		}
	}
	s.t.Errorf("no log line has %q:\n%s", parts, s.log.String())
}

// numbered returns n lines for steps, in which # stands for the number.
func numbered(n int, line string) (lines []string) {
	for i := range n {
		lines = append(lines, strings.ReplaceAll(line, "#", strconv.Itoa(i)))
	}
	return lines
}

func (s *simulation) step(name string) workflow.StepStatus {
	s.t.Helper()
	page, err := s.workflows.Steps(s.t.Context(), "w", workflow.StepQuery{Name: name, Results: true})
	must(s.t, err)
	return page.Steps[0]
}

func (s *simulation) wantStates(state workflow.StepState, names ...string) {
	s.t.Helper()
	for _, name := range names {
		if step := s.step(name); step.State != state {
			s.t.Errorf("got %+v, want %s", step, state)
		}
	}
}
