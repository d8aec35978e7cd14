package workflow

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/inserts"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/tracing"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// rig is a client with the processes p and q on the virtual clock. No job runs unless a test starts
// a host, so most tests end the steps themselves.
type rig struct {
	*sim.World
	w      *Workflows
	broker *drivertest.Memory
	ctx    context.Context
}

const rigConfig = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes:
  p: {transport: broker, queue: p, concurrency: 2, handler_timeout: 1m, retry: {type: fixed, max_attempts: 2, base_delay: 10s, jitter: 0}}
  q: {transport: broker, queue: q}
`

func withRig(t *testing.T, test func(*testing.T, *rig)) {
	t.Parallel()
	sim.RunOnEitherStore(t, func(t *testing.T, world *sim.World) {
		sim.SkipToPresent()
		world.Config, world.Features = rigConfig, []sim.Feature{sim.With(New, inserts.New, fleet.New, addresses.New, reconcile.New, tracing.New)}
		r := &rig{World: world, broker: world.AddBroker("broker", drivertest.Republishing()), ctx: t.Context()}
		r.connect(host.RoleClient)
		test(t, r)
	})
}

// connect replaces the client with a program that has the current config and features.
func (r *rig) connect(role host.Role) {
	r.w = sim.Part[*Workflows](r.OpenForTest(sim.Program{Role: role}))
}

// work starts a host that runs handler for every type.
func (r *rig) work(handler core.Handler) *sim.Host {
	registry := core.NewRegistry()
	testenv.Must(r.T, registry.Handle("*", handler))
	return r.Start(sim.Program{Registry: registry})
}

// submit also waits until the store knows that the first steps are published.
func (r *rig) submit(id string, steps ...Step) {
	r.T.Helper()
	_, _, err := r.w.Submitter.Submit(r.ctx, Definition{ID: id, Steps: steps})
	testenv.Must(r.T, err)
	sim.Advance(2 * confirmDelay)
}

// take removes the jobs from the queue of p.
func (r *rig) take() (jobs []*core.Job) {
	for _, message := range r.broker.Purge("p", 0) {
		job, err := core.Decode(message.Body)
		testenv.Must(r.T, err)
		jobs = append(jobs, job)
	}
	return jobs
}

// end takes the jobs of p and records one outcome for all of them. value is a result.
func (r *rig) end(kind model.EventKind, value string) {
	r.T.Helper()
	var events []model.Event
	for _, job := range r.take() {
		events = append(events, model.Event{JobRef: jobRefOf(job), Kind: kind, Value: value, Ended: &model.Attempt{Number: 1}})
	}
	testenv.Must(r.T, r.w.driver.record(r.ctx, "p", events))
	sim.Advance(2 * confirmDelay)
}

// startStep takes the only job of p and gives it the lease of its step.
func (r *rig) startStep() *Run {
	job := r.take()[0]
	run := &Run{workflows: r.w, JobRef: jobRefOf(job), job: job, owner: "test"}
	_, err := r.w.store.Admit(r.ctx, "p", []model.Delivery{{JobRef: run.JobRef, Owner: run.owner}})
	testenv.Must(r.T, err)
	return run
}

func (r *rig) status(id string) model.Status {
	r.T.Helper()
	status, err := r.w.Read.Get(r.ctx, id)
	testenv.Must(r.T, err)
	return status
}

func (r *rig) wantState(after time.Duration, id string, want model.State) {
	r.T.Helper()
	sim.Advance(after)
	equal(r.T, "state of "+id, r.status(id).State, want)
}

func (r *rig) step(id, name string) model.StepStatus {
	r.T.Helper()
	page, err := r.w.Read.Steps(r.ctx, id, model.StepQuery{Name: name, Results: true})
	testenv.Must(r.T, err)
	return page.Steps[0]
}

// storeCalls returns the number of calls that f makes.
func (r *rig) storeCalls(f func()) int64 {
	before := r.State.Calls.Load()
	f()
	return r.State.Calls.Load() - before
}

func equal[T any](t testing.TB, name string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s = %+v, want %+v", name, got, want)
	}
}

// wantError checks the class of an error and a part of its text.
func wantError(t testing.TB, got, class error, text string) {
	t.Helper()
	if !errors.Is(got, class) || !strings.Contains(got.Error(), text) {
		t.Fatalf("error = %v, want %v with %q", got, class, text)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func (s Step) in(process string) Step {
	s.Process = process
	return s
}

func (s Step) delayed(d time.Duration) Step {
	s.Delay = d
	return s
}
