package amqp

import (
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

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
