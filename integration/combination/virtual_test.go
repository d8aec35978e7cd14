package combination

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

var seeds = flag.Int("seeds", defaultSeeds(), "number of ordinary scenarios on the virtual clock")

func defaultSeeds() int {
	if testenv.IsFull() {
		return 300
	}
	return 100
}

func TestVirtualClock(t *testing.T) {
	n := *seeds
	if testing.Short() {
		n = 10
	}
	// The flag does not stop parallel subtests. A mutant would run every seed, and could pass for caught by the timeout.
	failFast := flag.Lookup("test.failfast").Value.String() == "true"
	hasFailed := t.Failed
	for v, count := range map[variant]int{ordinary: n, longJobs: n / 10, resends: n / 10, outside: n / 3} {
		for seed := range count {
			t.Run(fmt.Sprint(v, "/seed=", seed), func(t *testing.T) {
				t.Parallel()
				if failFast && hasFailed() {
					t.Skip("another seed has failed")
				}
				sim.Run(t, func(t *testing.T, w *sim.World) { simulate(t, w, v, seed) })
			})
		}
	}
}

func simulate(t *testing.T, w *sim.World, v variant, seed int) {
	sim.SkipToPresent()
	if seed%4 >= 2 && v != resends { // only the client of a Redis Cluster resends a call
		w.State = sim.NewTableStore()
	}
	var shape drivertest.Shape
	s := generate(seed, func(r *rand.Rand, s *settings) {
		s.variant = v
		s.hasWorkflows = s.hasWorkflows || v == outside || v != ordinary && seed%2 == 0
		if s.tracked() && v != outside && seed%5 == 0 {
			s.notices = &notices{}
		}
		if v == longJobs {
			s.limit = max(s.limit, 1)
		}
		if pick(r, true, false) {
			s.types, s.bulkWait = pick(r, []string{"bulk"}, append(slices.Clip(s.types), "bulk")), millis(r, 5, 400)
		}
		shape = pick(r, append(drivertest.Shapes(), drivertest.Lanes(), drivertest.Lanes())...)
		if shape.Partitions > 0 {
			s.ordering = pick(r, core.OrderingNone, core.OrderingKey, core.OrderingKey, core.OrderingPartition)
		}
	})
	for _, step := range s.steps {
		if shape.InPlace && step.job != nil && step.job.Results[0] == "DEFER" { // the broker does not count deferrals
			step.job.Results[0] = "RETRY"
		}
	}
	t.Log("broker:", shape.Name)
	env := &simulation{
		World: w, settings: s.settings, broker: w.AddBroker("redis", shape),
		network: &network{latency: s.latency, resends: v == resends}, dead: map[string]*sim.DeadLetters{},
	}
	w.Config = s.config() + "transports: {redis: {url: 'memory://broker'}}\n" + fmt.Sprintf("state: {store: memory, fleet: %t}\n", s.fleet)
	if seed%3 == 0 {
		w.Config += "notify: {url: 'https://chat.test'}\n"
	}
	if s.tracked() {
		w.Config += fmt.Sprintf("tracking: {store: memory, on_outage: %s}\n", s.onOutage)
	}
	for _, process := range s.processes {
		env.dead[process] = &sim.DeadLetters{}
	}
	defer env.stop()
	for range s.hosts {
		env.nodes = append(env.nodes, env.start())
	}
	time.Sleep(100 * time.Millisecond) // partitions are assigned
	play(t, s.steps, env, &history{settings: s.settings, startLag: 2 * admissionTTL})
}

// simulation is the environment on the virtual clock.
type simulation struct {
	*sim.World
	settings
	network *network
	broker  *drivertest.Memory
	dead    map[string]*sim.DeadLetters

	nodes   []*node
	started int
	faults  sync.WaitGroup
	faulty  bool
	calls   atomic.Int64 // of bulk handlers

	mu  sync.Mutex
	log []run
}

// node is one OS process.
type node struct {
	link
	id     int
	driver *drivertest.MemoryDriver
	pool   sim.Pool
	host   *sim.Host
}

// program reaches the stores through l.
func (s *simulation) program(l *link, driver core.Driver) sim.Program {
	deadLetters := func(p *config.Process) (host.DeadLetterStore, error) { return remoteDeadList{s.dead[p.Name], l}, nil }
	return sim.Program{
		Drivers:  map[string]core.Driver{"redis": driver},
		State:    l.connect(s.State),
		Records:  tracking.Intercept(s.Records, func(ctx context.Context, call func() error) error { return l.call(ctx, trackingStore, call) }),
		Features: features(func(*host.Service) (host.Attachment, error) { return host.Attachment{DeadLetters: deadLetters}, nil }),
		Edit: func(cfg *config.Config) {
			if !s.hasWorkflows { // idle hosts need not poll the store
				cfg.State.Transport = ""
			}
		},
	}
}

func (s *simulation) openClient(wrap func(core.Driver) core.Driver) *host.Service {
	driver := sim.Connect(s.broker)
	return s.Open(s.program(&link{network: s.network}, operatorDriver{wrap(driver), driver, driver}))
}

type operatorDriver struct {
	core.Driver
	core.Inspector
	transport.Drainer
}

func (s *simulation) start() *node {
	s.started++
	n := &node{link: link{network: s.network}, id: s.started, driver: s.broker.Open()}
	n.pool = sim.NewPool(poolSize, s.handler(n))
	registry := core.NewRegistry()
	for _, jobType := range s.types {
		if jobType == "pooled" {
			must(s.T, registry.HandlePool(jobType, n.pool))
		} else if jobType == "bulk" {
			must(s.T, core.HandleBulk(registry, jobType, core.BulkOptions{Size: 4, Wait: s.bulkWait}, s.bulkHandler(n)))
		} else {
			must(s.T, registry.Handle(jobType, s.handler(n)))
		}
	}
	if s.notices != nil {
		must(s.T, registry.Handle(noticeType, s.notices.handle))
	}
	program := s.program(&n.link, n.driver)
	program.Registry = registry
	n.host = s.Start(program)
	return n
}

func (s *simulation) reporter(n *node) func(run) {
	return func(r run) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !n.crashed.Load() {
			s.log = append(s.log, r)
		}
	}
}

func (s *simulation) commits() []string { return nil }

func errorOf(result string) error {
	scripted := errors.New("scripted")
	return map[string]error{
		"": context.Canceled, "SUCCESS": nil, "RETRY": scripted, yielded: core.ErrYield,
		"FAIL": core.Fail(scripted), "DISCARD": core.Discard(scripted), "DEFER": core.Defer(scripted),
	}[result]
}

func (s *simulation) handler(n *node) core.Handler {
	return func(ctx context.Context, job *core.Job) error { return errorOf(handle(ctx, job, n.id, s.reporter(n))) }
}

// bulkHandler starts the jobs of a call in order, and ends them together.
func (s *simulation) bulkHandler(n *node) func(context.Context, []core.BulkJob[script]) error {
	return func(ctx context.Context, jobs []core.BulkJob[script]) error {
		call, work := s.calls.Add(1), time.Duration(0)
		var finishers []func(context.Context, time.Duration) string
		for _, job := range jobs {
			finishers, work = append(finishers, startRun(job.Job, run{Host: n.id, Call: call}, s.reporter(n))), max(work, job.Payload.Work)
		}
		wait.Sleep(ctx, work)
		var results core.BulkErrors
		for i, finish := range finishers {
			results = append(results, errorOf(finish(jobs[i].Context(), 0)))
		}
		return results
	}
}

// relay repeats a publish until it is confirmed, as the outbox relay does.
func (s *simulation) relay(ctx context.Context, client *host.Service, process string, out core.Outgoing) error {
	for client.Publish(ctx, process, []core.Outgoing{{Job: new(*out.Job), Delay: out.Delay}}) != nil {
		time.Sleep(time.Second)
	}
	return nil
}

func (s *simulation) inject(e *event) {
	n, undo := s.nodes[e.host], func() {}
	s.faulty, e.hostID = s.faulty || !e.is(actPause), n.id
	switch {
	case e.is(actCrash, actRestart):
		if e.is(actCrash) { // its goroutines still have to end, but nothing they do has an effect
			n.driver.Crash()
			n.crashed.Store(true)
			defer n.host.Manager().Abort()
		}
		n.host.Shutdown()
		s.nodes[e.host] = s.start()
	case e.is(actPause) && s.fleet:
		operator := s.openClient(func(d core.Driver) core.Driver { return d })
		_, _ = fleet.Pause(s.T.Context(), operator, s.processes[0]) // the store may be down
		undo = func() {
			defer operator.Close()
			for {
				if _, err := fleet.Resume(s.T.Context(), operator, s.processes[0]); err == nil {
					return
				}
				time.Sleep(time.Second)
			}
		}
	case e.is(actPause):
		must(s.T, n.host.Manager().Pause(s.T.Context(), s.processes[0]))
		undo = func() { _ = n.host.Manager().Resume(s.T.Context(), s.processes[0]) } // the host may have stopped
	case e.is(actPurge):
		s.broker.Purge(e.process, 0)
	case e.is(actDrop):
		s.broker.Purge(e.process, 1)
	case e.is(actRollback):
		undo = s.State.Backup()
	case e.server != broker:
		s.network.add(e)
	case e.is(actLoseReply):
		op := []drivertest.Op{drivertest.OpPublish, drivertest.OpSettle}[e.index%2]
		undo = s.broker.Inject(drivertest.Fault{Op: op, LoseReply: true, Times: 3})
	case e.is(actStall):
		undo = s.broker.Inject(drivertest.Fault{Op: drivertest.OpSettle, Stall: e.duration, Times: 1})
	default:
		s.broker.Down()
		undo = s.broker.Up
	}
	s.faults.Go(func() {
		time.Sleep(e.duration)
		undo()
	})
}

func (s *simulation) drain() {
	s.faults.Wait()
	deadline := time.Now().Add(5 * time.Minute)
	for _, queue := range s.processes {
		for s.broker.Held(queue).Waiting() > 0 && time.Now().Before(deadline) {
			time.Sleep(time.Second)
		}
		if held := s.broker.Held(queue); held.Waiting() > 0 {
			s.T.Errorf("queue %s is stuck with %v, %d of them in flight", queue, held.IDs(), len(held.InFlight))
		}
	}
	time.Sleep(3 * time.Second)
	if s.faulty { // rate buckets expire, and so do the leases of crashed hosts
		time.Sleep(state.LeaseTime)
	}
	// A host may have published a lost step again meanwhile, and its job rightly has a worker.
	hasJobs := func(queue string) bool { return s.broker.Held(queue).Waiting() > 0 }
	for slices.ContainsFunc(s.processes, hasJobs) && time.Now().Before(deadline) {
		time.Sleep(time.Second)
	}
	for _, n := range s.nodes {
		if busy := n.pool.Busy(); busy > 0 {
			s.T.Errorf("host %d still reserves %d workers", n.id, busy)
		}
	}
}

// stop ends the hosts. synctest fails the test if any goroutine remains.
func (s *simulation) stop() {
	s.faults.Wait()
	s.Stop()
	time.Sleep(time.Minute)
}

func (s *simulation) reports() []run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.log)
}

func (s *simulation) stateKeys() map[string]string {
	if s.State.Tables() != nil {
		return keysOfSnapshot(s.State.Snapshot())
	}
	return s.State.Snapshot()
}
