// Package incidents checks the problems and notifications of two hosts on the virtual clock.
package incidents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
)

const (
	// secret is in every payload and in the errors that quote one.
	secret  = "card-4111111111111111"
	hookURL = "https://chat.test/hooks/a1b2c3"

	sharedConfig = `
state: {store: memory}
tracking: {store: memory}
notify: {url: "` + hookURL + `"}
defaults:
  concurrency: 2
`
)

// site has two hosts, an operator and a chat. Each process has a broker of its own, with the same name.
type site struct {
	*wired.World
	t        *testing.T
	operator *wiring.Service
	chat     chat
	brokers  map[string]*broker
	handlers map[string]core.Handler
	// usual are the processes that both hosts run.
	usual []string
	hosts []*node
	// connections has those of all hosts to the state store.
	connections []*sim.Store

	recordsDown atomic.Bool
	// ctx ends before the hosts stop.
	ctx     context.Context
	traffic sync.WaitGroup
}

// node is a host with its connection to the state store.
type node struct {
	*wired.Host
	store *sim.Store
}

// broker adds the faults that a broker in memory lacks.
type broker struct {
	*drivertest.Memory
	full    atomic.Bool
	hasLost atomic.Bool // A queue without a process has jobs.
}

type driver struct {
	sim.Driver
	broker *broker
}

func (d driver) Full(context.Context, []core.Binding) (string, error) {
	if d.broker.full.Load() {
		return "no disk space", nil
	}
	return "", nil
}

func (d driver) UnservedQueues(context.Context, []core.Binding) ([]brokerops.UnservedQueue, bool, error) {
	if d.broker.hasLost.Load() {
		return []brokerops.UnservedQueue{{Queue: "mial", Jobs: 20}}, false, nil
	}
	return nil, false, nil
}

// process describes one process of a site.
type process struct {
	name string
	// keys are further members of its YAML mapping.
	keys string
	// schedule is the YAML of a schedule that has the name of the process.
	schedule string
	// spare keeps the two hosts from running it.
	spare bool
}

// runner is wired.RunOnEitherStore or one of the following.
type runner func(*testing.T, func(*testing.T, *wired.World))

// onTables saves time, because the scripts for Redis are several times slower in memory.
func onTables(t *testing.T, test func(*testing.T, *wired.World)) {
	wired.Run(t, func(t *testing.T, w *wired.World) {
		w.State = sim.NewTableStore()
		test(t, w)
	})
}

// onTablesOrBoth leaves the scripts to the full tier.
func onTablesOrBoth(t *testing.T, test func(*testing.T, *wired.World)) {
	if testenv.IsFull() {
		wired.RunOnEitherStore(t, test)
	} else {
		onTables(t, test)
	}
}

// onSite runs a test beside two hosts, once prepare has set the handlers.
func onSite(t *testing.T, run runner, processes []process, prepare, test func(*site)) {
	run(t, func(t *testing.T, w *wired.World) {
		sim.SkipToPresent()
		s := &site{World: w, t: t, brokers: map[string]*broker{}, handlers: map[string]core.Handler{}}
		ctx, cancel := context.WithCancel(t.Context())
		s.ctx = ctx
		defer s.traffic.Wait()
		defer cancel()
		s.configure(processes)
		prepare(s)
		s.operator = w.OpenForTest(s.program(w.State))
		s.hosts = []*node{s.start(s.usual...), s.start(s.usual...)}
		sim.Advance(10 * time.Second)
		test(s)
		s.checkMessages()
	})
}

func (s *site) configure(processes []process) {
	var transports, entries, schedules strings.Builder
	for _, p := range slices.Concat([]process{{name: "other"}}, processes) {
		s.brokers[p.name] = &broker{Memory: s.AddBroker(p.name, drivertest.Shape{Priority: true})}
		fmt.Fprintf(&transports, "  %s: {url: 'memory://%[1]s'}\n", p.name)
		fmt.Fprintf(&entries, "  %s: {transport: %[1]s, queue: %[1]s, %s}\n", p.name, p.keys)
		if p.schedule != "" {
			fmt.Fprintf(&schedules, "%s: %s, ", p.name, p.schedule)
		}
		if !p.spare {
			s.usual = append(s.usual, p.name)
		}
	}
	s.Config = fmt.Sprintf("%stransports:\n%sprocesses:\n%sschedules: {%s}\n", sharedConfig, &transports, &entries, &schedules)
	s.Features = append([]sim.Feature{wired.All}, wired.Extra(wiring.Notifications(&s.chat)))
	s.handlers["quick"] = func(context.Context, *core.Job) error { return nil }
}

func (s *site) program(store *sim.Store) sim.Program {
	p := sim.Program{Registry: core.NewRegistry(), Drivers: map[string]core.Driver{}, State: store}
	for name, b := range s.brokers {
		p.Drivers[name] = driver{sim.Connect(b.Memory), b}
	}
	for jobType, handler := range s.handlers {
		testenv.Must(s.t, p.Registry.Handle(jobType, handler))
	}
	p.Records = recordstore.Intercept(s.Records, func(_ context.Context, call func() error) error {
		if s.recordsDown.Load() {
			return errRefused
		}
		return call()
	})
	p.Edit = func(cfg *config.Config) { cfg.Tracking.Transport = cfg.State.Transport }
	return p
}

var errRefused = errors.New("dial tcp 10.0.0.7:6379: connect: connection refused")

func (s *site) start(processes ...string) *node {
	return s.startEdited(func(*sim.Program) {}, processes...)
}

func (s *site) startEdited(edit func(*sim.Program), processes ...string) *node {
	store := s.State.Connect()
	s.connections = append(s.connections, store)
	program := s.program(store)
	program.Processes = processes
	edit(&program)
	return &node{s.Start(program), store}
}

func (s *site) startWith(config string, processes ...string) *node {
	defer s.useConfig(config)()
	return s.start(processes...)
}

func (s *site) useConfig(config string) (restore func()) {
	usual := s.Config
	s.Config = config
	return func() { s.Config = usual }
}

// kill ends a host without a word to the state store.
func (n *node) kill() {
	n.store.Down.Store(true)
	n.Stop()
}

// failStore makes every call to the state store fail with err, or none if it is nil.
func (s *site) failStore(err error) {
	var fault sim.Interceptor
	if err != nil {
		fault = func(context.Context, []state.Call, func() error) error { return err }
	}
	s.State.Intercept(fault)
	for _, connection := range s.connections {
		connection.Intercept(fault)
	}
}

func newJob(jobType string) core.Outgoing {
	job, err := core.NewJob(jobType, map[string]string{"card": secret})
	if err != nil {
		panic(err)
	}
	return core.Outgoing{Job: job}
}

// publish ignores errors, as a producer does during an outage.
func (s *site) publish(process, jobType string, n int) {
	for range n {
		s.operator.Publishers.Publish(s.ctx, process, []core.Outgoing{newJob(jobType)})
	}
}

// every calls f now and after each interval, until stop is called or the test ends.
func (s *site) every(interval time.Duration, f func()) (stop func()) {
	ctx, stop := context.WithCancel(s.ctx)
	s.traffic.Go(func() {
		for f(); wait.Sleep(ctx, interval); {
			f()
		}
	})
	return stop
}

func (s *site) problems() []status.Problem {
	return status.Check(s.ctx, s.operator.ForStatus(), nil).Problems
}

// await advances the clock until a condition holds, and fails the test after a limit.
func (s *site) await(limit time.Duration, what string, holds func() bool) {
	s.t.Helper()
	step := max(limit/40, time.Second)
	for deadline := time.Now().Add(limit); !holds(); sim.Advance(min(step, time.Until(deadline))) {
		if !time.Now().Before(deadline) {
			s.t.Fatalf("not within %s: %s\nproblems: %+v\nmessages: %+v", limit, what, s.problems(), s.chat.all())
		}
	}
}

func (s *site) checkMessages() {
	for _, m := range s.chat.all() {
		if strings.Contains(m.body, secret) || m.Text == "" || !strings.HasPrefix(m.ID, m.Kind) {
			s.t.Errorf("a message has a payload, or lacks its text or id: %s", m.body)
		}
	}
	if s.Log.Count("a1b2c3") > 0 {
		s.t.Error("the log has the webhook's path")
	}
}

// chat is a webhook. It is an http.RoundTripper, because a socket would stop the virtual clock.
type chat struct {
	// answer is the status code for every post, unless it is 0.
	answer atomic.Int64

	mu          sync.Mutex
	messages    []message
	requestedAt []time.Time
}

type message struct {
	ID, State, Event, Kind, Severity, Text string
	body                                   string
	at                                     time.Time
}

// GoString is for failures that show whole posts.
func (m message) GoString() string { return m.at.Format("\n15:04:05 ") + m.Text }

// retryAfter comes with the status 429.
const retryAfter = 90 * time.Second

func (m message) String() string { return m.State + " " + m.ID }

func (c *chat) RoundTrip(request *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(request.Body)
	m := message{body: string(body), at: time.Now()}
	if err := errors.Join(err, request.Body.Close(), json.Unmarshal(body, &m)); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requestedAt = append(c.requestedAt, m.at)
	code := int(c.answer.Load())
	if code != 0 {
		refusal := &http.Response{StatusCode: code, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("channel_is_archived at " + hookURL))}
		if code == http.StatusTooManyRequests {
			refusal.Header.Set("Retry-After", fmt.Sprint(retryAfter.Seconds()))
		}
		return refusal, nil
	}
	c.messages = append(c.messages, m)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func (c *chat) all() []message {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.messages)
}

// count returns the number of messages of an event whose id starts with a prefix.
func (c *chat) count(event, id string) (n int) {
	for _, m := range c.all() {
		if m.Event == event && strings.HasPrefix(m.ID, id) {
			n++
		}
	}
	return n
}
