package amqp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/redelivery"
)

func TestStaleSettlementChangesNothing(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		s, _ := w.open()
		verdicts := []core.Verdict{core.VerdictDone, core.VerdictRetry, core.VerdictDefer, core.VerdictDead, core.VerdictRelease}
		w.push(raws(len(verdicts))...)
		var late []core.Settlement
		for i, d := range w.receive(s, len(verdicts)) {
			late = append(late, core.Settlement{
				D: d, Verdict: verdicts[i], Next: []byte(job("next")),
				Dead: &core.DeadRecord{Raw: d.Body, Reason: jobrun.ReasonFailed, At: time.Now()},
			})
		}
		w.proxy.Cut()
		for _, item := range late {
			select {
			case <-item.D.Lost:
			case <-time.After(waitTimeout):
				t.Fatal("Lost was not closed")
			}
		}
		again := w.receive(s, len(verdicts))
		for i, err := range w.settle(s, late...) {
			if !errors.Is(err, core.ErrStale) {
				t.Errorf("verdict %d: %v, want ErrStale", verdicts[i], err)
			}
		}
		for _, d := range again {
			if d.Found.N != 0 {
				t.Errorf("%s was %d crashes though its worker lives", d.Body, d.Found.N)
			}
			if strings.Contains(string(d.Body), "next") {
				t.Errorf("a stale retry was stored")
			}
		}
		w.done(s, again...)
		eventually(t, "everything is settled", func() bool { return w.ready(queue) == 0 && w.ready("orders.dead") == 0 })
	})
}

func TestDisconnectDuringAnAckCountsNoCrash(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		s, _ := w.open()
		w.push(raws(1)...)
		d := w.receive(s, 1)[0]
		w.proxy.Stall(testproxy.ToServer) // the ack stays in transit
		answer := make(chan error, 1)
		s.Settle([]core.Settlement{{D: d, Verdict: core.VerdictDone}}, func(_ int, err error) { answer <- err })
		w.proxy.Cut()
		w.proxy.Resume(testproxy.ToServer)
		if err := <-answer; !errors.Is(err, core.ErrStale) {
			t.Fatalf("settled with %v, want ErrStale", err)
		}
		again := w.receive(s, 1)
		if again[0].Found.N != 0 {
			t.Errorf("%d crashes though its worker lives", again[0].Found.N)
		}
		w.done(s, again...)
	})
}

// A failed ack and the end of its session are reported concurrently. This test fixes the order.
func TestAnAckThatFailsBeforeItsSessionEndsCountsNoCrash(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		s, _ := w.open()
		w.push(raws(1)...)
		s.untrack(w.receive(s, 1)[0].Native.(*consume.Delivery), core.ErrStale)
		w.proxy.Cut()
		if found := w.receive(s, 1)[0].Found.N; found != 0 {
			t.Errorf("%d crashes counted, want 0", found)
		}
	})
}

func TestSlowJobAndStalledConfirmDelayNoOtherAck(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Prefetch: 10, ConfirmTimeout: waitTimeout})
		s, _ := w.open()
		w.push(raws(10)...)
		ds := w.receive(s, 10)
		var swallowed atomic.Int64
		w.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
			if c.Direction == testproxy.ToClient && bytes.Contains(c.Bytes, basicAck) {
				swallowed.Add(1)
				return testproxy.Drop
			}
			return testproxy.Pass
		})
		// The first stays open, the second waits for a confirm.
		s.Settle([]core.Settlement{{D: ds[1], Verdict: core.VerdictRetry, Next: []byte(job("next"))}}, func(int, error) {})
		w.done(s, ds[2:]...)
		eventually(t, "the confirm is swallowed", func() bool { return swallowed.Load() > 0 })
		w.proxy.Filter(nil)
		w.proxy.Cut() // the broker requeues the unacked jobs
		<-ds[0].Lost
		got := map[string]bool{}
		for _, d := range w.receive(s, 3) { // the stored retry and its original
			got[string(d.Body)] = true
			w.done(s, d)
		}
		if !got[job("next")] || !got[string(ds[0].Body)] || !got[string(ds[1].Body)] {
			t.Errorf("left were %v, want the two unsettled jobs and the retry", got)
		}
		eventually(t, "nothing else was left", func() bool { return w.ready(queue) == 0 })
	})
}

func TestRepeatedReleasesCauseNoIsolation(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		first, _ := w.open()
		w.push(raws(1)...)
		w.receive(first, 1)
		w.close(first)
		for range 5 { // each deploy has a new redelivery tracker
			s, _ := w.open()
			d := w.receive(s, 1)[0]
			if d.Found.N > 1 && kind == QueueQuorum {
				t.Fatalf("%d crashes after releases alone", d.Found.N)
			}
			w.close(s)
		}
	})
}

func TestCloseEndsInTimeWhenThePeerHasStalled(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		s, err := w.driver().OpenSource(t.Context(), binding(), &recorder{})
		if err != nil {
			t.Fatal(err)
		}
		w.push(raws(3)...)
		d := w.receive(s.(*source), 3)[0]
		w.proxy.Stall(testproxy.ToClient)
		w.proxy.Stall(testproxy.ToServer)
		s.Settle([]core.Settlement{{D: d, Verdict: core.VerdictRetry, Next: []byte(job("next"))}}, func(int, error) {})
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		start := time.Now()
		_ = s.Close(ctx) // the error depends on the calls in flight
		if took := time.Since(start); took > 4*time.Second {
			t.Errorf("Close took %s with a second to go", took)
		}
		w.proxy.Resume(testproxy.ToClient)
		w.proxy.Resume(testproxy.ToServer)
		eventually(t, "the broker has the jobs again", func() bool { return w.ready(queue) >= 3 })
	})
}

func TestOversizedMessageFailsAlone(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		if release == testrabbit.V3 {
			return // max_message_size is 128 MiB
		}
		w := newFixture(t, release, Options{QueueType: kind})
		p := w.port()
		huge := core.Message{ID: "huge", Body: make([]byte, 17<<20)}
		if errs := p.Publish(t.Context(), []core.Message{huge}); len(errs) != 1 || !errors.Is(errs[0], core.ErrTooLarge) {
			t.Errorf("errors are %v, want ErrTooLarge", errs)
		}
		if errs := p.Publish(t.Context(), []core.Message{{ID: "small", Body: []byte(job("small"))}}); errs != nil {
			t.Errorf("the next message: %v", errs)
		}
		eventually(t, "the small one is there", func() bool { return w.ready(queue) == 1 })
	})
}

func TestOversizedHeadersAreDropped(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		s, _ := w.open()
		m := raws(1)[0]
		m.Headers = amqp091.Table{"large": strings.Repeat("x", 130_500), "small": int32(7)}
		w.push(m)
		d := w.receive(s, 1)[0]
		if err := w.settle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{
			Raw: d.Body, Reason: jobrun.ReasonFailed, Error: strings.Repeat("é", 4<<10), At: time.Now(),
		}})[0]; err != nil {
			t.Fatal(err)
		}
		dead, ok, err := w.channel().Get("orders.dead", true)
		if err != nil || !ok {
			t.Fatalf("get the dead letter: %v, %v", ok, err)
		}
		if _, kept := dead.Headers["large"]; kept || dead.Headers["small"] != int32(7) {
			t.Errorf("headers are %d, large kept: %v, small is %v", len(dead.Headers), kept, dead.Headers["small"])
		}
		if text, _ := dead.Headers[message.HeaderError].(string); len(text) > message.MaxRecordBytes || !strings.HasSuffix(text, "é") {
			t.Errorf("the error has %d bytes, want at most %d of whole characters", len(text), message.MaxRecordBytes)
		}
	})
}

// The broker's channel forwards 32 acks to a busy quorum queue and buffers the rest while it
// still answers calls. Closing the channel would lose them, and their jobs would run twice.
func TestShutdownFlushesBufferedAcks(t *testing.T) {
	t.Parallel()
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, release, Options{Prefetch: 400})
			const n, ahead = 200, 100
			s, _ := w.open(func(b *core.Binding) { b.Concurrency = n })
			w.push(raws(n + ahead)...)
			ds := w.receive(s, n)
			if err := s.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
			w.stall(queue)
			for i := 1; i < n; i += 2 { // prevents multiple acks
				w.done(s, ds[i])
			}
			w.close(s)
			eventually(t, "the unsettled jobs are requeued", func() bool { return w.ready(queue) >= n/2+ahead })
			back := w.drain(queue)
			if len(back) != n/2+ahead {
				t.Errorf("%d jobs come again, want the %d that were not settled", len(back), n/2+ahead)
			}
			for i := range back {
				if found := redelivery.Count(&back[i]); found > 1 {
					t.Errorf("%s has %d crashes, which would isolate it", back[i].Body, found)
				}
			}
		})
	}
}

// stall suspends a quorum queue until a channel waits for it or has closed.
func (w *fixture) stall(name string) {
	w.Helper()
	w.vhost.Server.Ctl(w, "eval", fmt.Sprintf(`
		Queue = whereis('%s_%s'),
		ok = sys:suspend(Queue),
		Ends = fun({'$gen_call', _, {leader_call, _}}) -> true; ({'DOWN', _, _, _, _}) -> true; (_) -> false end,
		Watch = fun(Again) ->
			{messages, All} = process_info(Queue, messages),
			case lists:any(Ends, All) of
				true -> sys:resume(Queue);
				false -> timer:sleep(5), Again(Again)
			end
		end,
		spawn(fun() -> Watch(Watch) end), ok.`, w.vhost.Name, name))
}
