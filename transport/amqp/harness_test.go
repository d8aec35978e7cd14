package amqp

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

var rabbits testrabbit.Package

func TestMain(m *testing.M) {
	testserver.WaitInParallel(2 * runtime.GOMAXPROCS(0)) // they wait for brokers and clocks more than they compute
	os.Exit(testserver.LeakFree(rabbits.Around(m)).Run())
}

// waitTimeout bounds every wait for something that should happen.
const waitTimeout = 20 * time.Second

// onEvery runs a test on each RabbitMQ, for each kind of queue.
func onEvery(t *testing.T, test func(t *testing.T, release testrabbit.Release, kind QueueType)) {
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		for _, kind := range []QueueType{QueueQuorum, QueueClassic} {
			t.Run(fmt.Sprintf("%s-%s", release, kind), func(t *testing.T) {
				t.Parallel()
				test(t, release, kind)
			})
		}
	}
}

// onReleases runs a test on each RabbitMQ.
func onReleases(t *testing.T, test func(*testing.T, testrabbit.Release)) {
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			test(t, release)
		})
	}
}

// longTiers keeps delayed jobs in place for the duration of a test.
var longTiers = Options{DelayTiers: []time.Duration{10 * time.Minute, time.Hour}}

// fixture is a vhost, with a connection that bypasses the driver.
type fixture struct {
	*testing.T
	vhost   *testrabbit.Vhost
	proxy   *testproxy.Proxy // for the fixture's drivers
	options Options
	raw     *amqp091.Connection
}

const queue = "orders"

func newFixture(t *testing.T, release testrabbit.Release, o Options) *fixture {
	t.Helper()
	testenv.Full(t) // the default tier has only the conformance kit
	if o.DelayTiers == nil && !full {
		o.DelayTiers = []time.Duration{10 * time.Second} // each quorum queue is slow to create
	}
	server := rabbits.Server(t, release)
	vhost := server.Vhost(t)
	return &fixture{T: t, vhost: vhost, proxy: testproxy.Start(t, server.Addr), options: o, raw: vhost.Connect(t)}
}

// through returns the vhost's URL through a proxy.
func through(vhost *testrabbit.Vhost, proxy *testproxy.Proxy) string {
	return strings.Replace(vhost.URL, vhost.Server.Addr, proxy.Addr(), 1)
}

func (w *fixture) driver() *Driver {
	w.Helper()
	d, err := Open(through(w.vhost, w.proxy), w.options)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { testenv.Must(w.T, d.Close(context.Background())) })
	return d
}

func binding(change ...func(*core.Binding)) core.Binding {
	b := core.Binding{Process: "job", Queue: queue, Concurrency: 8, Logger: slog.New(slog.DiscardHandler)}
	for _, c := range change {
		c(&b)
	}
	return b
}

// open opens a source that is closed with the test.
func (w *fixture) open(change ...func(*core.Binding)) (*source, *recorder) {
	w.Helper()
	return w.openOn(w.driver(), change...)
}

func (w *fixture) openOn(d *Driver, change ...func(*core.Binding)) (*source, *recorder) {
	w.Helper()
	n := &recorder{}
	s, err := d.OpenSource(w.Context(), binding(change...), n)
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(func() { w.close(s.(*source)) })
	return s.(*source), n
}

func (w *fixture) close(s *source) {
	w.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := s.Close(ctx); err != nil {
		w.Errorf("close: %v", err)
	}
}

// recorder records the notices of a source.
type recorder struct {
	mu     sync.Mutex
	status core.Status
	states []core.Status
	events []core.Event
}

func (e *recorder) State(s core.Status) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.status = s
	e.states = append(e.states, s)
}

func (e *recorder) Event(ev *core.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.events = append(e.events, *ev)
}

func (e *recorder) Revoking([]core.Lane, time.Time) <-chan struct{} { return nil }

func (e *recorder) now() core.Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.status
}

// eventually polls until check returns true.
func eventually(t testing.TB, what string, check func() bool) {
	t.Helper()
	eventuallyWithin(t, waitTimeout, what, check)
}

func eventuallyWithin(t testing.TB, limit time.Duration, what string, check func() bool) {
	t.Helper()
	deadline := time.Now().Add(limit)
	for !check() {
		if time.Now().After(deadline) {
			t.Fatalf("not within %s: %s", limit, what)
		}
		<-time.After(2 * time.Millisecond)
	}
}

func unix(seconds int64) time.Time { return time.Unix(seconds, 0) }

// job is an envelope with this id.
func job(id string) string {
	return fmt.Sprintf(`{"v":1,"jobId":%q,"jobType":"t","payload":{"n":9007199254740993},"meta":{},"attempt":1,"maxAttempts":5,"createdAt":1720764000}`, id)
}

// push publishes bodies as any producer does.
func (w *fixture) push(msgs ...amqp091.Publishing) {
	w.Helper()
	w.pushTo(queue, msgs...)
}

func (w *fixture) pushTo(queue string, msgs ...amqp091.Publishing) {
	w.Helper()
	ch := w.channel()
	defer ch.Close()
	if err := ch.Confirm(false); err != nil {
		w.Fatal(err)
	}
	confirms := make([]*amqp091.DeferredConfirmation, len(msgs))
	for i, m := range msgs {
		var err error
		confirms[i], err = ch.PublishWithDeferredConfirm("", queue, true, false, m)
		if err != nil {
			w.Fatal(err)
		}
	}
	for _, confirm := range confirms {
		if !confirm.Wait() {
			w.Fatal("a message was not confirmed")
		}
	}
}

// raws returns messages without properties.
func raws(n int) []amqp091.Publishing {
	out := make([]amqp091.Publishing, n)
	for i := range out {
		out[i] = amqp091.Publishing{Body: []byte(job(fmt.Sprintf("j%05d", i))), DeliveryMode: amqp091.Persistent}
	}
	return out
}

func (w *fixture) channel() *amqp091.Channel {
	w.Helper()
	ch, err := w.raw.Channel()
	if err != nil {
		w.Fatal(err)
	}
	return ch
}

// ready is how many messages of a queue wait for a consumer.
func (w *fixture) ready(name string) int {
	w.Helper()
	ch := w.channel()
	defer ch.Close()
	q, err := ch.QueueDeclarePassive(name, true, false, false, false, nil)
	if err != nil {
		w.Fatal(err)
	}
	return q.Messages
}

// drain takes everything out of a queue.
func (w *fixture) drain(name string) []amqp091.Delivery {
	w.Helper()
	ch := w.channel()
	defer ch.Close()
	var all []amqp091.Delivery
	for {
		m, ok, err := ch.Get(name, true)
		if err != nil {
			w.Fatal(err)
		}
		if !ok {
			return all
		}
		all = append(all, m)
	}
}

func (w *fixture) receive(s *source, n int) []*core.Delivery {
	w.Helper()
	return sourcetest.Receive(w, s, n, waitTimeout)
}

func (w *fixture) settle(s *source, batch ...core.Settlement) []error {
	w.Helper()
	return sourcetest.Settle(s, batch...)
}

func (w *fixture) done(s *source, ds ...*core.Delivery) {
	w.Helper()
	sourcetest.MustSettle(w, s, core.VerdictDone, ds...)
}

// contains checks that text has all parts.
func (w *fixture) contains(text string, parts ...string) {
	w.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.Errorf("missing %q in:\n%s", part, text)
		}
	}
}

// declare creates a durable queue.
func (w *fixture) declare(name string, args amqp091.Table) {
	w.Helper()
	ch := w.channel()
	defer ch.Close()
	testenv.Must(w.T, broker.DeclareQueue(name, args)(ch))
}
