package amqp

import (
	"context"
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// vanish takes a source's connections away for good, as the end of its process does.
func vanish(proxy *testproxy.Proxy) {
	proxy.Refuse(true)
	proxy.Cut()
}

func TestACopyThatOnlyWaitedWhenItsWorkerVanishedIsNotCharged(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newWorld(t, release, Options{QueueType: kind})
		// worker is another OS process: it knows nothing of what the others lost.
		worker := func() (*source, *core.Delivery, *testproxy.Proxy) {
			proxy := testproxy.Start(t, w.vhost.Server.Addr)
			d, err := New(through(w.vhost, proxy), w.options)
			if err != nil {
				t.Fatal(err)
			}
			s, _ := w.openOn(d)
			return s, w.receive(s, 1)[0], proxy
		}
		first, _ := w.open()
		w.push(amqp091.Publishing{Body: []byte(job("j1")), DeliveryMode: amqp091.Persistent})
		suspect := w.receive(first, 1)[0]
		if _, err := first.Isolate(t.Context(), suspect, []byte(job("j1"))); err != nil {
			t.Fatal(err)
		}
		w.close(first)

		_, copied, proxy := worker()
		if !copied.Charged || copied.Found.N != 0 {
			t.Fatalf("the copy is charged: %v, found %d times", copied.Charged, copied.Found.N)
		}
		vanish(proxy)
		ran, copied, proxy := worker()
		if !copied.Charged || copied.Found.N != 0 {
			t.Errorf("a copy that has never run is charged: %v, found %d times, want 0", copied.Charged, copied.Found.N)
		}
		if err := ran.MarkAlone(t.Context(), copied); err != nil {
			t.Fatal(err)
		}
		vanish(proxy)
		last, copied, _ := worker()
		if !copied.Charged || copied.Found.N == 0 {
			t.Errorf("the copy is charged: %v, found %d times, and it was running when its worker vanished", copied.Charged, copied.Found.N)
		}
		mark := copied.Native.(*consume.Delivery).Headers[message.HeaderCharged].(string)
		if err := w.settle(last, core.Settlement{D: copied, Verdict: core.VerdictRelease})[0]; err != nil {
			t.Fatal(err)
		}
		again := w.receive(last, 1)[0]
		if again.Charged || again.Found.N == 0 || string(again.Body) != string(copied.Body) {
			t.Errorf("given back, it is charged anew: %v, found %d times: the crash before it is not kept", again.Charged, again.Found.N)
		}
		w.done(last, again)
		w.close(last)
		if _, err := w.channel().QueueDeclarePassive(queue+"."+mark, true, false, false, false, nil); !broker.IsNotFound(err) || !strings.HasPrefix(mark, alonePrefix) {
			t.Errorf("queue %s.%s outlives its copy: %v", queue, mark, err)
		}
	})
}

func TestWhatCannotBeGivenBackForASuspectComesAfterIt(t *testing.T) {
	t.Parallel()
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, release, Options{QueueType: QueueClassic, Prefetch: 2, Arguments: map[string]any{"x-max-length": 2, "x-overflow": "reject-publish"}})
			first, _ := w.open() // declares the queue
			w.close(first)
			msgs := raws(4)
			msgs[0].Headers = amqp091.Table{message.HeaderCharged: "a copy"}
			holder := w.channel()
			w.push(msgs[:2]...)
			for range 2 {
				if _, ok, err := holder.Get(queue, false); err != nil || !ok {
					t.Fatalf("get what was published: %v, %v", ok, err)
				}
			}
			w.push(msgs[2:]...) // the queue is full
			if err := holder.Close(); err != nil {
				t.Fatal(err)
			}
			eventually(t, "all are back", func() bool { return w.ready(queue) == len(msgs) })

			s, _ := w.open()
			copied := w.receive(s, 1)[0]
			if !copied.Charged {
				t.Fatal("the suspect's copy does not come first")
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

func TestACopyThatAPausedProcessHoldsKeepsNoOtherFromRunning(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testrabbit.V4, Options{})
	d := w.driver()
	charged := amqp091.Publishing{Body: []byte(job("j")), DeliveryMode: amqp091.Persistent, Headers: amqp091.Table{message.HeaderCharged: alonePrefix + "x"}}
	paused, _ := w.openOn(d)
	w.push(charged)
	eventually(t, "the paused process holds its copy", func() bool {
		paused.mu.Lock()
		defer paused.mu.Unlock()
		return len(paused.ready) == 1
	})
	other, _ := w.openOn(d, func(b *core.Binding) { b.Queue = "other" })
	w.pushTo("other", charged)
	running := w.receive(other, 1)[0]
	if err := other.MarkAlone(t.Context(), running); err != nil {
		t.Fatal(err)
	}

	// What runs alone keeps the next from starting, until it is settled.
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
