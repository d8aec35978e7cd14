package amqp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
)

// classic queues are quick to create.
var classic = Options{QueueType: QueueClassic, DelayTiers: []time.Duration{10 * time.Second}}

// on names a process and its queue.
func on(name string) func(*core.Binding) {
	return func(b *core.Binding) { b.Process, b.Queue = name, name }
}

// process is a source and a publisher, as a host opens them.
type process struct {
	name    string
	source  *source
	port    core.PublishPort
	notices *recorder
}

func (w *fixture) process(d *Driver, name string) process {
	w.Helper()
	port := w.portOn(d, name)
	s, n := w.openOn(d, on(name))
	return process{name, s, port, n}
}

func (w *fixture) portOn(d *Driver, name string) core.PublishPort {
	w.Helper()
	port, err := d.OpenPublisher(w.Context(), binding(on(name)))
	testenv.Must(w.T, err)
	w.Cleanup(func() { testenv.Must(w.T, port.Close(context.Background())) })
	return port
}

func publishOne(ctx context.Context, port core.PublishPort, id string) error {
	return errors.Join(port.Publish(ctx, []core.Message{{ID: id, Body: []byte(job(id))}})...)
}

// works takes a job through a publish, a retry and an ack.
func (w *fixture) works(p process) {
	w.Helper()
	testenv.Must(w.T, publishOne(w.Context(), p.port, "a"))
	testenv.Must(w.T, errors.Join(w.settle(p.source, retryOf(w.receive(p.source, 1)[0]))...))
	w.done(p.source, w.receive(p.source, 1)...)
}

func retryOf(d *core.Delivery) core.Settlement {
	return core.Settlement{D: d, Verdict: core.VerdictRetry, Next: d.Body}
}

func (w *fixture) wasAlwaysReady(p process) {
	w.Helper()
	p.notices.mu.Lock()
	defer p.notices.mu.Unlock()
	for _, status := range p.notices.states {
		if !status.Ready {
			w.Errorf("process %s was not ready: %s", p.name, status.Reason)
		}
	}
}

// countedConn lowers a count when it is closed.
type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

// countOpen returns the number of connections that the fixture's later drivers have open.
func (w *fixture) countOpen() *atomic.Int64 {
	open := new(atomic.Int64)
	w.options.Config = &amqp091.Config{Dial: func(network, addr string) (net.Conn, error) {
		conn, err := net.Dial(network, addr)
		if err != nil {
			return nil, err
		}
		open.Add(1)
		return countedConn{conn, sync.OnceFunc(func() { open.Add(-1) })}, nil
	}}
	return open
}

// holdBack stops the traffic to the broker on each connection that sends text, until resume is called.
func (w *fixture) holdBack(text string) (held *atomic.Int64, resume func()) {
	held = new(atomic.Int64)
	resumed := make(chan struct{})
	resume = sync.OnceFunc(func() { close(resumed) })
	w.Cleanup(resume)
	w.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
		if c.Direction == testproxy.ToServer && bytes.Contains(c.Bytes, []byte(text)) {
			held.Add(1)
			<-resumed
		}
		return testproxy.Pass
	})
	return held, resume
}

func (w *fixture) inspectAll(d *Driver, processes []process) {
	var calls sync.WaitGroup
	for _, p := range processes {
		calls.Go(func() {
			stats, err := d.Inspect(w.Context(), binding(on(p.name)))
			if err != nil || stats.Ready == nil {
				w.Errorf("statistics of %s: %+v, %v", p.name, stats, err)
			}
			letters, err := d.OpenDeadLetters(w.Context(), binding(on(p.name)))
			if err == nil {
				_, err = letters.Count(w.Context())
			}
			if err == nil {
				err = letters.Visit(w.Context(), func(deadletter.Page) error { return errors.New("there are some") })
			}
			if err != nil {
				w.Errorf("dead letters of %s: %v", p.name, err)
			}
		})
	}
	calls.Wait()
}

func (w *fixture) processes(d *Driver, n int) (all []process) {
	w.Helper()
	for i := range n {
		all = append(all, w.process(d, fmt.Sprintf("queue-%d", i)))
	}
	return all
}

func TestAnIdleProcessCostsOneConnectionAndItsStatisticsNone(t *testing.T) {
	t.Parallel()
	const processes, shared = 12, 3
	w := newFixture(t, testrabbit.V3, classic)
	open := w.countOpen()
	d := w.driver()
	all := w.processes(d, processes)
	for range 5 {
		w.inspectAll(d, all)
	}
	if n := w.proxy.Connections(); n != processes+shared {
		t.Errorf("%d connections were made, want one for each of %d processes and %d shared ones", n, processes, shared)
	}
	for _, p := range all {
		w.works(p)
	}
	// A connection returns to the pool just after its confirm, so the next publish may need another.
	if n := w.proxy.Connections() - processes - shared; n >= processes {
		t.Errorf("%d processes that published in turn made %d connections", processes, n)
	}
	for _, p := range all {
		w.close(p.source)
		testenv.Must(w.T, p.port.Close(t.Context()))
	}
	eventually(t, "the last process leaves no connection", func() bool { return open.Load() == 0 })
}

func TestSharedConnectionsKeepToTheChannelLimit(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, classic)
	w.options.Config = &amqp091.Config{ChannelMax: 4}
	d := w.driver()
	all := w.processes(d, 10)
	w.inspectAll(d, all)
	for _, p := range all {
		w.works(p)
		w.wasAlwaysReady(p)
	}
}

func TestUnusedConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, classic)
	open := w.countOpen()
	d := w.driver()
	inspect := func() {
		_, err := d.Inspect(t.Context(), binding())
		testenv.Must(w.T, err)
	}
	inspect()
	testenv.Must(w.T, d.Close(t.Context()))
	if n := open.Load(); n != 0 {
		t.Errorf("%d connections are open after Close", n)
	}
	d.calls = broker.NewShared(d.dialer, "calls", 50*time.Millisecond)
	d.publishing = confirm.NewPool(d.dialer, "publishers", 50*time.Millisecond)
	inspect()
	eventually(t, "the connection for statistics is closed", func() bool { return open.Load() == 0 })

	ports := []core.PublishPort{w.portOn(d, "a"), w.portOn(d, "b"), w.portOn(d, "c")}
	held, resume := w.holdBack("at-once")
	var publishing sync.WaitGroup
	for _, port := range ports {
		publishing.Go(func() {
			if err := publishOne(t.Context(), port, "at-once"); err != nil {
				t.Error(err)
			}
		})
	}
	eventually(t, "each publisher has a connection", func() bool { return held.Load() == 3 })
	resume()
	publishing.Wait()
	eventually(t, "one connection remains", func() bool { return open.Load() == 1 })
}

func TestAPublisherThatTheBrokerDoesNotReadStopsNoOther(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, classic)
	d := w.driver()
	slow, good := w.portOn(d, "slow"), w.process(d, "good")
	held, _ := w.holdBack("unread")
	result := make(chan error, 1)
	go func() { result <- publishOne(t.Context(), slow, "unread") }()
	eventually(t, "the message is on its way", func() bool { return held.Load() > 0 })
	w.works(good)

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	testenv.Must(w.T, slow.Close(ended))
	if err := <-result; err == nil {
		t.Error("a message that the broker has not read counts as stored")
	}
	w.works(good)
	w.wasAlwaysReady(good)
}

func TestAPublisherWaitsWhenTheBrokerAllowsNoFurtherConnection(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, classic)
	d := w.driver()
	first, second := w.portOn(d, "first"), w.process(d, "second")
	w.pushTo("second", raws(1)...)
	retry := retryOf(w.receive(second.source, 1)[0])
	w.proxy.Refuse(true)
	held, resume := w.holdBack("unread")
	results := make(chan error, 2)
	go func() { results <- publishOne(t.Context(), first, "unread") }()
	eventually(t, "the only connection is in use", func() bool { return held.Load() > 0 })
	go func() { results <- publishOne(t.Context(), second.port, "b") }()
	if err := errors.Join(w.settle(second.source, retry)...); err == nil {
		t.Fatal("a retry was stored without a connection")
	}
	eventually(t, "it says why it is not ready", func() bool { return strings.Contains(second.notices.now().Reason, "rabbitmq at ") })
	resume()
	testenv.Must(w.T, errors.Join(<-results, <-results))
	eventually(t, "it is ready again without a publish", func() bool { return second.notices.now().Ready })
	testenv.Must(w.T, errors.Join(w.settle(second.source, retry)...))
}

func TestOneProcesssFaultStopsNoOther(t *testing.T) {
	t.Parallel()
	refused := func(w *fixture, port core.PublishPort, m core.Message) {
		w.Helper()
		ctx, cancel := context.WithTimeout(w.Context(), time.Second) // ends the repeats after a nack
		defer cancel()
		if err := errors.Join(port.Publish(ctx, []core.Message{m})...); err == nil {
			w.Error("the message counts as stored")
		}
	}
	small := core.Message{Body: []byte(job("x"))}
	for name, fault := range map[string]func(*fixture, *Driver){
		"deleted queue": func(w *fixture, d *Driver) {
			port := w.portOn(d, "bad")
			_, err := w.channel().QueueDelete("bad", false, false, false)
			testenv.Must(w.T, err)
			refused(w, port, small)
		},
		"full queue": func(w *fixture, d *Driver) {
			o := classic
			o.Arguments = map[string]any{"x-max-length": int64(0), "x-overflow": "reject-publish"}
			port, err := d.OpenPublisher(w.Context(), binding(on("bad"), func(b *core.Binding) { b.Options = o }))
			testenv.Must(w.T, err)
			refused(w, port, small)
			testenv.Must(w.T, port.Close(w.Context()))
		},
		"oversized message": func(w *fixture, d *Driver) {
			refused(w, w.portOn(d, "bad"), core.Message{Body: make([]byte, 16<<20+1)})
		},
		"misdeclared queue": func(w *fixture, d *Driver) {
			w.declare("bad", amqp091.Table{"x-queue-type": "quorum"})
			w.cannotOpen(d, binding(on("bad")))
		},
		"missing permission": func(w *fixture, d *Driver) { w.cannotOpen(d, binding(on("forbidden"))) },
		"missing plugin": func(w *fixture, d *Driver) {
			w.cannotOpen(d, binding(on("bad"), func(b *core.Binding) { b.Options = Options{QueueType: QueueClassic, Delay: DelayPlugin} }))
		},
		"restart": func(w *fixture, d *Driver) {
			for range 2 {
				p := w.process(d, "bad")
				w.works(p)
				w.close(p.source)
				testenv.Must(w.T, p.port.Close(w.Context()))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, testrabbit.V4, classic)
			const allowed = `^(amq\.default|good|bad)`
			d := w.as(allowed, allowed, allowed)
			good := w.process(d, "good")
			w.works(good)
			fault(w, d)
			w.works(good)
			w.inspectAll(d, []process{good})
			w.wasAlwaysReady(good)
		})
	}
}

func (w *fixture) cannotOpen(d *Driver, b core.Binding) {
	w.Helper()
	_, publisherErr := d.OpenPublisher(w.Context(), b)
	_, sourceErr := d.OpenSource(w.Context(), b, &recorder{})
	if !setuperr.Is(publisherErr) || !setuperr.Is(sourceErr) {
		w.Errorf("want two setup errors, got %v and %v", publisherErr, sourceErr)
	}
}

func TestAKeepAliveThatBreaksItsConnectionDisturbsNoProcess(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, Options{DelayTiers: []time.Duration{10 * time.Second}})
	var mu sync.Mutex
	var broken, renewed []int64 // the connections of these calls
	w.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
		gets := func(queue string) bool {
			return bytes.Contains(c.Bytes, fmt.Appendf(nil, "\x00\x3c\x00\x46\x00\x00%c%s", len(queue), queue))
		}
		mu.Lock()
		defer mu.Unlock()
		switch {
		case gets("bad.delay.10s"):
			broken = append(broken, c.Connection)
			return testproxy.Cut
		case gets("good.delay.10s") && len(broken) > 0:
			renewed = append(renewed, c.Connection)
		}
		return testproxy.Pass
	})
	d := w.driver()
	good, bad := w.process(d, "good"), w.process(d, "bad")
	eventually(t, "the good tier is renewed on one connection while the bad one keeps failing", func() bool {
		mu.Lock()
		defer mu.Unlock()
		n := len(renewed)
		return len(broken) >= 4 && n >= 3 && renewed[n-1] == renewed[n-3] && !slices.Contains(broken, renewed[n-1])
	})
	for _, p := range []process{good, bad} {
		w.works(p)
		w.wasAlwaysReady(p)
	}
}

func TestAQueueThatDoesNotAnswerFailsOnlyItsOwnStatistics(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, classic)
	d := w.driver()
	good := []process{w.process(d, "good")}
	held, _ := w.holdBack("stuck")
	result := make(chan error, 1)
	for attempt := range int64(2) {
		go func() {
			_, err := d.Inspect(t.Context(), binding(func(b *core.Binding) { b.Queue = "stuck" }))
			result <- err
		}()
		eventually(t, "the call is on its way", func() bool { return held.Load() > attempt })
		<-time.After(time.Second) // the other call must not run out of time together with it
		before := w.proxy.Connections()
		w.inspectAll(d, good)
		if n := w.proxy.Connections() - before; attempt > 0 && n > 0 {
			t.Errorf("the second call for the stuck queue cost the other process %d connections", n)
		}
		if err := <-result; !errors.Is(err, broker.ErrNoReply) {
			t.Errorf("got %v, want a timeout", err)
		}
	}
	w.wasAlwaysReady(good[0])
}

func TestAcksOfAllProcessesPassDuringAnAlarm(t *testing.T) {
	t.Parallel()
	server := testrabbit.Start(t, testrabbit.V3)
	vhost := server.Vhost(t)
	w := &fixture{T: t, vhost: vhost, proxy: testproxy.Start(t, server.Addr), options: classic, raw: vhost.Connect(t)}
	w.options.ConfirmTimeout = time.Minute // the retry waits for rabbitmqctl to end the alarm
	d := w.driver()
	retrying, other := w.process(d, "retrying"), w.process(d, "other")
	w.pushTo("retrying", raws(2)...)
	w.pushTo("other", raws(1)...)
	jobs := w.receive(retrying.source, 2)
	server.MemoryAlarm(t, true)
	retried := make(chan error, 1)
	go func() { retried <- errors.Join(sourcetest.Settle(retrying.source, retryOf(jobs[0]))...) }()
	eventually(t, "the alarm is reported", func() bool { return strings.Contains(retrying.notices.now().Reason, "blocks publishers") })
	w.done(retrying.source, jobs[1])
	w.done(other.source, w.receive(other.source, 1)...)
	w.inspectAll(d, []process{retrying, other})
	server.MemoryAlarm(t, false)
	testenv.Must(w.T, <-retried)
	eventually(t, "it is ready again", func() bool { return retrying.notices.now().Ready })
	w.wasAlwaysReady(other)
}

func TestProcessesThatStartTogetherDeclareInTurn(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, classic)
	d := w.driver()
	d.declaring = make(chan struct{}, 1)
	held, resume := w.holdBack("first")
	opened := make(chan core.PublishPort, 1)
	go func() {
		port, err := d.OpenPublisher(t.Context(), binding(on("first")))
		if err != nil {
			t.Error(err)
		}
		opened <- port
	}()
	eventually(t, "the first process declares", func() bool { return held.Load() > 0 })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := d.OpenPublisher(ctx, binding(on("second")))
	w.contains(fmt.Sprint(err), "wait for other processes to declare their queues")
	resume()
	if port := <-opened; port != nil {
		testenv.Must(w.T, port.Close(t.Context()))
	}
	w.works(w.process(d, "second"))
}
