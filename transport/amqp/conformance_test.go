package amqp

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// harness connects each driver to the server through its own proxy.
type harness struct {
	vhost *testrabbit.Vhost
	raw   *amqp091.Connection
	kind  QueueType

	mu        sync.Mutex
	number    int // names queues
	processes []*osProcess
}

// osProcess is the driver of one simulated worker process.
type osProcess struct {
	*Driver
	proxy *testproxy.Proxy

	mu      sync.Mutex
	sources []*source
	crashed bool
}

func (p *osProcess) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	s, err := p.Driver.OpenSource(ctx, b, n)
	if err == nil {
		p.mu.Lock()
		p.sources = append(p.sources, s.(*source))
		p.mu.Unlock()
	}
	return s, err
}

// sourcesOf returns a queue's sources in processes that have not crashed.
func (h *harness) sourcesOf(queue string) []*source {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []*source
	for _, p := range h.processes {
		p.mu.Lock()
		for _, s := range p.sources {
			if s.binding.Queue == queue && !p.crashed {
				out = append(out, s)
			}
		}
		p.mu.Unlock()
	}
	return out
}

const kitPrefetch = 16

// kitTiers are short enough for some of the kit's delays to use them.
var kitTiers = []time.Duration{250 * time.Millisecond, time.Hour}

func (h *harness) Binding(t testing.TB) core.Binding {
	testserver.Admit(t)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.number++
	return core.Binding{Queue: fmt.Sprintf("q%d", h.number), Options: Options{QueueType: h.kind, Prefetch: kitPrefetch, DelayTiers: kitTiers}}
}

func (h *harness) Open(t testing.TB) core.Driver {
	proxy := testproxy.Start(t, h.vhost.Server.Addr)
	d, err := Open(through(h.vhost, proxy), Options{QueueType: h.kind})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close(context.Background()) })
	p := &osProcess{Driver: d, proxy: proxy}
	h.mu.Lock()
	h.processes = append(h.processes, p)
	h.mu.Unlock()
	return p
}

// Crash returns when the broker has noticed.
func (h *harness) Crash(t testing.TB, d core.Driver) {
	p := d.(*osProcess)
	h.Down(t, d)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.crashed = true
}

func (h *harness) declared(t testing.TB, queue string) (q amqp091.Queue) {
	h.onChannel(t, func(ch *amqp091.Channel) (err error) {
		q, err = ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		if amqpErr, ok := err.(*amqp091.Error); ok && amqpErr.Code == amqp091.NotFound {
			return nil
		}
		return err
	})
	return q
}

func (h *harness) onChannel(t testing.TB, f func(ch *amqp091.Channel) error) {
	ch, err := h.raw.Channel()
	if err != nil {
		t.Fatal(err)
	}
	defer ch.Close()
	if err := f(ch); err != nil {
		t.Fatal(err)
	}
}

// peek reads and requeues the ready messages, which raises their delivery counts.
func (h *harness) peek(t testing.TB, queue string) (out []amqp091.Delivery) {
	if h.declared(t, queue).Messages == 0 {
		return nil
	}
	h.onChannel(t, func(ch *amqp091.Channel) error {
		for {
			m, ok, err := ch.Get(queue, false)
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			out = append(out, m)
		}
		for _, m := range out {
			if err := m.Nack(false, true); err != nil {
				return err
			}
		}
		return nil
	})
	h.awaitRequeue(t, queue, len(out))
	return out
}

// awaitRequeue waits for the n messages of a peek, because a quorum queue requeues asynchronously.
func (h *harness) awaitRequeue(t testing.TB, queue string, n int) {
	t.Helper()
	isBack := func() bool { return h.declared(t, queue).Messages >= n }
	if strings.HasSuffix(queue, ".dead") || strings.HasSuffix(queue, ".delay.1h") {
		eventually(t, "the messages of "+queue+" are requeued", isBack)
		return
	}

	// A consumer or a TTL may take the messages of the other queues, so the wait is brief.
	for range 100 {
		if isBack() {
			return
		}
		<-time.After(time.Millisecond)
	}
}

// Held takes snapshots until two agree, because a message in transit appears in none.
func (h *harness) Held(t testing.TB, b core.Binding) drivertest.Held {
	held := h.snapshot(t, b)
	for range 100 {
		<-time.After(10 * time.Millisecond)
		again := h.snapshot(t, b)
		if again.Waiting() == held.Waiting() && slices.Equal(again.IDs(), held.IDs()) {
			break
		}
		held = again
	}
	return held
}

// snapshot reads the queues, and gets the unacknowledged messages from the sources.
func (h *harness) snapshot(t testing.TB, b core.Binding) drivertest.Held {
	var held drivertest.Held
	for _, s := range h.sourcesOf(b.Queue) {
		s.mu.Lock()
		for _, m := range s.buffer {
			held.Ready = append(held.Ready, m.Body)
		}
		for m := range s.inFlight {
			held.InFlight = append(held.InFlight, m.Body)
		}
		s.mu.Unlock()
		for _, m := range s.delays.Held() {
			held.Delayed = append(held.Delayed, m.Body)
		}
	}
	for _, m := range h.peek(t, b.Queue) {
		held.Ready = append(held.Ready, m.Body)
	}
	for _, queue := range []string{".delay", ".delay.250ms", ".delay.1h"} {
		for _, m := range h.peek(t, b.Queue+queue) {
			held.Delayed = append(held.Delayed, m.Body)
		}
	}
	for _, m := range h.peek(t, b.Queue+".dead") {
		held.Dead = append(held.Dead, deadRecord(&m))
	}
	return held
}

// deadRecord reads a dead letter.
func deadRecord(m *amqp091.Delivery) core.DeadRecord {
	text := func(name string) string {
		s, _ := m.Headers[name].(string)
		return s
	}
	r := core.DeadRecord{
		Error: text(message.HeaderError), Reason: text(message.HeaderReason), Queue: text(message.HeaderQueue), Process: text(message.HeaderProcess),
		Transport: text(message.HeaderTransport), Source: text(message.HeaderSource), At: time.Unix(m.Headers[message.HeaderAt].(int64), 0),
	}
	j, err := core.Decode(m.Body)
	if err != nil {
		r.Raw = m.Body
		return r
	}
	r.Job = j
	if j.ID == "" {
		j.ID = m.MessageId
	}
	return r
}

func (h *harness) Limits() drivertest.Limits {
	return drivertest.Limits{Late: 750 * time.Millisecond, Recovery: 5 * time.Second, Prefetch: kitPrefetch, Patience: waitTimeout}
}

func (h *harness) Cut(_ testing.TB, d core.Driver) { d.(*osProcess).proxy.Cut() }

func (h *harness) Freeze(_ testing.TB, d core.Driver) { d.(*osProcess).proxy.Stall(testproxy.ToServer) }

func (h *harness) Thaw(_ testing.TB, d core.Driver) { d.(*osProcess).proxy.Resume(testproxy.ToServer) }

// Down returns when the broker has noticed.
func (h *harness) Down(t testing.TB, d core.Driver) {
	p := d.(*osProcess)
	p.proxy.Refuse(true)
	p.proxy.Cut()
	p.mu.Lock()
	sources := slices.Clone(p.sources)
	p.mu.Unlock()
	for _, s := range sources {
		eventually(t, "the broker has lost a process", func() bool {
			others := 0
			for _, other := range h.sourcesOf(s.binding.Queue) {
				if other.driver != s.driver {
					others++
				}
			}
			return h.declared(t, s.binding.Queue).Consumers <= others && h.declared(t, s.topology.DelayQueue()).Consumers <= others
		})
	}
}

func (h *harness) Up(_ testing.TB, d core.Driver) { d.(*osProcess).proxy.Refuse(false) }

var (
	_ drivertest.Harness = (*harness)(nil)
	_ drivertest.Cutter  = (*harness)(nil)
	_ drivertest.Outage  = (*harness)(nil)
)

func TestConformance(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		if kind != QueueQuorum {
			testenv.Full(t)
		}
		vhost := rabbits.Server(t, release).Vhost(t)
		drivertest.Run(t, &harness{vhost: vhost, raw: vhost.Connect(t), kind: kind})
	})
}
