package concurrency

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

// fleet is hosts of the process play on the virtual clock, with the broker and the store in memory.
type fleet struct {
	t      *testing.T
	broker *drivertest.Memory
	store  *state.Memory
	nodes  []*node
	hosts  sync.WaitGroup
	pushed int

	calls, postponed atomic.Int64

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
	service           *host.Service
	driver            *drivertest.MemoryDriver
	stop              context.CancelFunc
	cut, losesReplies atomic.Bool
}

func (n *node) Close() error { return nil }

func (n *node) Run(ctx context.Context, script *state.Script, calls []state.Call) ([]string, error) {
	time.Sleep(250 * time.Microsecond)
	if n.calls.Add(1); n.cut.Load() {
		return nil, errors.New("connection refused")
	}
	replies, err := n.store.Run(ctx, script, calls)
	if time.Sleep(250 * time.Microsecond); n.losesReplies.Load() {
		return nil, errors.New("connection reset")
	}
	return replies, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func simulate(t *testing.T, test func(*testing.T, *fleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{
			t: t, broker: drivertest.NewMemory(drivertest.Republishing()), store: state.NewMemoryBackend(),
			running: map[string]int{}, peak: map[string]int{},
		}
		defer func() {
			for _, n := range f.nodes {
				n.stop()
			}
			f.hosts.Wait()
			time.Sleep(24 * time.Hour) // abandoned handlers return
		}()
		test(t, f)
	})
}

// start runs hosts whose process has the given YAML members, and returns the last.
func (f *fleet) start(hosts int, settings string) (n *node) {
	for range hosts {
		n = &node{fleet: f, driver: f.broker.Open()}
		registry := core.NewRegistry()
		must(f.t, registry.Handle("play", n.handle))
		must(f.t, core.HandleBulk(registry, "bulk", core.BulkOptions{Wait: 30 * time.Second}, n.handleBulk))
		opts := host.Options{
			Role: host.RoleHost, Registry: registry, Logger: slog.New(slog.DiscardHandler), StateBackend: n,
			Transports: transport.Set{{Name: "memory", Schemes: []string{"memory"}}},
			Drivers:    map[string]core.Driver{"broker": n.driver}, Features: []host.Feature{Feature, f.countPostponed},
		}
		text := "transports: {broker: {url: 'memory://broker'}}\nstate: {store: memory}\nprocesses: {play: {transport: broker, queue: play, " + settings + "}}\n"
		cfg, err := config.Parse("consumer.yaml", []byte(text), config.Options{Transports: opts.Transports})
		must(f.t, err)
		service, err := host.Open(cfg, opts)
		must(f.t, err)
		h, err := service.NewHost(cfg.Processes, host.RunOptions{})
		must(f.t, err)
		ctx, stop := context.WithCancel(context.Background())
		n.service, n.stop, f.nodes = service, stop, append(f.nodes, n)
		f.hosts.Go(func() {
			defer service.Close()
			if err := h.Run(ctx); ctx.Err() == nil {
				f.t.Errorf("a host stopped by itself: %v", err)
			}
		})
		time.Sleep(7 * time.Millisecond)
	}
	return n
}

func (f *fleet) countPostponed(*host.Service) (host.Attachment, error) {
	return host.Attachment{Extend: func(*config.Process) core.Extension {
		return core.Extension{Listener: func(ev *core.Event) {
			if ev.Kind == core.EventFinished && ev.Reason == core.ReasonPostponed {
				f.postponed.Add(1)
			}
		}}
	}}, nil
}

func (n *node) handle(_ context.Context, job *core.Job) error {
	var w work
	if err := json.Unmarshal(job.Payload, &w); err != nil || job.Attempt != 1 {
		n.t.Errorf("attempt %d of %s: %v", job.Attempt, job.ID, err)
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
	must(f.t, err)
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
	f.t.Helper()
	if time.Sleep(after); len(f.started(tenant)) != want {
		f.t.Fatalf("%d jobs of %s have started, want %d", len(f.started(tenant)), tenant, want)
	}
}

// finish waits for all jobs and checks the limit, and that nothing stays in the store. It returns
// when the last run ended.
func (f *fleet) finish(limit int) (end time.Time) {
	f.t.Helper()
	done := func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.ended >= f.pushed
	}
	for began := time.Now(); !done(); time.Sleep(time.Second) {
		if time.Since(began) > 3*time.Hour {
			f.t.Fatalf("the queue is stuck with %d jobs", f.broker.Held("play").Waiting())
		}
	}
	if time.Sleep(listedFor + tick); len(f.store.Snapshot()) > 0 {
		f.t.Errorf("the store still has %v", f.store.Snapshot())
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for tenant, peak := range f.peak {
		if peak > limit {
			f.t.Errorf("%d jobs of %s ran at once", peak, tenant)
		}
	}
	for _, r := range f.runs {
		if at := r.start.Add(r.Takes); at.After(end) {
			end = at
		}
	}
	return end
}
