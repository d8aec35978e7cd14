package amqp

import (
	"context"
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// crash cuts a source's connections permanently, as the death of its process would.
func crash(proxy *testproxy.Proxy) {
	proxy.Refuse(true)
	proxy.Cut()
}

func TestCrashCountsOnlyIfTheIsolatedJobHadStarted(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		// Each worker has its own driver, and so its own redelivery tracker.
		worker := func() (*source, *core.Delivery, *testproxy.Proxy) {
			proxy := testproxy.Start(t, w.vhost.Server.Addr)
			d, err := Open(through(w.vhost, proxy), w.options)
			if err != nil {
				t.Fatal(err)
			}
			s, _ := w.openOn(d)
			return s, w.receive(s, 1)[0], proxy
		}
		first, _ := w.open()
		w.push(amqp091.Publishing{Body: []byte(job("j1")), DeliveryMode: amqp091.Persistent})
		original := w.receive(first, 1)[0]
		if _, err := first.Isolate(t.Context(), original, []byte(job("j1"))); err != nil {
			t.Fatal(err)
		}
		w.close(first)

		_, copied, proxy := worker()
		if !copied.Charged || copied.Found.N != 0 {
			t.Fatalf("the copy is isolated: %v, %d crashes", copied.Charged, copied.Found.N)
		}
		crash(proxy)
		ran, copied, proxy := worker()
		if !copied.Charged || copied.Found.N != 0 {
			t.Errorf("a copy that has never run is isolated: %v, %d crashes, want 0", copied.Charged, copied.Found.N)
		}
		if err := ran.MarkAlone(t.Context(), copied); err != nil {
			t.Fatal(err)
		}
		crash(proxy)
		last, copied, _ := worker()
		if !copied.Charged || copied.Found.N == 0 {
			t.Errorf("the copy is isolated: %v, %d crashes, and it was running when its worker crashed", copied.Charged, copied.Found.N)
		}
		mark := copied.Native.(*consume.Delivery).Headers[message.HeaderIsolated].(string)
		if err := w.settle(last, core.Settlement{D: copied, Verdict: core.VerdictRelease})[0]; err != nil {
			t.Fatal(err)
		}
		again := w.receive(last, 1)[0]
		if again.Charged || again.Found.N == 0 || string(again.Body) != string(copied.Body) {
			t.Errorf("after a release it is isolated: %v, %d crashes: the crash before it is not kept", again.Charged, again.Found.N)
		}
		w.done(last, again)
		w.close(last)
		if _, err := w.channel().QueueDeclarePassive(queue+"."+mark, true, false, false, false, nil); !broker.IsNotFound(err) || !strings.HasPrefix(mark, markerPrefix) {
			t.Errorf("queue %s.%s outlives its copy: %v", queue, mark, err)
		}
	})
}

func TestJobsThatCannotBeRequeuedFollowTheIsolatedJob(t *testing.T) {
	t.Parallel()
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, release, Options{QueueType: QueueClassic, Prefetch: 2, Arguments: map[string]any{"x-max-length": 2, "x-overflow": "reject-publish"}})
			first, _ := w.open() // declares the queue
			w.close(first)
			msgs := raws(4)
			msgs[0].Headers = amqp091.Table{message.HeaderIsolated: "a copy"}
			owner := w.channel()
			w.push(msgs[:2]...)
			for range 2 {
				if _, ok, err := owner.Get(queue, false); err != nil || !ok {
					t.Fatalf("get the published message: %v, %v", ok, err)
				}
			}
			w.push(msgs[2:]...) // the queue is full
			if err := owner.Close(); err != nil {
				t.Fatal(err)
			}
			eventually(t, "all are back", func() bool { return w.ready(queue) == len(msgs) })

			s, _ := w.open()
			copied := w.receive(s, 1)[0]
			if !copied.Charged {
				t.Fatal("the isolated copy does not come first")
			}
			w.done(s, copied)
			got := map[string]bool{}
			for range 3 {
				d := w.receive(s, 1)[0]
				got[string(d.Body)] = true
				w.done(s, d)
			}
			for _, m := range msgs[1:] {
				if !got[string(m.Body)] {
					t.Errorf("%s is not delivered", m.Body)
				}
			}
		})
	}
}

func TestPausedWorkerDoesNotHoldTheIsolationLock(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	d := w.driver()
	isolated := amqp091.Publishing{Body: []byte(job("j")), DeliveryMode: amqp091.Persistent, Headers: amqp091.Table{message.HeaderIsolated: markerPrefix + "x"}}
	paused, _ := w.openOn(d)
	w.push(isolated)
	eventually(t, "the paused process holds its copy", func() bool {
		paused.mu.Lock()
		defer paused.mu.Unlock()
		return len(paused.buffer) == 1
	})
	other, _ := w.openOn(d, func(b *core.Binding) { b.Queue = "other" })
	w.pushTo("other", isolated)
	running := w.receive(other, 1)[0]
	if err := other.MarkAlone(t.Context(), running); err != nil {
		t.Fatal(err)
	}

	// A running isolated job blocks the next one until it is settled.
	next := w.receive(paused, 1)[0]
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := paused.MarkAlone(ctx, next); err == nil {
		t.Error("two copies run alone at once")
	}
	w.done(other, running)
	if err := paused.MarkAlone(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	w.done(paused, next)
}

func TestLongIsolatedJobHoldsUpNoQueueForLong(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	d := w.driver()
	isolated := amqp091.Publishing{Body: []byte(job("j")), DeliveryMode: amqp091.Persistent, Headers: amqp091.Table{message.HeaderIsolated: markerPrefix + "x"}}
	own, _ := w.openOn(d)
	other, _ := w.openOn(d, func(b *core.Binding) { b.Queue = "other" })
	w.push(isolated)
	long := w.receive(own, 1)[0]
	err := own.MarkAlone(t.Context(), long)
	if err != nil {
		t.Fatal(err)
	}
	w.push(raws(1)...)
	w.pushTo("other", isolated)
	w.done(own, w.receive(own, 1)[0])
	w.done(other, w.receive(other, 1)[0])
	w.done(own, long)
}
