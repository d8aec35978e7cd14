package amqp

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
	"github.com/goconsumer/consumer/internal/eventformat"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport"
)

const eventsExchange = "order-events"

func asTopic(b *core.Binding) {
	b.IsTopic = true
	b.Process = "events"
	b.Queue = eventsExchange
}

func subscribed(b *core.Binding) { b.Topics = []core.Binding{binding(asTopic)} }

func using(o Options) func(*core.Binding) { return func(b *core.Binding) { b.Options = o } }

func orderPaid(id string) core.Message {
	return core.Message{Body: []byte(job(id)), ID: id, Type: "order.paid"}
}

func (w *fixture) mustPublish(p core.PublishPort, msgs ...core.Message) {
	w.Helper()
	testenv.Must(w.T, errors.Join(p.Publish(w.Context(), msgs)...))
}

// listen gives another team a queue on the topic.
func (w *fixture) listen(name, key string, args amqp091.Table) {
	w.Helper()
	w.declare(name, args)
	ch := w.channel()
	defer ch.Close()
	testenv.Must(w.T, ch.QueueBind(name, key, eventsExchange, false, nil))
}

func (w *fixture) createExchange(name, kind string) {
	w.Helper()
	ch := w.channel()
	defer ch.Close()
	testenv.Must(w.T, ch.ExchangeDeclare(name, kind, true, false, false, false, nil))
}

func TestTopicRoutesByTypeAndNeedsNoSubscriber(t *testing.T) {
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, Options{})
		p := w.publisher(asTopic)
		w.mustPublish(p, orderPaid("unheard"))
		w.listen("refunds", "order.refunded", nil)
		refund := orderPaid("refund")
		refund.Type = "order.refunded"
		w.mustPublish(p, orderPaid("payment"), refund)
		if got := w.drain("refunds"); len(got) != 1 || got[0].MessageId != "refund" || got[0].DeliveryMode != amqp091.Persistent {
			t.Errorf("the subscriber of refunds has %+v", got)
		}
		for want, change := range map[string]func(*core.Message){
			"cannot delay":  func(m *core.Message) { m.Delay = time.Second },
			"no priorities": func(m *core.Message) { m.Priority = core.PriorityHigh },
			"routing key":   func(m *core.Message) { m.Type = strings.Repeat("t", 256) },
			"key and headers": func(m *core.Message) {
				m.Native = &brokerops.Event{Headers: []brokerops.Header{{Name: "large", Value: strings.Repeat("x", 200<<10)}}}
			},
		} {
			refused := refund
			change(&refused)
			w.contains(fmt.Sprint(p.Publish(t.Context(), []core.Message{refund, refused})), want, core.ErrNotSent.Error())
		}
		if n := w.ready("refunds"); n > 0 {
			t.Errorf("%d events of refused batches have arrived", n)
		}
	})
}

func TestTopologyOfATopicIsItsExchange(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, Options{})
	d, passive := w.driver(), binding(asTopic, using(Options{Declare: DeclarePassive}))
	report := func() string {
		objects, diffErr := d.DiffTopology(t.Context(), passive)
		findings, err := d.Diagnose(t.Context(), passive)
		testenv.Must(t, errors.Join(diffErr, err))
		fails := slices.ContainsFunc(findings, func(f transport.Finding) bool { return f.Severity != transport.SeverityOK })
		return fmt.Sprintln(len(objects), objects[0].Kind, objects[0].Name, objects[0].State, fails)
	}
	if _, err := d.OpenPublisher(t.Context(), passive); !setuperr.Is(err) || !strings.Contains(err.Error(), `topic events: exchange "order-events" does not exist`) {
		t.Errorf("a passive publisher gets %v", err)
	}
	w.contains(report(), fmt.Sprintln(1, "exchange", eventsExchange, transport.ObjectMissing, true))
	testenv.Must(t, d.ApplyTopology(t.Context(), passive))
	w.contains(report(), fmt.Sprintln(1, "exchange", eventsExchange, transport.ObjectOK, false))
	_, err := d.OpenPublisher(t.Context(), binding(asTopic, using(Options{Prefetch: 1})))
	w.contains(fmt.Sprint(err), "options of a process")
}

func TestSubscriberGetsEventsAndItsOwnJobsInEachFormat(t *testing.T) {
	for _, f := range []eventformat.Format{{}, {Name: eventformat.Raw}, {Name: eventformat.CloudEvents, Source: "/shop"}} {
		t.Run(f.Name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, testrabbit.V3, Options{})
			parser := core.Parser{Queue: queue, Decoder: f.Decoder()}
			subscriber := func(b *core.Binding) {
				subscribed(b)
				*b = parser.Bind(*b)
			}
			step := core.Message{Body: []byte(`{"jobId":"backlog","jobType":"t","meta":{"workflowId":"w"}}`)}
			w.mustPublish(w.publisher(), step)
			own := w.publisher(subscriber) // It creates the exchange and the binding.
			w.listen("others", "#", nil)
			w.mustPublish(own, orderPaid("alone"))
			event := core.Message{Body: []byte(`{"jobId":"event","jobType":"order.paid","meta":{"partitionKey":"7","tenant":"a"}}`), Type: "order.paid", Key: "7"}
			w.mustPublish(f.Port(w.publisher(asTopic)), event)

			s, _ := w.open(subscriber)
			var got []string
			for _, d := range w.receive(s, 3) {
				job, err := parser.Parse(t.Context(), d)
				testenv.Must(t, err)
				got = append(got, job.ID+":"+job.Meta.Text("workflowId")+job.OrderingKey()+job.Meta.Text("tenant"))
			}
			slices.Sort(got)
			if others := w.ready("others"); fmt.Sprint(got) != "[alone: backlog:w event:7a]" || others != 1 {
				t.Errorf("the subscriber has %v, and the other team %d messages", got, others)
			}
		})
	}
}

func TestSubscribersShareASourceAlsoAtAStoredAddress(t *testing.T) {
	d, err := Open("amqp://localhost", Options{})
	testenv.Must(t, err)
	billing, mail := binding(subscribed), binding(subscribed, func(b *core.Binding) { b.Queue = "mail" })
	at := func(earlier, now core.Binding) core.Binding {
		layout, err := json.Marshal(d.Locate(earlier).Layout)
		testenv.Must(t, err)
		now.Options, err = d.OptionsAt(now, layout, false)
		testenv.Must(t, err)
		return now
	}
	if !d.ShareSource(billing, mail) || d.ShareSource(binding(), mail) {
		t.Error("only subscribers share a source")
	}
	if !d.ShareSource(at(billing, binding()), mail) || d.ShareSource(at(binding(), billing), mail) {
		t.Error("a stored address must keep the topics that it had")
	}
}

func TestNackOfAnExchangeIsNotSentAgain(t *testing.T) {
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, Options{})
		topic := w.publisher(asTopic)
		process := w.publisher(using(Options{Exchange: eventsExchange, DelayTiers: w.options.DelayTiers}))
		w.listen("billing", "#", nil)
		w.listen("mail", "#", amqp091.Table{"x-max-length": int64(0), "x-overflow": "reject-publish"})
		for _, port := range []core.PublishPort{topic, process} {
			err := core.NewPublisher(port, core.PublisherConfig{}).Publish(t.Context(), &core.Job{Type: "order.paid"})
			if !errors.Is(err, brokerops.ErrPartlyDelivered) || !errors.Is(err, publisherr.ErrUnconfirmed) || writeerr.CauseOf(err) != writeerr.PartlyDelivered {
				t.Fatalf("the error is %v", err)
			}
			w.contains(err.Error(), "is full", eventsExchange)
			eventually(t, "billing has the event", func() bool { return w.ready("billing") > 0 })
			if n := len(w.drain("billing")); n != 1 {
				t.Errorf("billing has the event %d times", n)
			}
		}
	})
}

func TestBindingThatCanNeverMatchStopsTheStart(t *testing.T) {
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, Options{})
		for _, kind := range []string{"direct", "topic", "fanout", "headers"} {
			w.createExchange(kind, kind)
		}
		bound := func(b Binding) func(*core.Binding) {
			return using(Options{Bindings: []Binding{b}, DelayTiers: w.options.DelayTiers})
		}
		routed := func(exchange, key string) func(*core.Binding) {
			return using(Options{Exchange: exchange, RoutingKey: key, DelayTiers: w.options.DelayTiers})
		}
		onTopic := func(exchange string) func(*core.Binding) {
			return func(b *core.Binding) { b.Topics = []core.Binding{{IsTopic: true, Queue: exchange}} }
		}
		region := map[string]any{"region": "eu"}
		for i, c := range []struct {
			change func(*core.Binding)
			want   string
		}{
			{bound(Binding{Exchange: "direct", Key: "order.*"}), "has no wildcards"},
			{bound(Binding{Exchange: "direct", Key: "#", Type: "topic"}), "which is a direct exchange"},
			{bound(Binding{Exchange: "missing", Key: "#", Type: "direct"}), "has no wildcards"},
			{bound(Binding{Exchange: "topic", Key: "order*"}), "whole word"},
			{bound(Binding{Exchange: "amq.topic", Key: "order.**"}), "whole word"},
			{bound(Binding{Exchange: "topic"}), "empty key"},
			{bound(Binding{Exchange: "direct", Arguments: region}), "ignores the headers"},
			{bound(Binding{Exchange: "headers", Arguments: map[string]any{"x-match": "any", "x-region": "eu"}}), "names none"},
			{routed("missing", "order.#"), "would be created as a direct exchange"},
			{routed("topic", "order#"), "whole word"},
			{onTopic("direct"), "all its events"},
			{bound(Binding{Exchange: "direct", Key: "a*b"}), ""},
			{bound(Binding{Exchange: "direct"}), ""},
			{bound(Binding{Exchange: "fanout", Key: "order*"}), ""},
			{bound(Binding{Exchange: "headers"}), ""},
			{bound(Binding{Exchange: "headers", Arguments: map[string]any{"x-match": "any-with-x", "x-region": "eu"}}), ""},
			{routed("topic", "order.*"), ""},
			{onTopic("fanout"), ""},
		} {
			s, err := w.driver().OpenSource(t.Context(), binding(c.change), &recorder{})
			if err == nil {
				w.close(s.(*source))
			}
			isRefused := setuperr.Is(err) && strings.Contains(err.Error(), c.want)
			if (c.want == "" && err != nil) || (c.want != "" && !isRefused) {
				t.Errorf("case %d: got %v, want %q", i, err, c.want)
			}
		}
	})
}
