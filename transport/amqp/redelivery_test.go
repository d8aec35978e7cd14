package amqp

import (
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func TestRedeliveryAfterACrashIsReportedOnce(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		proxy := testproxy.Start(t, w.vhost.Server.Addr)
		d, err := Open(through(w.vhost, proxy), w.options)
		if err != nil {
			t.Fatal(err)
		}
		first, _ := w.openOn(d)
		w.push(raws(2)...)
		w.receive(first, 2)
		crash(proxy)
		next, clientState := w.open()
		again := w.receive(next, 2)
		if err := w.settle(next, core.Settlement{D: again[0], Verdict: core.VerdictRelease})[0]; err != nil {
			t.Fatal(err)
		}
		w.done(next, again[1], w.receive(next, 1)[0])
		reported := 0
		clientState.mu.Lock()
		defer clientState.mu.Unlock()
		for _, e := range clientState.events {
			if e.Kind == core.EventRedelivered {
				reported += e.N
			}
		}
		if reported != 2 {
			t.Errorf("%d jobs were reported, want 2", reported)
		}
	})
}
