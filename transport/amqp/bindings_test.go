package amqp

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func everyBinding() []Binding {
	return []Binding{
		{Exchange: "events", Key: "order.*"},
		{Exchange: "events", Key: "refund.#", Type: "topic"},
		{Exchange: "audit", Type: "headers", Arguments: map[string]any{"x-match": "all", "region": "eu", "level": 2}},
		{Exchange: "amq.fanout"},
		{Exchange: "amq.direct", Key: "direct"},
	}
}

func TestBindingsDeliverFromEveryExchangeType(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		for _, change := range []func(*core.Binding){foreign, func(*core.Binding) {}} {
			w := managedFixture(t, release, Options{Bindings: everyBinding()})
			s, _ := w.open(change)
			body := func(text string, headers amqp091.Table) amqp091.Publishing {
				return amqp091.Publishing{Body: []byte(text), Headers: headers}
			}
			w.emitTo("events", "user.created", body("other key", nil))
			w.emitTo("audit", "", body("other header", amqp091.Table{"region": "us", "level": 2}))
			w.emitTo("events", "order.paid", body("a", nil))
			w.emitTo("events", "refund.x.y", body("b", nil))
			w.emitTo("audit", "", body("c", amqp091.Table{"region": "eu", "level": int32(2)}))
			w.emitTo("amq.fanout", "any", body("d", nil))
			w.emitTo("amq.direct", "direct", body("e", nil))
			var got []string
			for _, d := range w.receive(s, 5) {
				got = append(got, string(d.Body))
			}
			if !slices.Equal(got, []string{"a", "b", "c", "d", "e"}) {
				t.Errorf("received %q", got)
			}
			if diff := w.diff(binding(change)); diff != "" || !s.consumers[0].Quorum {
				t.Errorf("quorum is %v, and the topology differs in:\n%s", s.consumers[0].Quorum, diff)
			}
		}
	})
}

func TestSourceWaitsForAMissingExchange(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{Bindings: []Binding{{Exchange: "events", Key: "#"}}})
	const missing = `exchange "events" of amqp.bindings does not exist yet`
	_, err := w.driver().OpenSource(t.Context(), binding(), &recorder{})
	if setuperr.Is(err) || !strings.Contains(fmt.Sprint(err), missing) {
		t.Fatalf("got %v, want an error that is retried", err)
	}
	w.contains(w.diagnose(w.driver()), "error topology: exchange events does not exist")
	w.port() // publishers do not need it
	create := func() {
		testenv.Must(w.T, w.channel().ExchangeDeclare("events", "topic", false, false, false, false, nil))
	}
	create()
	s, notices := w.open()

	testenv.Must(w.T, w.channel().ExchangeDelete("events", false, false))
	w.proxy.Cut()
	eventually(t, "the reason", func() bool { return strings.Contains(notices.now().Reason, missing) })
	create()
	eventually(t, "the new binding", func() bool { return notices.now().Ready })
	w.emitTo("events", "k", named("a"))
	w.done(s, w.receive(s, 1)...)
}

func TestBindingsFollowDeclare(t *testing.T) {
	t.Parallel()
	for _, mode := range []Declare{DeclarePassive, DeclareNone} {
		w := managedFixture(t, testrabbit.V4, Options{})
		w.port()
		w.options.Declare = mode
		w.options.Bindings = []Binding{{Exchange: "amq.topic", Key: "#"}}
		s, _ := w.open()
		w.contains(w.diagnose(w.driver()), "error topology: binding amq.topic -> orders does not exist")
		testenv.Must(w.T, w.driver().ApplyTopology(context.Background(), binding()))
		w.emit("k", named("a"))
		w.done(s, w.receive(s, 1)...)
	}
}

func TestDoctorReportsBindingsThatTheConfigLacks(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := managedFixture(t, release, Options{Bindings: everyBinding()})
		testenv.Must(w.T, w.driver().ApplyTopology(t.Context(), binding()))
		if got := w.diagnose(w.driver()); got != "" {
			t.Errorf("findings: %s", got)
		}
		w.options.Bindings[0].Key = "order.paid"
		w.options.Bindings[2].Arguments["level"] = "2"
		got := w.diagnose(w.driver())
		w.contains(got, `warning bindings: binding events -> orders with key "order.*" is not in the config`,
			`binding audit -> orders with key "" and arguments {"level":2,"region":"eu","x-match":"all"} is not`)
		if strings.Count(got, "\n") != 2 {
			t.Errorf("findings: %s", got)
		}
		w.options.Bindings = nil
		w.contains(w.diagnose(w.driver()), "info bindings: binding amq.fanout -> orders")
	})
}

func TestInvalidBindingsAreRefused(t *testing.T) {
	t.Parallel()
	for want, bindings := range map[string][]Binding{
		"[0] has no exchange":                  {{Key: "k"}},
		"[0] has an exchange or key of more":   {{Exchange: "e", Key: strings.Repeat("k", 256)}},
		"[0] has a type that must be":          {{Exchange: "e", Type: "topics"}},
		"[0] has an x-match":                   {{Exchange: "e", Arguments: map[string]any{"x-match": "every"}}},
		"[0] has the argument a":               {{Exchange: "e", Arguments: map[string]any{"a": []int{1}}}},
		`[2] gives exchange "e" a second type`: {{Exchange: "e", Type: "topic"}, {Exchange: "f", Type: "x-random"}, {Exchange: "e", Type: "direct"}},
	} {
		_, err := Open("amqp://localhost", Options{Bindings: bindings})
		if !setuperr.Is(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestTopologyListsEachBindingAndItsExchangeOnce(t *testing.T) {
	t.Parallel()
	d, err := Open("amqp://localhost", Options{Bindings: everyBinding()[:3]})
	if err != nil {
		t.Fatal(err)
	}
	objects, err := d.Topology(binding())
	var got []string
	for _, o := range objects[len(objects)-5:] {
		got = append(got, fmt.Sprint(o.Name, " ", o.Settings))
	}
	want := []string{
		"events map[]", "events -> orders map[routing_key:order.*]", "events -> orders map[routing_key:refund.#]",
		"audit map[]", "audit -> orders map[level:2 region:eu x-match:all]",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
