package amqp

import (
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func TestAReturnIsPardonedAlthoughACopyOfTheMessageWasSettledFirst(t *testing.T) {
	t.Parallel()
	p := newPardons()
	// Nobody knows whether the first copy was stored, so there is a second.
	copies := [2]*held{}
	for i := range copies {
		msg := copyOf(&amqp091.Delivery{MessageId: "job", Type: "t", Body: []byte("old")}, []byte("{}"))
		new(source).mark(&msg)
		p.charge("q", &msg)
		copies[i] = &held{Delivery: amqp091.Delivery{MessageId: msg.MessageId, Headers: msg.Headers, Body: msg.Body}}
	}
	// The session ends while one is with us and the other is on its way: both come again.
	p.cut("q", copies[:1])
	for i, h := range copies {
		h.Redelivered = true // a classic queue does not count
		if got := p.found("q", &h.Delivery); got.N != 0 {
			t.Errorf("copy %d was found %d times after a connection that was cut, want 0", i, got.N)
		}
		p.forget("q", &h.Delivery) // it ran and is settled
		if got := p.found("q", &h.Delivery); got.N != unknownCount {
			t.Errorf("copy %d was found %d times when it was returned once more, want %d", i, got.N, unknownCount)
		}
	}
	if len(p.count)+len(p.sent) != 0 {
		t.Errorf("%d pardons and %d copies are left over", len(p.count), len(p.sent))
	}
}

func TestWhatAVanishedWorkerHeldIsToldOfOnce(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newWorld(t, release, Options{QueueType: kind})
		proxy := testproxy.Start(t, w.vhost.Server.Addr)
		d, err := New(through(w.vhost, proxy), w.options)
		if err != nil {
			t.Fatal(err)
		}
		first, _ := w.openOn(d)
		w.push(raws(2)...)
		w.receive(first, 2)
		vanish(proxy)
		next, heard := w.open()
		again := w.receive(next, 2)
		if err := w.settle(next, core.Settlement{D: again[0], Verdict: core.VerdictRelease})[0]; err != nil {
			t.Fatal(err)
		}
		w.done(next, again[1], w.receive(next, 1)[0])
		told := 0
		heard.mu.Lock()
		defer heard.mu.Unlock()
		for _, e := range heard.events {
			if e.Kind == core.EventRedelivered {
				told += e.N
			}
		}
		if told != 2 {
			t.Errorf("%d jobs were told of, want 2", told)
		}
	})
}
