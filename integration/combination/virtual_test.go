package combination

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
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
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

var seeds = flag.Int("seeds", defaultSeeds(), "number of ordinary scenarios on the virtual clock")

// seedsForEveryRule is the number of ordinary scenarios from which every rule is sure to be checked.
const seedsForEveryRule = 100

func defaultSeeds() int {
	if testenv.IsFull() {
		return 3 * seedsForEveryRule
	}
	return 30
}

// scenarioCounts returns the number of scenarios of each variant.
func scenarioCounts() map[variant]int {
	if testing.Short() {
		return map[variant]int{ordinary: 6, crashes: 2, outside: 1, rollouts: 1}
	}
	n := *seeds
	// The mutants of the rules need this many crashes and stalls.
	return map[variant]int{
		ordinary: n, crashes: max(n/3, 33), stalls: max(n/25, 4),
		longJobs: n / 10, resends: n / 10, outside: n / 3, rollouts: n / 5, slowness: n / 4,
	}
}

func TestVirtualClock(t *testing.T) {
	counts, scenarios := newTally(), 0
	t.Cleanup(func() {
		if *seeds < seedsForEveryRule || testing.Short() {
			return
		}
		// Only PostgreSQL has commits.
		names := filter(slices.Sorted(maps.Keys(rules)), func(name string) bool { return name != "commit" })
		counts.judge(t, scenarios, names)
	})
	for v, count := range scenarioCounts() {
		scenarios += count
		for seed := range count {
			t.Run(fmt.Sprint(v, "/seed=", seed), func(t *testing.T) {
				t.Parallel()
				wired.Run(t, func(t *testing.T, w *wired.World) { simulate(t, w, v, seed, counts) })
			})
		}
	}
}

func simulate(t *testing.T, w *wired.World, v variant, seed int, counts *tally) {
	sim.SkipToPresent()
	if seed%4 >= 2 && v != resends { // only the client of a Redis Cluster resends a call
		w.State = sim.NewTableStore()
	}
	var shape drivertest.Shape
	s := generate(seed, func(r *rand.Rand, s *settings) {
		s.variant = v
		s.hasHooks = seed%7 < 4
		s.hasWorkflows = s.hasWorkflows || v == outside || (v != ordinary && seed%2 == 0)
		if v.watchesStatus() { // Hosts then share their store.
			s.hasWorkflows = true
			s.fleet = true
		}
		if v == slowness && seed%4 > 0 {
			s.onOutage = tracking.OutageRun
		} else if v == slowness {
			s.onOutage = tracking.OutageWait
		}
		if s.tracked() && v != outside && v != rollouts && seed%5 == 0 {
			s.notices = &notices{}
		}
		s.checkpoints = s.checkpoints || v == crashes
		if v == longJobs {
			s.limit = max(s.limit, 1)
		}
		if pick(r, true, false) {
			s.types, s.bulkWait = pick(r, []string{"bulk"}, append(slices.Clip(s.types), "bulk")), millis(r, 5, 400)
		}
		shape = pickBroker(r, s)
		// A broker that counts attempts itself starts again for a moved job.
		s.hasMoves = v == outside && len(s.processes) > 1 && !shape.InPlace && r.IntN(4) > 0
		if v == rollouts {
			s.holdsFailed = false
			s.rollout = changeOf(r, *s, shape)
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
	scheme := "memory"
	if shape.Keyed {
		scheme = "keyed"
	}
	w.Config = fmt.Sprintf("transports: {redis: {url: '%s://broker'}}\nstate: {store: memory, fleet: %t}\n", scheme, s.fleet)
	if seed%3 == 0 || v.watchesStatus() {
		w.Config += "notify: {url: 'https://chat.test'}\n"
	}
	if s.tracked() {
		w.Config += fmt.Sprintf("tracking: {store: memory%s}\n", s.outageKey())
	}
	env.sharedConfig = w.Config
	env.configure(s.atStart())
	for _, process := range s.processes {
		env.dead[process] = &sim.DeadLetters{}
		env.dead[oldQueuePrefix+process] = &sim.DeadLetters{}
	}
	defer env.stop()
	for range s.hosts {
		env.nodes = append(env.nodes, env.start())
	}
	time.Sleep(100 * time.Millisecond) // partitions are assigned
	if v == partial {
		env.playPartial(partialFaults[seed%len(partialFaults)])
		return
	}
	known := traits{startLag: 2 * admissionTTL, isKeyed: shape.Keyed, hasWitness: s.hasWorkflows}
	known.keepsDeliveries = shape.CrashCount != core.SupportWeaker
	if shape.Partitions > 0 {
		known.rebalanceTime = shape.Recovery + shape.Drain
		known.appendsSuspects = true
	}
	play(t, s.steps, env, &history{settings: s.settings, traits: known, chat: &env.chat}, counts)
}

// pickBroker picks a kind of broker, and the order, fairness and priorities that it supports.
func pickBroker(r *rand.Rand, s *settings) drivertest.Shape {
	keyed := drivertest.Republishing()
	keyed.Name = "keyed"
	keyed.Keyed = true
	shape := pick(r, append(drivertest.Shapes(), shapes.Lanes(), shapes.Lanes(), keyed, keyed, keyed)...)
	if shape.Partitions > 0 {
		s.ordering = pick(r, core.OrderingNone, core.OrderingKey, core.OrderingKey, core.OrderingPartition)
	}
	if shape.Keyed {
		s.ordering = pick(r, core.OrderingNone, core.OrderingKey, core.OrderingKey)
		s.isFair = s.ordering == core.OrderingNone
		s.isStrict = !s.isFair && r.IntN(3) > 0
	}
	s.hasPriorities = shape.Priority && s.ordering == core.OrderingNone && pick(r, true, false)
	if s.isFair && s.hasPriorities {
		s.limit = max(s.limit, 1)
		s.limitByTenant = true
	}
	s.holdsFailed = s.isStrict && s.tracked() && !s.hasWorkflows && s.burst == 1
	return shape
}

// simulation is the environment on the virtual clock.
type simulation struct {
	*wired.World
	settings
	// sharedConfig has all sections but the processes.
	sharedConfig string

	chat    chat
	victims victims
	network *network
	broker  *drivertest.Memory
	dead    map[string]*sim.DeadLetters

	nodes   []*node
	started int
	faults  sync.WaitGroup
	faulty  bool
	calls   atomic.Int64 // of bulk handlers

	mu  sync.Mutex
	log []report
}

// node is one OS process.
type node struct {
	link
	id     int
	driver sim.Driver
	pool   sim.Pool
	host   *wired.Host
}

func (s *simulation) configure(next settings) { s.Config = next.config() + s.sharedConfig }

// program reaches the stores through l.
func (s *simulation) program(l *link, driver core.Driver) sim.Program {
	deadLetters := func(p *config.Process) (host.DeadLetterStore, error) { return remoteDeadList{s.dead[p.Queue], l}, nil }
	return sim.Program{
		Drivers:  map[string]core.Driver{"redis": driver},
		State:    l.connect(s.State),
		Records:  recordstore.Intercept(s.Records, func(ctx context.Context, call func() error) error { return l.call(ctx, trackingStore, call) }),
		Features: features(func(*sim.Service) (host.Attachment, error) { return host.Attachment{DeadLetters: deadLetters}, nil }),
		Edit: func(cfg *config.Config) {
			if !s.hasWorkflows { // idle hosts need not poll the store
				cfg.State.Transport = ""
			}
		},
	}
}

func (s *simulation) openClient(wrap func(core.Driver) core.Driver) *wiring.Service {
	program := s.program(&link{network: s.network}, wrap(sim.Connect(s.broker)))
	if s.hasHooks {
		program.Features = append(program.Features, hooks(0, nil)) // a client runs no job, so it reports nothing
	}
	return s.Open(program)
}

func (s *simulation) start() *node {
	s.started++
	n := &node{link: link{network: s.network}, id: s.started, driver: sim.Connect(s.broker)}
	handler := scriptedHandler(n.id, s.reporter(n))
	n.pool = sim.NewPool(poolSize, handler)
	registry := core.NewRegistry()
	for _, jobType := range s.types {
		if jobType == "pooled" {
			testenv.Must(s.T, registry.HandlePool(jobType, n.pool))
		} else if jobType == "bulk" {
			testenv.Must(s.T, core.HandleBulk(registry, jobType, core.BulkOptions{Size: 4, Wait: s.bulkWait}, s.bulkHandler(n)))
		} else {
			testenv.Must(s.T, registry.Handle(jobType, handler))
		}
	}
	if s.notices != nil {
		testenv.Must(s.T, registry.Handle(noticeType, s.notices.handle))
	}
	program := s.program(&n.link, n.driver)
	program.Registry = registry
	if s.variant == partial {
		program.Machine = fmt.Sprint("host", n.id)
		testenv.Must(s.T, registry.Handle(victimType, s.victims.handler(n.id)))
	}
	program.Features = append(program.Features, wired.Extra(wiring.Notifications(&s.chat)), observer(n.id, s.reporter(n)))
	if s.hasHooks {
		program.Features = append(program.Features, hooks(n.id, s.reporter(n)))
	}
	n.host = s.Start(program)
	return n
}

func (s *simulation) reporter(n *node) func(report) {
	return func(r report) {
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
		"": context.Canceled, "SUCCESS": nil, "RETRY": scripted, yielded: core.ErrYield, heldResult: core.Fail(errHeld),
		"FAIL": core.Fail(scripted), "DISCARD": core.Discard(scripted), "DEFER": jobresult.Defer(scripted),
	}[result]
}

func scriptedHandler(hostID int, send func(report)) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		return errorOf(handle(ctx, job, run{Host: hostID}, runsTo(send)))
	}
}

func runsTo(send func(report)) func(run) { return func(r run) { send(report{Run: &r}) } }

// bulkHandler starts the jobs of a call in order, and ends them together.
func (s *simulation) bulkHandler(n *node) func(context.Context, []core.BulkJob[script]) error {
	return func(ctx context.Context, jobs []core.BulkJob[script]) error {
		call, work := s.calls.Add(1), time.Duration(0)
		var finishers []func(context.Context, time.Duration) string
		for _, job := range jobs {
			finishers, work = append(finishers, startRun(job.Job, run{Host: n.id, Call: call}, runsTo(s.reporter(n)))), max(work, job.Payload.Work)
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
func (s *simulation) relay(ctx context.Context, client *wiring.Service, process string, out core.Outgoing) error {
	for client.Publishers.Publish(ctx, process, []core.Outgoing{{Job: new(*out.Job), Delay: out.Delay}}) != nil {
		time.Sleep(time.Second)
	}
	return nil
}

func (s *simulation) inject(e *event) (deleted [][]byte) {
	var ids []int
	for _, n := range s.nodes {
		ids = append(ids, n.id)
	}
	e.aim(ids)
	n, undo := s.nodes[e.host], func() {}
	s.faulty = s.faulty || !e.is(actPause)
	switch {
	case e.is(actCrash): // its goroutines still have to end, but nothing they do has an effect
		e.end = e.begin
		n.driver.Crash()
		n.crashed.Store(true)
		n.host.Shutdown()
		s.nodes[e.host] = s.start()
		n.host.Manager().Abort()
	case e.is(actRestart):
		n.host.Shutdown()
		s.faults.Go(func() {
			n.host.Stop()
			e.end = time.Now()
		})
		s.nodes[e.host] = s.start()
	case e.is(actPause) && s.fleet:
		undo = pauseFleet(s.T.Context(), s, e, s.processes[0])
	case e.is(actPause):
		testenv.Must(s.T, n.host.Manager().Pause(s.T.Context(), s.processes[0]))
		undo = func() { _ = n.host.Manager().Resume(s.T.Context(), s.processes[0]) } // the host may have stopped
	case e.is(actCopy):
		for _, body := range s.broker.Held(e.process).InFlight {
			if bytes.Contains(body, []byte(`"Step":`)) && !bytes.Contains(body, []byte(noticeType)) {
				s.broker.Push(e.process, body)
			}
		}
	case e.is(actFreeze):
		over := make(chan struct{})
		remove := s.broker.Inject(drivertest.Fault{Op: drivertest.OpReceive, Hold: over})
		undo = func() {
			remove()
			close(over)
		}
	case e.is(actPurge):
		deleted = s.purge(e.process, 0)
	case e.is(actDrop):
		deleted = s.purge(e.process, 1)
	case e.is(actRollback):
		undo = s.State.Backup()
	case e.server != broker:
		s.network.add(e)
	case e.is(actLoseReply):
		op := []drivertest.Op{drivertest.OpPublish, drivertest.OpSettle}[e.index%2]
		undo = s.broker.Inject(drivertest.Fault{Op: op, LoseReply: true, Times: 3})
	case e.is(actStall):
		over := make(chan struct{})
		remove := s.broker.Inject(drivertest.Fault{Op: drivertest.OpSettle, Hold: over, Times: 1})
		undo = func() {
			remove()
			close(over)
		}
	default:
		s.broker.Down()
		undo = s.broker.Up
	}
	s.faults.Go(func() {
		time.Sleep(e.duration)
		undo()
	})
	return deleted
}

func (s *simulation) purge(queue string, limit int) (bodies [][]byte) {
	for _, message := range s.broker.Purge(queue, limit) {
		bodies = append(bodies, message.Body)
	}
	return bodies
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

func (s *simulation) reports() []report {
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
