package amqp

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// nativeDecimals gives eventOrigin the decimals of a process with a default job type, which keep their Go type.
var nativeDecimals = strings.NewReplacer("-19.90", `{"Scale":2,"Value":-1990}`, "0.005", `{"Scale":3,"Value":5}`)

func TestOriginalSurvivesRetriesDeadLetterAndReplay(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]func(*core.EngineConfig){
		"foreign": decodeWith(byRoute),
		"mixed":   func(c *core.EngineConfig) { c.DefaultJobType = "order.paid" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onReleases(t, func(t *testing.T, release testrabbit.Release) {
				w := newFixture(t, release, Options{DelayTiers: []time.Duration{250 * time.Millisecond}})
				change := map[string]func(*core.Binding){"foreign": foreign, "mixed": mixed}[name]
				port := w.publisher(change)
				w.declare("audit", nil)
				w.subscribe("audit")
				w.subscribe(queue)
				sent := event()
				if name == "mixed" { // which takes only text
					sent.Body = []byte("text")
				}
				want := strings.Replace(eventOrigin, `"\x00\xffbinary"`, fmt.Sprintf("%q", sent.Body), 1)
				if name == "mixed" {
					want = nativeDecimals.Replace(want)
				}
				w.emit("order.paid", sent)
				k := w.work(w.driver(), binding(), func(_ context.Context, j *core.Job) error {
					if got := describeOrigin(j.Origin()); got != want || j.Type != "order.paid" {
						t.Errorf("attempt %d has type %s and origin\n%s", j.Attempt, j.Type, got)
					}
					if j.Meta.Replayed() > 0 {
						return nil
					}
					return errors.New("no")
				}, content, func(c *core.EngineConfig) {
					c.Retry = core.RetryPolicy{Type: core.RetryLinear, MaxAttempts: 3, BaseDelay: 200 * time.Millisecond}
				})

				e := w.entries(1, change)[0]
				if e.Err != nil || describeOrigin(e.Record.Job.Origin()) != want || e.Record.Job.Attempt != 3 {
					t.Fatalf("the dead letter is %s: %v", e.Stored, e.Err)
				}
				ch := w.channel()
				plain, _, err := ch.Get(deadQueue, false)
				testenv.Must(w.T, err)
				testenv.Must(w.T, ch.Close())
				for name, value := range sent.Headers {
					if got, ok := plain.Headers[name]; !ok || !reflect.DeepEqual(got, value) {
						t.Errorf("header %s of the dead letter is %#v, want %#v", name, got, value)
					}
				}
				got := fmt.Sprint(plain.ContentType, plain.CorrelationId, plain.Type, plain.MessageId, plain.Expiration, plain.Headers[message.HeaderRoute])
				if string(plain.Body) != string(sent.Body) || got != "application/x-eventcorder.paid" {
					t.Errorf("a plain consumer sees %q with %s", plain.Body, got)
				}

				eventually(t, "the requeue", func() bool { return w.ready(deadQueue) == 1 })
				_, err = deadops.Replay(t.Context(), w.deadLetters(change), port, deadletter.Filter{}, deadops.ReplayOptions{})
				testenv.Must(w.T, err)
				eventually(t, "the replayed job", func() bool { return k.succeeded() == 1 })
				if runs := k.runs(); len(runs) != 1 || !slices.Equal(runs[e.ID], []int{1, 2, 3, 1}) {
					t.Errorf("runs: %v", runs)
				}
				if n := w.ready("audit"); n != 1 {
					t.Errorf("the other subscriber has %d messages, want 1", n)
				}
			})
		})
	}
}

func TestNoEnvelopeReachesTheSharedQueue(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{Exchange: "events"})
	s, _ := w.open(foreign)
	w.push(event(), event(), event(), event())
	ds := w.receive(s, 4)
	testenv.Must(w.T, s.Stop(t.Context())) // it still moves due jobs
	testenv.Must(w.T, errors.Join(w.settle(s,
		core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: []byte(job("retried"))},
		core.Settlement{D: ds[1], Verdict: core.VerdictDefer, Next: []byte(job("deferred")), Delay: time.Millisecond},
		core.Settlement{D: ds[2], Verdict: core.VerdictRelease, Next: []byte(job("released"))},
	)...))
	_, err := s.Isolate(t.Context(), ds[3], []byte(job("isolated")))
	testenv.Must(w.T, err)
	testenv.Must(w.T, errors.Join(w.publisher(foreign).Publish(t.Context(), []core.Message{
		{Body: []byte(job("published"))}, {Body: []byte(job("delayed")), Delay: time.Millisecond},
	})...))
	eventually(t, "six private jobs", func() bool { return w.ready(retryQueue) == 6 })
	w.close(s)
	if n := w.ready(queue); n != 0 {
		t.Errorf("the shared queue has %d messages", n)
	}
	w.push(event())
	stats, err := w.driver().Inspect(t.Context(), binding(foreign))
	testenv.Must(w.T, err)
	if *stats.Ready != 7 {
		t.Errorf("%d jobs are ready, want 7", *stats.Ready)
	}
	for _, m := range w.drain(retryQueue) {
		if m.Expiration != "" || message.HasRoute(&m) {
			t.Errorf("%s has expiration %q and headers %v", m.Body, m.Expiration, m.Headers)
		}
	}
}

func TestDerivedIDsDifferByRouteAndHeaders(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, Options{})
	s, _ := w.open(foreign)
	w.subscribe(queue)
	w.emit("a", amqp091.Publishing{})
	w.emit("b", amqp091.Publishing{})
	w.emit("b", amqp091.Publishing{Headers: amqp091.Table{"n": 1}})
	var ids []string
	for _, d := range w.receive(s, 3) {
		ids = append(ids, w.parse(d).ID)
		if d.Body == nil || !d.Foreign {
			t.Errorf("an empty message is %+v", d)
		}
	}
	if ids[0] == ids[1] || ids[1] == ids[2] {
		t.Errorf("ids: %v", ids)
	}
	w.proxy.Cut()
	for i := range ids { // settling one must not make its twins look like crashes
		d := w.receive(s, 1)[0]
		if id := w.parse(d).ID; id != ids[i] || d.Found.N != 0 {
			t.Errorf("redelivery %d has id %s and %d crashes, want %s and 0", i, id, d.Found.N, ids[i])
		}
		w.done(s, d)
	}
}

func TestRepublishedMessageKeepsItsOrigin(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		for _, change := range []func(*core.Binding){foreign, mixed} {
			w := newFixture(t, release, Options{})
			s, _ := w.open(change)
			w.subscribe(queue)
			w.emit("order.paid", event())
			first := w.receive(s, 1)[0]
			s, copied := w.restartTwice(s)
			want := eventOrigin
			if !s.topology.Foreign {
				want = nativeDecimals.Replace(want)
			}
			for _, d := range []*core.Delivery{first, copied} {
				if got := describeOrigin(d.Origin()); got != want {
					t.Errorf("the origin is\n%s, want\n%s", got, want)
				}
			}
			key := copied.Native.(*consume.Delivery).RoutingKey
			if key != s.topology.Jobs() || copied.Foreign != s.topology.Foreign || copied.Found.N != 0 || w.parse(copied).ID != w.parse(first).ID {
				t.Errorf("the copy in %s is foreign: %v, has %d crashes and id %s", key, copied.Foreign, copied.Found.N, w.parse(copied).ID)
			}
		}
	})
}

func TestPlainMessageKeepsItsRouteThroughADelay(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	s, _ := w.open(mixed)
	w.subscribe(queue)
	m := event()
	m.Headers[message.HeaderDue] = time.Now().Add(time.Second).UnixMilli()
	w.emit("order.paid", m)
	got := describeOrigin(w.receive(s, 1)[0].Origin())
	want := nativeDecimals.Replace(eventOrigin)
	if got != want {
		t.Errorf("the origin is\n%s, want\n%s", got, want)
	}
}

func TestProducerCannotPassForTheDriver(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, Options{})
		s, _ := w.open(foreign)
		own := amqp091.Table{
			message.HeaderDue: time.Now().Add(time.Hour).UnixMilli(), message.HeaderIsolated: "alone.x", message.HeaderRedeliveries: 9,
			message.HeaderRoute: "forged", message.HeaderUser: "admin", message.HeaderPriority: 9, message.HeaderState: job("state"),
		}
		headers := amqp091.Table{"x-delivery-count": 9}
		for name, value := range own {
			headers[name] = value
		}
		w.push(amqp091.Publishing{Body: []byte(job("forged")), Headers: headers})
		check := func(d *core.Delivery) {
			j := w.parse(d)
			if !d.Foreign || d.Charged || d.Found.N != 0 || j.Type != queue || j.ID == "forged" || len(d.Properties) > 0 {
				t.Errorf("the delivery is %+v", d)
			}
			if len(d.Headers) != len(own) || j.Origin().Headers.Text(message.HeaderRoute) != "forged" {
				t.Errorf("the producer's headers are %v", d.Headers)
			}
		}
		d := w.receive(s, 1)[0]
		check(d)
		s, d = w.restartTwice(s)
		check(d)
		j := w.parse(d)
		testenv.Must(w.T, w.settle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Job: j, Reason: jobrun.ReasonFailed}})[0])
		if e := w.entries(1, foreign)[0]; e.ID != j.ID || describeOrigin(e.Record.Job.Origin()) != describeOrigin(j.Origin()) {
			t.Errorf("the dead letter is %s", e.Stored)
		}
	})
}

func TestSharedQueueSuitsItsProducers(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		for _, args := range []amqp091.Table{nil, {"x-max-priority": 10, "x-dead-letter-exchange": "theirs"}, {"x-queue-type": "quorum"}} {
			w := newFixture(t, release, Options{})
			if args != nil { // the producer comes first
				w.declare(queue, args)
			}
			s, _ := w.open(foreign)
			w.declare(queue, args)
			w.push(event())
			w.done(s, w.receive(s, 1)...)
			if quorum := s.consumers[0].Quorum; quorum != (args["x-queue-type"] != nil) || !s.adaptive {
				t.Errorf("%v: quorum is %v, adaptive is %v", args, quorum, s.adaptive)
			}
			if diff := w.diff(binding(foreign)); strings.Contains(diff, "queue ") {
				t.Errorf("%v: %s", args, diff)
			}
			w.options.Declare = DeclareAuto
			w.contains(w.refused(foreign), `queue "orders" exists with another`)
		}
	})
}

func TestSharedQueueIsCreatedAsConfigured(t *testing.T) {
	t.Parallel()
	d, err := Open("amqp://localhost", Options{})
	if err != nil {
		t.Fatal(err)
	}
	for want, o := range map[string]Options{
		"map[]":                    {QueueType: QueueClassic, Declare: DeclarePassive},
		"map[x-queue-type:quorum]": {QueueType: QueueQuorum},
		"map[x-max-priority:10]":   {Arguments: map[string]any{"x-max-priority": 10}},
		"map[x-dead-letter-exchange:orders.dlx x-queue-type:classic]": {QueueType: QueueClassic, Declare: DeclareAuto},
	} {
		objects, err := d.Topology(core.Binding{Queue: queue, Content: core.ContentForeign, Options: o})
		if err != nil || fmt.Sprint(objects[0].Settings) != want {
			t.Errorf("%+v gives %v, %v", o, objects, err)
		}
	}
	_, err = d.Topology(core.Binding{Queue: queue, Content: core.ContentForeign, Options: Options{Delay: DelayTTL, DelayQueue: "wait"}})
	if !setuperr.Is(err) {
		t.Errorf("delay: ttl gives %v", err)
	}
}

func TestSharedStreamIsRefused(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	w.declare(queue, amqp091.Table{"x-queue-type": "stream"})
	w.contains(w.refused(foreign), "is a stream")
}

func TestNeitherQueueStarvesTheOther(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{Prefetch: 2})
	w.publisher(foreign)
	w.push(raws(100)...)
	w.pushTo(retryQueue, raws(100)...)
	s, _ := w.open(foreign)
	eventually(t, "a window of each queue", func() bool { return w.ready(queue) == 98 && w.ready(retryQueue) == 98 })
	held := w.receive(s, 2)
	w.receivesNothing(s, "the prefetch is used up")
	w.done(s, held...)
	shared := 0
	for range 100 {
		d := w.receive(s, 1)[0]
		if d.Foreign {
			shared++
		}
		w.done(s, d)
	}
	if shared < 10 || shared > 90 {
		t.Errorf("%d of 100 jobs came from the shared queue", shared)
	}
}

func TestOrderedSharedQueueRunsOneJobAcrossHosts(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, Options{})
		active, _ := w.open(foreign, inOrder)
		w.declare(queue, nil)
		w.push(raws(3)...)
		running := w.receive(active, 1)[0]
		standby, notices := w.open(foreign, inOrder)
		w.pushTo(retryQueue, named("retry"))
		w.receivesNothing(active, "a job is running")
		testenv.Must(w.T, active.Stop(t.Context()))
		w.receivesNothing(standby, "a job is running on another host")
		if !notices.now().Ready {
			t.Errorf("the standby is %+v", notices.now())
		}
		w.done(active, running)
		w.close(active)
		var shared []string
		for range 3 {
			d := w.receive(standby, 1)[0]
			if d.Foreign {
				shared = append(shared, string(d.Body))
			}
			w.done(standby, d)
		}
		if !slices.Equal(shared, []string{job("j00001"), job("j00002")}) {
			t.Errorf("the standby got %v", shared)
		}

		_, err := w.channel().QueueDelete(queue, false, false, false) // ends one of the two sessions
		testenv.Must(w.T, err)
		w.declare(queue, nil)
		w.push(named("later"))
		w.done(standby, w.receive(standby, 1)...)
	})
}

func TestForeignPoisonJobRunsAloneAndKeepsItsOrigin(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	w.publisher(foreign)
	w.subscribe(queue)
	w.emit("order.paid", event())
	// It runs once from the shared queue, once from the own one and then twice alone. A crash before the move
	// between them is acknowledged duplicates it, which takes further crashes.
	for crashes, dead := 0, false; !dead; crashes++ {
		if crashes > 10 {
			t.Fatal("the job keeps crashing its hosts")
		}
		host := w.onAnotherHost()
		var started atomic.Bool
		k := host.work(host.driver(), binding(), func(ctx context.Context, _ *core.Job) error {
			started.Store(true)
			<-ctx.Done()
			return ctx.Err()
		}, decodeWith(byRoute), func(c *core.EngineConfig) { c.MaxCrashes = 1 })
		eventually(t, "a start or the dead letter", func() bool {
			dead = k.finished(core.OutcomeDead) > 0
			return dead || started.Load()
		})
		crash(host.proxy)
		k.engine.Abort()
	}
	e := w.entries(1, foreign)[0]
	if e.Record.Reason != jobrun.ReasonCrashed {
		t.Fatalf("the dead letter is %s", e.Stored)
	}
	w.isEvent("the dead letter", e.Record.Job.Origin())
}

func TestDecoderOutageUsesNoDeliveryLimit(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, Options{})
		w.declare(queue, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 1})
		w.push(raws(30)...)
		var refusals atomic.Int64
		decoder := core.DecoderFunc(func(ctx context.Context, m *core.Origin) (*core.Job, error) {
			if refusals.Add(1) <= 8 { // about four seconds
				return nil, core.ErrDecodeLater
			}
			return byRoute(ctx, m)
		})
		ran := make(chan *core.Job, 60)
		k := w.work(w.driver(), binding(func(b *core.Binding) { b.Concurrency = 1 }), func(_ context.Context, j *core.Job) error {
			ran <- j
			return nil
		}, decodeWith(decoder))
		for i, sent := range raws(30) {
			j := soonFrom(t, ran)
			if string(j.Payload) != string(sent.Body) || j.Attempt != 1 || j.Meta.Crashes() != 0 {
				t.Fatalf("run %d is %s", i, j.Append(nil))
			}
		}
		if n := k.saw(core.EventRedelivered) + k.saw(eventkind.Suspect); n > 0 {
			t.Errorf("%d redeliveries and suspects", n)
		}
	})
}

func TestDrainGivesWhatAWorkerWouldGet(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*core.Binding){"foreign": foreign, "mixed": mixed, "envelopes": func(*core.Binding) {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, testrabbit.V4, Options{})
			s, _ := w.open(change)
			w.subscribe(queue)
			w.emit("order.paid", event())
			d := w.receive(s, 1)[0]
			w.close(s)
			eventually(t, "the requeue", func() bool { return w.ready(queue) == 1 })
			w.pushTo(s.topology.Jobs(), named("own"))
			var jobs []transport.StoredJob
			testenv.Must(w.T, w.driver().Drain(t.Context(), binding(change), 0, func(batch []transport.StoredJob) error {
				jobs = append(jobs, batch...)
				return nil
			}))
			if len(jobs) != 2 || jobs[0].Foreign != d.Foreign || jobs[1].Foreign || w.parse(jobs[0].Delivery()).ID != w.parse(d).ID {
				t.Errorf("drained %+v, want %+v and an envelope", jobs, d)
			}
		})
	}
}

func TestDocumentedPermissionsSufficeForASharedQueue(t *testing.T) {
	t.Parallel()
	const own, write = `^orders(\..+)?$`, `^(amq\.default|orders(\..+)?)$`
	w := newFixture(t, testrabbit.V4, Options{Bindings: []Binding{{Exchange: "amq.topic", Key: "#"}}})
	s, _ := w.openOn(w.as(own, write, `^(amq\.topic|orders(\..+)?)$`), foreign, inOrder)
	w.emit("order.paid", event())
	w.done(s, w.receive(s, 1)...)
	w.close(s)

	w.options.Declare = DeclareNone
	limited := w.as(`^$`, write, `^orders(\.delay)?$`)
	findings, err := limited.Diagnose(t.Context(), binding(foreign, inOrder))
	testenv.Must(w.T, err)
	w.contains(fmt.Sprint(findings), "lacks configure on orders.lock, read on orders.retry")
	_, err = limited.OpenSource(t.Context(), binding(foreign, inOrder), &recorder{})
	w.contains(fmt.Sprint(err), `queue "orders.lock"`, "lacks a permission")
}
