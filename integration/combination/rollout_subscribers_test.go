package combination

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
)

// The hosts of two subscribers gain a handler one after another, between crashes and outages of the state store. The
// rule: every confirmed event runs at least once, or becomes a dead letter, for each subscriber that had a ready host
// with its handler when it was published. With a topic, each subscriber runs every confirmed event that it does not
// ignore, also one that is published before the first host has its handler, or during a rollback.

const (
	oldType     = "order.paid"
	newType     = "order.refunded"
	foreignType = "order.viewed"
)

var subscribers = []string{"billing", "mail"}

func TestSubscribersGainAJobType(t *testing.T) {
	plain, topics := 2, 2
	if testenv.IsFull() {
		plain, topics = max(*seeds/5, plain), max(*seeds/25, topics)
	}
	for seed := range plain {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			wired.Run(t, func(_ *testing.T, w *wired.World) { rollOutType(w, seed, false) })
		})
	}
	for seed := range topics {
		t.Run(fmt.Sprint("topic,seed=", seed), func(t *testing.T) {
			t.Parallel()
			wired.Run(t, func(_ *testing.T, w *wired.World) { rollOutType(w, seed, true) })
		})
	}
}

// exchange is a driver that copies each new message to all subscribers.
type exchange struct{ sim.Driver }

func (exchange) ShareSource(_, _ core.Binding) bool { return true }

func (exchange) HasSharedEntry(core.Binding) bool { return true }

func (e exchange) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	own, err := e.Driver.OpenPublisher(ctx, b)
	if err != nil {
		return nil, err
	}
	b.Queue = subscribers[1-slices.Index(subscribers, b.Queue)]
	other, err := e.Driver.OpenPublisher(ctx, b)
	return exchangePort{own, other}, err
}

type exchangePort struct {
	core.PublishPort
	other core.PublishPort
}

func (p exchangePort) Publish(ctx context.Context, messages []core.Message) []error {
	errs := p.other.Publish(ctx, messages)
	if errs != nil {
		return errs
	}
	return p.PublishPort.Publish(ctx, messages)
}

// subscriberHost is one OS process, which runs both subscribers.
type subscriberHost struct {
	link
	driver sim.Driver
	host   *wired.Host
	isNew  bool
}

type typeRollout struct {
	*wired.World
	broker   *drivertest.Memory
	network  *network
	hasTopic bool

	mu    sync.Mutex
	hosts []*subscriberHost
	// owed, started and ended have the ids of events, each after the name of a subscriber.
	owed, started, ended map[string]bool
	handovers            int
}

func rollOutType(w *wired.World, seed int, hasTopic bool) {
	sim.SkipToPresent()
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	if seed%2 == 0 {
		w.State = sim.NewTableStore()
	}
	shape := pick(r, drivertest.Republishing(), shapes.UpperBound(), shapes.Lanes())
	s := &typeRollout{
		World: w, broker: w.AddBroker("redis", shape), network: &network{latency: millis(r, 0, 20)}, hasTopic: hasTopic,
		owed: map[string]bool{}, started: map[string]bool{}, ended: map[string]bool{},
	}
	policy := "unregistered: " + []string{"skip", "skip", "dead", "wait"}[seed%4]
	if hasTopic {
		policy = "retry: {max_attempts: 2}, ignore_types: [" + foreignType + "]"
	}
	w.Config = fmt.Sprintf(`
transports: {redis: {url: 'memory://broker'}}
state: {store: memory}
tracking: {store: memory}
defaults: {transport: redis, %s, %s}
processes: {billing: {queue: billing}, mail: {queue: mail}}
`, policy, pick(r, "idempotency: {ttl: 1h}", "rate_limit: {limit: 50}", "concurrency_limit: {limit: 2}", "circuit_breaker: {}"))
	if hasTopic {
		w.Config += "topics: {orders: {processes: [billing, mail]}}\n"
	}
	w.T.Log(shape.Name, w.Config)
	for range 3 {
		s.hosts = append(s.hosts, s.start(false))
	}
	ctx, stop := context.WithCancel(w.T.Context())
	var publishing sync.WaitGroup
	publishing.Go(func() { s.publish(ctx, rand.New(rand.NewPCG(uint64(seed), 1))) })
	for i := range s.hosts {
		time.Sleep(millis(r, 3000, 8000))
		if r.IntN(3) == 0 {
			s.failStore(pick(r, actOutage, actStall), millis(r, 4000, 40_000))
		}
		s.replace(i, true, false)
		time.Sleep(millis(r, 2000, 5000))
		s.disturb(r)
	}
	if hasTopic {
		s.rollBackAndForth(r)
	}
	stop()
	publishing.Wait()
	patience := 3 * time.Minute
	if hasTopic { // An event that has waited for some minutes is deferred for as long again.
		patience = 15 * time.Minute
	}
	for end := time.Now().Add(patience); len(s.missed()) > 0 && time.Now().Before(end); {
		time.Sleep(5 * time.Second)
	}
	w.Stop()
	s.judge()
}

func (s *typeRollout) rollBackAndForth(r *rand.Rand) {
	for _, isNew := range []bool{false, true} {
		for i := range s.hosts {
			s.replace(i, isNew, r.IntN(3) == 0)
			time.Sleep(millis(r, 2000, 5000))
		}
	}
}

func (s *typeRollout) program(l *link, connection sim.Driver) sim.Program {
	var driver core.Driver = exchange{connection}
	if s.hasTopic {
		driver = connection
	}
	noDeadLetters := func(*sim.Service) (host.Attachment, error) { return host.Attachment{}, nil }
	return sim.Program{Drivers: map[string]core.Driver{"redis": driver}, State: l.connect(s.State), Features: features(noDeadLetters)}
}

func (s *typeRollout) start(isNew bool) *subscriberHost {
	h := &subscriberHost{link: link{network: s.network}, driver: sim.Connect(s.broker), isNew: isNew}
	program := s.program(&h.link, h.driver)
	program.Registry = core.NewRegistry()
	succeed := func(context.Context, *core.Job) error { return nil }
	testenv.Must(s.T, program.Registry.Handle(oldType, succeed))
	if isNew {
		testenv.Must(s.T, program.Registry.Handle(newType, succeed))
	}
	listen := func(e *core.Event) {
		isOfARun := e.Kind == eventkind.Started || e.Kind == eventkind.Finished
		if isOfARun && !h.crashed.Load() {
			s.note(e)
		}
	}
	program.Features = append(program.Features, sim.Extending(func(*config.Process) core.Extension { return core.Extension{Listener: listen} }))
	h.host = s.Start(program)
	return h
}

func (s *typeRollout) note(e *core.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delivery := e.Process + " " + e.Job.ID
	if e.Kind == eventkind.Started {
		s.started[delivery] = true
		return
	}
	// A host can crash between a success and its acknowledgement. Idempotency then discards the redelivery.
	isDuplicate := e.Outcome == core.OutcomeDiscarded && s.started[delivery] && strings.Contains(s.Config, "idempotency")
	if e.Outcome == core.OutcomeSuccess || (e.Outcome == core.OutcomeDead && !s.hasTopic) || isDuplicate {
		s.ended[delivery] = true
	}
	if e.Outcome == core.OutcomeDeferred && e.Job.Type == newType {
		s.handovers++
	}
}

func (s *typeRollout) replace(i int, isNew, crashes bool) {
	old := s.hosts[i]
	next := s.start(isNew)
	s.mu.Lock()
	s.hosts[i] = next
	s.mu.Unlock()
	if crashes {
		old.driver.Crash()
		old.crashed.Store(true)
		old.host.Shutdown()
		old.host.Manager().Abort()
	}
	old.host.Stop()
}

func (s *typeRollout) failStore(how action, length time.Duration) {
	s.network.add(&event{step: step{action: how, server: stateStore}, period: period{end: time.Now().Add(length)}})
}

func (s *typeRollout) disturb(r *rand.Rand) {
	i := r.IntN(len(s.hosts))
	switch action := pick(r, actCrash, actRestart, actOutage, actStall); action {
	case actCrash, actRestart:
		s.replace(i, s.hosts[i].isNew, action == actCrash)
	default:
		length := millis(r, 1000, 12_000, 50_000)
		s.failStore(action, length)
		time.Sleep(length)
		s.replace(i, s.hosts[i].isNew, false) // The new OS process has seen nothing of the outage.
	}
}

func (s *typeRollout) publish(ctx context.Context, r *rand.Rand) {
	client := s.Open(s.program(&link{network: s.network}, sim.Connect(s.broker)))
	defer client.Close()
	for ; ctx.Err() == nil; time.Sleep(millis(r, 10, 70, 300)) {
		job, err := core.NewJob(pick(r, oldType, newType, newType, foreignType), nil)
		if err != nil {
			s.T.Error(err)
			return
		}
		destination, receivers := "billing", s.readyFor(job.Type)
		if s.hasTopic {
			destination = "orders"
		}
		if s.hasTopic && job.Type != foreignType {
			receivers = subscribers
		}
		if client.Publishers.Publish(s.T.Context(), destination, []core.Outgoing{{Job: job}}) != nil {
			continue
		}
		s.mu.Lock()
		for _, name := range receivers {
			s.owed[name+" "+job.ID] = true
		}
		s.mu.Unlock()
	}
}

// readyFor returns the subscribers that have a ready host with a handler for a type.
func (s *typeRollout) readyFor(jobType string) (names []string) {
	s.mu.Lock()
	hosts := slices.Clone(s.hosts)
	s.mu.Unlock()
	for _, h := range hosts {
		hasHandler := jobType == oldType || (jobType == newType && h.isNew)
		for _, status := range h.host.Manager().Status() {
			if hasHandler && status.Ready {
				names = append(names, status.Name)
			}
		}
	}
	return names
}

func (s *typeRollout) missed() (missed []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for event := range s.owed {
		if !s.ended[event] {
			missed = append(missed, event)
		}
	}
	return missed
}

func (s *typeRollout) judge() {
	missed := s.missed()
	if len(missed) > 0 || len(s.owed) == 0 {
		s.T.Errorf("%d of %d deliveries are missing, such as %q", len(missed), len(s.owed), missed[:min(len(missed), 3)])
	}
	s.T.Logf("%d deliveries, and %d deferrals of the new type", len(s.owed), s.handovers)
}
