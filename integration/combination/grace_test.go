package combination

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/tracking"
)

// The scenarios end an outage for all hosts at once. In these tests, the host with the leases returns last.

// rivals are two hosts. The owner runs a long job, and the other has a copy that waits for its lease.
type rivals struct {
	*wired.World
	broker       *drivertest.Memory
	owner, other *rival
}

type rival struct {
	*wired.Host
	store  *sim.Store
	starts atomic.Int64
}

// onEachLease calls test after an outage of both stores, which has just ended for the other host.
func onEachLease(t *testing.T, test func(*testing.T, *rivals)) {
	for name, setting := range map[string]string{
		"idempotency": ", idempotency: {ttl: 1h}", "limit": ", concurrency_limit: {limit: 1, by: type}", "step": "",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wired.RunOnEitherStore(t, func(t *testing.T, w *wired.World) {
				r := startRivals(t, w, setting)
				r.passOutage()
				test(t, r)
			})
		})
	}
}

func startRivals(t *testing.T, w *wired.World, setting string) *rivals {
	sim.SkipToPresent()
	w.Features = []sim.Feature{wired.All}
	w.Config = fmt.Sprintf(`
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
tracking: {store: memory, on_outage: wait}
processes: {p: {transport: broker, queue: p, concurrency: 1, handler_timeout: 1h, shutdown_timeout: 1s%s}}`, setting)
	r := &rivals{World: w, broker: w.AddBroker("broker", drivertest.Republishing())}
	r.owner = r.start()
	if setting == "" {
		flows, err := r.owner.Service.Workflows.Ready()
		testenv.Must(t, err)
		step := workflow.Step{Name: "only", Process: "p", Outgoing: core.Outgoing{Job: &core.Job{Type: "long", Payload: []byte("{}")}}}
		_, _, err = flows.Submitter.Submit(t.Context(), workflow.Definition{Steps: []workflow.Step{step}})
		testenv.Must(t, err)
	} else {
		r.push("job", "long")
	}
	sim.Advance(time.Second)
	r.other = r.start()
	r.broker.Push("p", r.broker.Held("p").InFlight[0])
	sim.Advance(5 * time.Second)
	return r
}

// dropCopy leaves the other host idle.
func (r *rivals) dropCopy() {
	r.other.Stop()
	r.broker.Purge("p", 0)
	r.other = r.start()
	sim.Advance(2 * time.Second)
}

// passOutage leaves the owner cut off.
func (r *rivals) passOutage() {
	r.owner.store.Down.Store(true)
	r.other.store.Down.Store(true)
	sim.Advance(2 * state.LeaseTime)
	r.other.store.Down.Store(false)
}

func (r *rivals) push(id, jobType string) {
	r.broker.Push("p", fmt.Appendf(nil, `{"v":1,"jobId":%q,"jobType":%q,"payload":{}}`, id, jobType))
}

func (r *rivals) start() *rival {
	h := &rival{store: r.State.Connect()}
	registry := core.NewRegistry()
	testenv.Must(r.T, registry.Handle("*", func(ctx context.Context, _ *core.Job) error {
		h.starts.Add(1)
		wait.Sleep(ctx, time.Hour)
		return ctx.Err()
	}))
	records := recordstore.Intercept(r.Records, func(_ context.Context, call func() error) error {
		if h.store.Down.Load() {
			return errNetwork
		}
		return call()
	})
	h.Host = r.Start(sim.Program{Registry: registry, State: h.store, Records: records})
	return h
}

// losses counts what the other host shows as lost.
func (r *rivals) losses() (hosts, runs int) {
	overview, err := r.other.Service.Fleet.Read(r.T.Context())
	testenv.Must(r.T, err)
	for _, h := range overview.Hosts {
		if h.Health == fleet.HealthLost {
			hosts++
		}
	}
	reader := track.New(r.Records, tracking.Options{}, nil)
	defer reader.Drain(r.T.Context())
	job, err := reader.Queries.Get(r.T.Context(), r.broker.Held("p").IDs()[0])
	testenv.Must(r.T, err)
	return hosts, len(filter(job.Attempts, func(a tracking.Attempt) bool { return a.Outcome == jobrecord.OutcomeLost }))
}

func TestAHostThatReturnsLateFromAnOutageKeepsItsLeases(t *testing.T) {
	onEachLease(t, func(t *testing.T, r *rivals) {
		sim.Advance(8 * time.Second)
		hosts, runs := r.losses()
		r.owner.store.Down.Store(false)
		sim.Advance(time.Minute)
		if hosts > 0 || runs > 0 || r.other.starts.Load() > 0 || r.owner.starts.Load() != 1 {
			t.Errorf("%d hosts and %d runs are lost, and the copy has started %d times", hosts, runs, r.other.starts.Load())
		}
	})
}

// replaceOther gives the copy to a host that has seen nothing of the outage.
func (r *rivals) replaceOther() {
	r.other.store.Down.Store(true)
	r.other.Stop()
	r.other = r.start()
}

func TestAHostThatStartsAfterAnOutageLeavesTheLeasesToTheirOwner(t *testing.T) {
	onEachLease(t, func(t *testing.T, r *rivals) {
		ownerReturns := time.Now().Add(8 * time.Second)
		sim.Advance(time.Second) // The other host reports, which shows that the hosts had not all crashed.
		r.replaceOther()
		sim.Advance(time.Until(ownerReturns))
		r.owner.store.Down.Store(false)
		sim.Advance(time.Minute)
		if r.other.starts.Load() > 0 {
			t.Errorf("the copy has started beside the job:\n%s", &r.Log)
		}
	})
}

func TestANewHostKeepsWaitingOnceAnotherHostShowsTheOutage(t *testing.T) {
	onEachLease(t, func(t *testing.T, r *rivals) {
		r.other.store.Down.Store(true)
		newcomer := r.start()
		// The old hosts have room for some copies, and the new one must get one before they are back.
		for range 10 {
			r.broker.Push("p", r.broker.Held("p").InFlight[0])
		}
		sim.Advance(time.Second)
		r.other.store.Down.Store(false)
		sim.Advance(8 * time.Second)
		r.owner.store.Down.Store(false)
		sim.Advance(time.Minute)
		if newcomer.starts.Load() > 0 || r.other.starts.Load() > 0 {
			t.Errorf("the copy has started beside the job:\n%s", &r.Log)
		}
	})
}

func TestTheWaitAfterAnOutageIsOnlyAWarning(t *testing.T) {
	wired.Run(t, func(t *testing.T, w *wired.World) {
		r := startRivals(t, w, ", idempotency: {ttl: 1h}")
		r.passOutage()
		sim.Advance(6 * time.Second)
		problems := status.Check(t.Context(), r.other.Service.ForStatus(), nil).Problems
		isWait := func(p status.Problem) bool {
			return p.Severity == status.Warning && p.Remedy == "wait; jobs start again within 10 s"
		}
		if !slices.ContainsFunc(problems, isWait) {
			t.Errorf("the problems are %+v", problems)
		}
	})
}

func TestAHostThatFindsOnlySilentHostsOfItsMachineWaitsBriefly(t *testing.T) {
	onEachLease(t, func(t *testing.T, r *rivals) {
		r.replaceOther()
		sim.Advance(2 * time.Second)
		early := r.other.starts.Load()
		sim.Advance(2 * time.Second)
		if early != 0 || r.other.starts.Load() != 1 {
			t.Errorf("the copy has started %d times before the owner could renew, and %d times in all", early, r.other.starts.Load())
		}
	})
}

func TestAHostThatNeverReturnsFromAnOutageLosesItsLeases(t *testing.T) {
	onEachLease(t, func(t *testing.T, r *rivals) {
		sim.Advance(state.LeaseTime + 3*time.Second)
		hosts, _ := r.losses() // It may have shut down, so it counts as stopped.
		if hosts != 0 || r.other.starts.Load() != 1 {
			t.Errorf("%d hosts are lost, and the copy has started %d times", hosts, r.other.starts.Load())
		}
	})
}

func TestNewJobsStartSoonOnceAllHostsAreBack(t *testing.T) {
	onEachLease(t, func(t *testing.T, r *rivals) {
		r.owner.store.Down.Store(false)
		r.push("new", "other")
		sim.Advance(4 * time.Second)
		if r.other.starts.Load() != 1 {
			t.Errorf("%d jobs have started", r.other.starts.Load())
		}
	})
}

func TestTheBrokerHasTimeToRecoverAStepAfterAnOutage(t *testing.T) {
	wired.RunOnEitherStore(t, func(t *testing.T, w *wired.World) {
		r := startRivals(t, w, "")
		r.dropCopy()
		r.passOutage()
		sim.Advance(state.LeaseTime + 10*time.Second)
		early := r.other.starts.Load()
		sim.Advance(state.LeaseTime)
		if early != 0 || r.other.starts.Load() != 1 {
			t.Errorf("the step was published %d times while its broker would recover it, and %d times in all:\n%s", early, r.other.starts.Load(), &r.Log)
		}
	})
}

func TestARunIsShownAsLostOnlyALeaseAfterAnOutage(t *testing.T) {
	wired.Run(t, func(t *testing.T, w *wired.World) {
		r := startRivals(t, w, ", idempotency: {ttl: 1h}")
		r.dropCopy() // its report would renew the record
		r.passOutage()
		sim.Advance(8 * time.Second)
		_, early := r.losses()
		sim.Advance(state.LeaseTime)
		_, late := r.losses()
		if early != 0 || late != 1 {
			t.Errorf("%d runs are lost within a lease, and %d after it", early, late)
		}
	})
}
