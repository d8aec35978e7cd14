package amqp

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
)

// refused returns the setup error of opening a source.
func (w *fixture) refused(change ...func(*core.Binding)) string {
	w.Helper()
	s, err := w.driver().OpenSource(w.Context(), binding(change...), &recorder{})
	if err == nil {
		w.close(s.(*source))
		w.Fatal("the source was opened")
	}
	if !setuperr.Is(err) {
		w.Errorf("error is %v, want a setup error", err)
	}
	return err.Error()
}

func TestInequivalentQueueNamesTheArgument(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		other := map[QueueType]QueueType{QueueQuorum: QueueClassic, QueueClassic: QueueQuorum}[kind]
		w := newFixture(t, release, Options{QueueType: kind})
		for _, args := range []amqp091.Table{
			{"x-queue-type": string(other), "x-dead-letter-exchange": "orders.dlx"},
			{"x-queue-type": string(other)}, // the broker names the exchange
		} {
			if _, err := w.channel().QueueDelete(queue, false, false, false); err != nil {
				t.Fatal(err)
			}
			if _, err := w.channel().QueueDeclare(queue, true, false, false, false, args); err != nil {
				t.Fatal(err)
			}
			text := w.refused()
			for _, want := range []string{`"orders"`, "x-queue-type", "amqp.declare: passive", "a new queue", "consumer move"} {
				if !strings.Contains(text, want) {
					t.Errorf("the error does not name %s: %s", want, text)
				}
			}
			if strings.Index(text, "delete it") < strings.Index(text, "consumer move") {
				t.Errorf("the first advice loses the jobs: %s", text)
			}
		}
		if n := w.proxy.Connections(); n > 4 {
			t.Errorf("%d connections were made, want each source's two", n)
		}
	})
}

func TestExistingQueuesAreTakenAsTheyAre(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Declare: DeclarePassive})
		if text := w.refused(); !strings.Contains(text, `"orders" does not exist`) {
			t.Errorf("error is %s, want that the queue does not exist", text)
		}
		ch := w.channel()
		for name, args := range map[string]amqp091.Table{
			queue:         {"x-queue-type": string(kind), "x-max-length": int64(1000)},
			"orders.dead": {"x-queue-type": string(kind), "x-delivery-limit": int64(1000000)},
		} {
			if kind == QueueClassic {
				delete(args, "x-delivery-limit")
			}
			if _, err := ch.QueueDeclare(name, true, false, false, false, args); err != nil {
				t.Fatal(err)
			}
		}
		s, _ := w.open()
		w.push(raws(1)...)
		w.done(s, w.receive(s, 1)...)
	})
}

func TestPublisherRedeclaresDeletedQueues(t *testing.T) {
	t.Parallel()
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, release, Options{DelayTiers: []time.Duration{time.Second}, DeadExchange: "graves"})
			k := w.work(w.driver(), binding(), func(_ context.Context, j *core.Job) error {
				if j.ID == "j00000" {
					return core.Fail(errBusy)
				}
				return core.RetryAfter(time.Hour, errBusy)
			})
			eventually(t, "the engine is ready", func() bool { return k.engine.Status().Ready })
			ch := w.channel()
			for _, name := range []string{"orders.dead", "orders.delay.1s"} {
				if _, err := ch.QueueDelete(name, false, false, false); err != nil {
					t.Fatal(err)
				}
			}
			if err := ch.ExchangeDelete("graves", false, false); err != nil {
				t.Fatal(err)
			}
			w.push(raws(2)...)
			eventually(t, "the engine says that it cannot settle", func() bool { return !k.engine.Status().Ready })
			eventuallyWithin(t, confirm.RedeclareAfter+waitTimeout, "both jobs are settled", func() bool {
				return k.finished(core.OutcomeDead) == 1 && k.finished(core.OutcomeRequeued) == 1 && k.engine.Status().Ready
			})
			if n := w.ready("orders.dead"); n != 1 {
				t.Errorf("%d dead letters, want 1", n)
			}
		})
	}
}

func TestAWrongPasswordOrVhostIsASetupErrorAndACutHandshakeIsNot(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, _ QueueType) {
		w := newFixture(t, release, Options{})
		parsed, err := url.Parse(w.vhost.URL)
		if err != nil {
			t.Fatal(err)
		}
		for name, change := range map[string]func(u *url.URL){
			"user":  func(u *url.URL) { u.User = url.UserPassword("guest", "wrong-secret") },
			"vhost": func(u *url.URL) { u.Path = "/no-such-vhost" },
		} {
			u := *parsed
			change(&u)
			d, err := Open(u.String(), Options{})
			if err != nil {
				t.Fatal(err)
			}
			_, err = d.OpenSource(t.Context(), binding(), &recorder{})
			if !setuperr.Is(err) || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "wrong-secret") {
				t.Errorf("error is %v, want a setup error that names the %s and no password", err, name)
			}
		}
		w.proxy.Refuse(true)
		if _, err := w.driver().OpenSource(t.Context(), binding(), &recorder{}); err == nil || setuperr.Is(err) {
			t.Errorf("a cut handshake: error is %v, want one that is tried again", err)
		}
	})
}

func TestAnotherExchangeAndRoutingKeyAreUsedForNewJobs(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Exchange: "events", RoutingKey: "order.#"})
		if err := w.channel().ExchangeDeclare("events", "topic", true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
		s, _ := w.open()
		if err := w.channel().Publish("events", "order.paid", true, false, raws(1)[0]); err != nil {
			t.Fatal(err)
		}
		d := w.receive(s, 1)[0]
		if m := d.Native.(*consume.Delivery); m.Exchange != "events" {
			t.Errorf("the job came through exchange %q, want events", m.Exchange)
		}
		w.done(s, d)
	})
}

func TestPrioritiesOfAQuorumQueueNeedConsentAndRabbitMQ4(t *testing.T) {
	t.Parallel()
	for release, want := range map[testrabbit.Release]core.Support{testrabbit.V3: core.SupportNone, testrabbit.V4: core.SupportWeaker} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, release, Options{})
			levels := func(b *core.Binding) { b.Priority = core.PriorityLevels }
			s, _ := w.open(levels)
			if got := s.Capabilities().Priority; got != want {
				t.Errorf("priority is %v, want %v", got, want)
			}
			if err := core.CheckCapabilities(binding(levels), s.Capabilities(), "rabbit"); !setuperr.Is(err) {
				t.Errorf("without consent: %v, want a setup error", err)
			}
		})
	}
}

func TestASingleActiveConsumerHandsItsQueueOverInOrder(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		ordered := func(b *core.Binding) { b.Ordering = core.OrderingQueue }
		first, _ := w.open(ordered)
		w.push(raws(4)...)
		held := w.receive(first, 1)[0]
		second, _ := w.open(ordered)
		if err := first.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		if ds, _ := second.Receive(ctx, 1); len(ds) > 0 {
			t.Errorf("the second consumer got %s while the first holds %s", ds[0].Body, held.Body)
		}
		w.close(first)
		for _, m := range raws(4) {
			d := w.receive(second, 1)[0]
			if string(d.Body) != string(m.Body) {
				t.Errorf("got %s, want %s", d.Body, m.Body)
			}
			w.done(second, d)
		}
	})
}
