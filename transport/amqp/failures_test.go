package amqp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// basicAck is the wire encoding of basic.ack, which also carries publisher confirms.
var basicAck = []byte{0, 60, 0, 80}

var errBusy = errors.New("busy")

// sleep is a handler's work of a given length.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func TestConsumingResumesAfterRepeatedDisconnects(t *testing.T) {
	t.Parallel()
	jobs, cuts, every, down := 100, 8, 250*time.Millisecond, 50*time.Millisecond
	if full {
		jobs, cuts, every, down = 500, 20, 2*time.Second, time.Second
	}
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Prefetch: 16})
		k := w.work(w.driver(), binding(), func(ctx context.Context, j *core.Job) error {
			if err := sleep(ctx, 50*time.Millisecond); err != nil {
				return err
			}
			if strings.HasSuffix(j.ID, "0") && j.Attempt == 1 {
				return errBusy
			}
			return nil
		}, func(c *core.EngineConfig) { c.MaxCrashes = 100 })
		eventually(t, "the engine is ready", func() bool { return k.engine.Status().Ready })
		baseline := runtime.NumGoroutine()
		w.push(raws(jobs)...)
		for i := range cuts {
			<-time.After(every)
			var again atomic.Bool
			if i%5 == 4 { // once more, while everything is declared again
				again.Store(true)
				w.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
					if c.Direction == testproxy.ToServer && bytes.Contains(c.Bytes, []byte("orders.dlx")) && again.CompareAndSwap(true, false) {
						return testproxy.Cut
					}
					return testproxy.Pass
				})
			}
			w.proxy.Refuse(true)
			w.proxy.Cut()
			<-time.After(down)
			w.proxy.Refuse(false)
			if i%5 == 4 {
				eventually(t, "the recovery is cut, too", func() bool { return !again.Load() })
			}
		}
		w.proxy.Filter(nil)
		eventually(t, "the queue has its consumer again", func() bool { return w.declared(queue).Consumers == 1 })
		eventuallyWithin(t, time.Minute, "every job has succeeded", func() bool { return k.succeeded() == jobs })
		eventually(t, "nothing is left", func() bool { return w.ready(queue) == 0 && w.ready(queue+".delay") == 0 })
		if n := w.ready(queue + ".dead"); n != 0 {
			t.Errorf("%d dead letters, want none", n)
		}
		if !full { // subtests run beside this one and have goroutines, too
			return
		}
		eventually(t, fmt.Sprintf("goroutines are back to %d", baseline), func() bool { return runtime.NumGoroutine() <= baseline+5 })
	})
}

func (w *fixture) declared(name string) amqp091.Queue {
	w.Helper()
	ch := w.channel()
	defer ch.Close()
	q, err := ch.QueueDeclarePassive(name, true, false, false, false, nil)
	if err != nil {
		w.Fatal(err)
	}
	return q
}

// soonFrom is the next value of a channel.
func soonFrom[T any](t *testing.T, ch <-chan T) T {
	t.Helper()
	select {
	case v := <-ch:
		return v
	case <-time.After(waitTimeout):
		t.Fatal("nothing came")
		panic("unreachable")
	}
}

func TestStaleDeliveryTagNeverReachesTheNewChannel(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Prefetch: 1})
		running := make(chan string, 8)
		letA, letB := make(chan struct{}), make(chan struct{})
		k := w.work(w.driver(), binding(func(b *core.Binding) { b.Concurrency = 2 }), func(_ context.Context, j *core.Job) error {
			running <- j.ID
			if j.ID == "j00000" {
				<-letA
			} else {
				<-letB
			}
			return nil
		}, func(c *core.EngineConfig) { c.Grace = time.Minute })
		eventually(t, "the engine is ready", func() bool { return k.engine.Status().Ready })
		w.push(raws(2)...)
		if id := soonFrom(t, running); id != "j00000" {
			t.Fatalf("%s runs first", id)
		}
		w.proxy.Refuse(true)
		w.proxy.Cut()
		eventually(t, "the broker has both jobs", func() bool { return w.declared(queue).Messages == 2 })
		a, ok, err := w.channel().Get(queue, false)
		if err != nil || !ok || !strings.Contains(string(a.Body), "j00000") {
			t.Fatalf("a raw client got %s (%v), want A", a.Body, err)
		}
		var acks atomic.Int64
		w.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
			if c.Direction == testproxy.ToServer && bytes.Contains(c.Bytes, basicAck) {
				acks.Add(1)
			}
			return testproxy.Pass
		})
		w.proxy.Refuse(false)
		if id := soonFrom(t, running); id != "j00001" {
			t.Fatalf("%s runs on the new channel, want B", id)
		}
		before := acks.Load() // isolating a job acks its original
		close(letA)
		eventually(t, "the stale result is dropped", func() bool { return k.saw(eventkind.Stale) >= 1 })
		if acks.Load() != before {
			t.Error("an ack was sent on the new channel before B returned")
		}
		w.proxy.Refuse(true)
		w.proxy.Cut() // as though the worker was killed
		close(letB)
		if err := a.Nack(false, true); err != nil {
			t.Fatal(err)
		}
		w.proxy.Refuse(false)
		w.proxy.Filter(nil)
		fresh := w.work(w.driver(), binding(), func(context.Context, *core.Job) error { return nil })
		eventually(t, "both jobs succeed", func() bool {
			return fresh.finished(core.OutcomeSuccess)+k.finished(core.OutcomeSuccess) >= 2
		})
		eventually(t, "the queue is empty", func() bool { return w.ready(queue) == 0 })
	})
}

func TestConfirmTimeoutLeavesTheOriginalUnacked(t *testing.T) {
	t.Parallel()
	for _, cut := range []bool{false, true} {
		t.Run(fmt.Sprintf("cut-%v", cut), func(t *testing.T) {
			t.Parallel()
			onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
				w := newFixture(t, release, Options{QueueType: kind, ConfirmTimeout: time.Second})
				k := w.work(w.driver(), binding(), func(_ context.Context, j *core.Job) error {
					if j.Attempt == 1 {
						return core.RetryAfter(0, errBusy)
					}
					return nil
				})
				eventually(t, "the engine is ready", func() bool { return k.engine.Status().Ready })
				var swallow atomic.Bool
				var swallowed atomic.Int64
				swallow.Store(true)
				w.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
					if c.Direction == testproxy.ToClient && swallow.Load() && bytes.Contains(c.Bytes, basicAck) {
						swallowed.Add(1)
						return testproxy.Drop
					}
					return testproxy.Pass
				})
				w.push(raws(1)...)
				eventually(t, "a confirm is swallowed", func() bool { return swallowed.Load() > 0 })
				start := time.Now()
				if cut {
					w.proxy.Cut()
				} else {
					eventually(t, "the wait ends", func() bool { return k.saw(eventkind.SettleError) > 0 })
					if took := time.Since(start); took > 6*time.Second {
						t.Errorf("the wait took %s, want about the confirm's limit of 1s", took)
					}
				}
				if k.finished(core.OutcomeRequeued) != 0 {
					t.Error("the original was settled without a confirm")
				}
				swallow.Store(false)
				eventually(t, "the job succeeds", func() bool { return k.finished(core.OutcomeSuccess) == 1 })
				eventually(t, "nothing is left", func() bool { return w.ready(queue) == 0 })
			})
		})
	}
}

func TestClosedChannelIsReplacedAndFenced(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		d := &spy{Driver: w.driver()}
		release4 := make(chan struct{})
		var running atomic.Int64
		k := w.work(d, binding(func(b *core.Binding) { b.Concurrency = 4 }), func(_ context.Context, j *core.Job) error {
			running.Add(1)
			<-release4
			return nil
		}, func(c *core.EngineConfig) { c.Grace = time.Minute })
		eventually(t, "the engine is ready", func() bool { return k.engine.Status().Ready })
		w.push(raws(4)...)
		eventually(t, "four jobs run", func() bool { return running.Load() == 4 })
		connections := w.proxy.Connections()
		// An unknown tag: the broker closes the channel with 406 and nothing else.
		if err := d.opened().channel(t).Ack(1<<40, false); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the gap is reported", k.wasUnready)
		close(release4)
		eventually(t, "the old results are fenced", func() bool { return k.saw(eventkind.Stale) >= 4 })
		eventually(t, "four distinct jobs succeed", func() bool { return k.finished(core.OutcomeSuccess) == 4 })
		eventually(t, "it is ready again", func() bool { return k.engine.Status().Ready })
		if n := w.proxy.Connections(); n != connections {
			t.Errorf("%d connections were made for a closed channel", n-connections)
		}
	})
}

// spy keeps the last source of a driver.
type spy struct {
	*Driver
	last atomic.Pointer[source]
}

func (s *spy) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	opened, err := s.Driver.OpenSource(ctx, b, n)
	if err == nil {
		s.last.Store(opened.(*source))
	}
	return opened, err
}

func (s *spy) opened() *source { return s.last.Load() }

// channel returns the channel of an unsettled delivery.
func (s *source) channel(t *testing.T) amqp091.Acknowledger {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for h := range s.inFlight {
		return h.Acknowledger
	}
	t.Fatal("nothing was handed out")
	return nil
}

func TestUnroutableDeadLetterLeavesTheOriginalUnacked(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DeadExchange: "graves"})
		k := w.work(w.driver(), binding(), func(context.Context, *core.Job) error { return core.Fail(errBusy) })
		eventually(t, "the engine is ready", func() bool { return k.engine.Status().Ready })
		ch := w.channel()
		if err := ch.QueueUnbind("orders.dead", "orders.dead", "graves", nil); err != nil {
			t.Fatal(err)
		}
		w.push(raws(1)...)
		eventually(t, "the error is reported", func() bool { return k.saw(eventkind.SettleError) > 1 })
		if s := k.engine.Status(); s.Ready || !strings.Contains(s.Reason, "graves") {
			t.Errorf("status is %+v, want not ready and the exchange's name", s)
		}
		if k.finished(core.OutcomeDead) != 0 {
			t.Error("the original was settled though its dead letter reached no queue")
		}
		if err := ch.QueueBind("orders.dead", "orders.dead", "graves", false, nil); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the job is dead", func() bool { return k.finished(core.OutcomeDead) == 1 })
		if runs := k.runs()["j00000"]; len(runs) != 1 {
			t.Errorf("the handler ran %d times, want once", len(runs))
		}
		eventually(t, "one dead letter", func() bool { return w.ready("orders.dead") == 1 && w.ready(queue) == 0 })
	})
}

func TestRetriesThroughDelayQueuesCarryNoDeathHeaders(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		tier := 300 * time.Millisecond
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: []time.Duration{tier}})
		k := w.work(w.driver(), binding(), func(_ context.Context, j *core.Job) error {
			if j.Attempt < 5 {
				return core.RetryAfter(tier, errBusy)
			}
			return core.Fail(errBusy)
		})
		eventually(t, "the engine is ready", func() bool { return k.engine.Status().Ready })
		m := raws(1)[0]
		m.Expiration, m.CorrelationId, m.Headers = "600000", "c-1", amqp091.Table{"tenant": "t1", "CC": []any{}}
		w.push(m)
		eventually(t, "the job is dead", func() bool { return k.finished(core.OutcomeDead) == 1 })
		if got := k.runs()["j00000"]; !slices.Equal(got, []int{1, 2, 3, 4, 5}) {
			t.Errorf("attempts %v, want 1 to 5", got)
		}
		ch := w.channel()
		dead, ok, err := ch.Get("orders.dead", true)
		if err != nil || !ok {
			t.Fatalf("get the dead letter: %v, %v", ok, err)
		}
		for name, value := range dead.Headers {
			if (message.BrokerOwned(name) && message.Number(value) != 0) || name == "x-death" { // basic.get counts from 0
				t.Errorf("the dead letter has the broker's header %s: %v", name, value)
			}
		}
		if dead.Expiration != "" || dead.CorrelationId != "c-1" || dead.Headers["tenant"] != "t1" || dead.MessageId != "j00000" || dead.Type != "t" {
			t.Errorf("the dead letter has properties %+v", dead)
		}
	})
}

func TestPoisonJobDoesNotUseUpOthersDeliveryLimit(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		const innocents, restarts = 19, 25
		w := newFixture(t, release, Options{QueueType: kind, Prefetch: 20})
		msgs := raws(innocents + 1)
		killer := "j00000"
		w.driver()           // the options are good
		first, _ := w.open() // declares the queue
		w.close(first)
		w.push(msgs...)
		succeeded := map[string]bool{}
		dead := false
		for range restarts {
			kill := make(chan struct{}, 1)
			proxy := testproxy.Start(t, w.vhost.Server.Addr)
			d, err := Open(through(w.vhost, proxy), w.options)
			if err != nil {
				t.Fatal(err)
			}
			k := w.work(d, binding(func(b *core.Binding) { b.Concurrency = 20 }), func(ctx context.Context, j *core.Job) error {
				if j.ID == killer {
					kill <- struct{}{}
					<-ctx.Done()
					return context.Cause(ctx)
				}
				return sleep(ctx, 300*time.Millisecond)
			})
			done := func() bool { return dead && len(succeeded) == innocents }
			eventually(t, "the killer runs, or all is over", func() bool {
				dead = dead || k.finished(core.OutcomeDead) > 0
				k.mu.Lock()
				maps.Copy(succeeded, k.successes)
				k.mu.Unlock()
				return len(kill) > 0 || done()
			})
			if done() {
				break
			}
			<-time.After(200 * time.Millisecond)
			proxy.Refuse(true) // a crash releases nothing
			proxy.Cut()
			k.engine.Abort()
			k.stop()
		}
		if !dead || len(succeeded) != innocents {
			t.Fatalf("the killer is dead: %v; %d innocents succeeded, want %d", dead, len(succeeded), innocents)
		}
		ch := w.channel()
		m, ok, err := ch.Get("orders.dead", true)
		if err != nil || !ok || m.MessageId != killer || m.Headers[message.HeaderReason] != jobrun.ReasonCrashed {
			t.Errorf("the dead letter is %q, reason %v (%v), want the killer, crashed", m.MessageId, m.Headers[message.HeaderReason], err)
		}
		eventually(t, "nothing else is left", func() bool { return w.ready(queue) == 0 && w.ready("orders.dead") == 0 })
	})
}
