package concurrency

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/feature/waiting"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// fleet is hosts of the process play on the virtual clock, with the broker and the store in memory.
type fleet struct {
	*sim.World
	broker *drivertest.Memory
	nodes  []*node
	pushed int

	postponed atomic.Int64

	mu            sync.Mutex
	runs          []run          // in order of start
	running, peak map[string]int // by tenant
	ended         int
}

type run struct {
	work
	node  *node
	start time.Time
}

// work is the payload of a job. Its handler ignores cancellation.
type work struct {
	Tenant string
	Takes  time.Duration
	Pushed time.Time
}

// node is one host, and its connection to the store.
type node struct {
	*fleet
	*sim.Host
	store *sim.Store
}

func simulate(t *testing.T, test func(*testing.T, *fleet)) {
	t.Parallel()
	simulateOnce(t, test)
}

func simulateOnce(t *testing.T, test func(*testing.T, *fleet)) {
	sim.Run(t, func(t *testing.T, w *sim.World) {
		f := &fleet{World: w, broker: w.AddBroker("broker", drivertest.Republishing()), running: map[string]int{}, peak: map[string]int{}}
		w.Features = []sim.Feature{sim.With(New, waiting.New, keylimit.New), sim.Extending(f.countPostponed)}
		defer func() {
			w.Stop()
			time.Sleep(24 * time.Hour) // abandoned handlers return
		}()
		test(t, f)
	})
}

// start runs hosts whose process has the given YAML members, and returns the last.
func (f *fleet) start(hosts int, settings string) (n *node) {
	f.Config = "transports: {broker: {url: 'memory://broker'}}\nstate: {store: memory}\nprocesses: {play: {transport: broker, queue: play, " + settings + "}}\n"
	for range hosts {
		n = &node{fleet: f, store: f.State.Connect()}
		n.store.Latency = 250 * time.Microsecond
		registry := core.NewRegistry()
		testenv.Must(f.T, registry.Handle("play", n.handle))
		testenv.Must(f.T, core.HandleBulk(registry, "bulk", core.BulkOptions{Wait: 30 * time.Second}, n.handleBulk))
		n.Host = f.Start(sim.Program{Registry: registry, State: n.store})
		f.nodes = append(f.nodes, n)
		time.Sleep(7 * time.Millisecond)
	}
	return n
}

func (f *fleet) countPostponed(*config.Process) core.Extension {
	return core.Extension{Listener: func(ev *core.Event) {
		if ev.Kind == eventkind.Finished && ev.Reason == jobrun.ReasonPostponed {
			f.postponed.Add(1)
		}
	}}
}

// storeCalls returns the number of calls of all hosts so far.
func (f *fleet) storeCalls() (calls int64) {
	for _, n := range f.nodes {
		calls += n.store.Calls.Load()
	}
	return calls
}

func (n *node) handle(_ context.Context, job *core.Job) error {
	var w work
	if err := json.Unmarshal(job.Payload, &w); err != nil || job.Attempt != 1 {
		n.T.Errorf("attempt %d of %s: %v", job.Attempt, job.ID, err)
	}
	n.mu.Lock()
	n.runs = append(n.runs, run{w, n, time.Now()})
	n.running[w.Tenant]++
	n.peak[w.Tenant] = max(n.peak[w.Tenant], n.running[w.Tenant])
	n.mu.Unlock()
	time.Sleep(w.Takes)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running[w.Tenant]--
	n.ended++
	return nil
}

func (n *node) handleBulk(ctx context.Context, jobs []core.BulkJob[work]) error {
	var all sync.WaitGroup
	errs := make(core.BulkErrors, len(jobs))
	for i, job := range jobs {
		all.Go(func() { errs[i] = n.handle(ctx, job.Job) })
	}
	all.Wait()
	return errs
}

func (f *fleet) push(n int, tenant string, takes time.Duration) { f.pushType("play", n, tenant, takes) }

func (f *fleet) pushType(jobType string, n int, tenant string, takes time.Duration) {
	payload, err := json.Marshal(work{tenant, takes, time.Now()})
	testenv.Must(f.T, err)
	for range n {
		f.pushed++
		f.broker.Push("play", fmt.Appendf(nil, `{"jobId":"j%d","jobType":%q,"payload":%s,"meta":{"tenantId":%q}}`, f.pushed, jobType, payload, tenant))
	}
}

// started returns the runs of a tenant so far.
func (f *fleet) started(tenant string) (runs []run) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.runs {
		if r.Tenant == tenant {
			runs = append(runs, r)
		}
	}
	return runs
}

func (f *fleet) wantStarted(after time.Duration, tenant string, want int) {
	f.T.Helper()
	time.Sleep(after)
	if len(f.started(tenant)) != want {
		f.T.Fatalf("%d jobs of %s have started, want %d", len(f.started(tenant)), tenant, want)
	}
}

// finish waits for all jobs and checks the limit, and that nothing stays in the store. It returns
// when the last run ended.
func (f *fleet) finish(limit int) (end time.Time) {
	f.T.Helper()
	done := func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.ended >= f.pushed
	}
	for began := time.Now(); !done(); time.Sleep(time.Second) {
		if time.Since(began) > 3*time.Hour {
			f.T.Fatalf("the queue is stuck with %d jobs", f.broker.Held("play").Waiting())
		}
	}
	time.Sleep(listedFor + tick)
	if len(f.State.Snapshot()) > 0 {
		f.T.Errorf("the store still has %v", f.State.Snapshot())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for tenant, peak := range f.peak {
		if peak > limit {
			f.T.Errorf("%d jobs of %s ran at once", peak, tenant)
		}
	}
	for _, r := range f.runs {
		if at := r.start.Add(r.Takes); at.After(end) {
			end = at
		}
	}
	return end
}
