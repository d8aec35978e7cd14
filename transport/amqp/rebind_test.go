package amqp

import (
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func (w *fixture) redeclareEvents() {
	testenv.Must(w.T, w.channel().ExchangeDelete("events", false, false))
	testenv.Must(w.T, w.channel().ExchangeDeclare("events", "topic", true, false, false, false, nil))
}

func TestARedeclaredExchangeIsBoundAgain(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{Bindings: []Binding{{Exchange: "events", Key: "#"}}})
	w.redeclareEvents()
	d := w.driver()
	d.riskInterval = 600 * time.Millisecond
	s, _ := w.openOn(d)
	w.redeclareEvents()
	channel := w.channel()
	eventually(t, "an event arrives", func() bool {
		testenv.Must(t, channel.PublishWithContext(t.Context(), "events", "k", false, false, named("a")))
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.buffer) > 0
	})
}

func TestABindingThatWeMayNotDeclareIsReportedWhileItIsMissing(t *testing.T) {
	t.Parallel()
	w := managedFixture(t, testrabbit.V4, Options{Declare: DeclareNone, Bindings: []Binding{{Exchange: "events", Key: "#", Type: "topic"}}})
	d := w.driver()
	testenv.Must(t, d.ApplyTopology(t.Context(), binding()))
	d.riskInterval = 600 * time.Millisecond
	_, n := w.openOn(d)
	w.redeclareEvents()
	eventually(t, "the gap is reported", func() bool { return n.bindingRisks() != "[]" })
	w.contains(n.bindingRisks(), "binding events -> orders", "topology apply")
	w.contains(w.diagnose(d), "binding events -> orders does not exist")
	testenv.Must(t, d.ApplyTopology(t.Context(), binding()))
	eventually(t, "the report ends", func() bool { return n.bindingRisks() == "[]" })
}

func (e *recorder) bindingRisks() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var latest []snapshot.Risk
	for _, event := range e.events {
		if event.Cause == bindingCheck {
			latest = event.Risks
		}
	}
	return fmt.Sprint(latest)
}

func TestQueuesShareASourceIfOneKeyCanReachBoth(t *testing.T) {
	t.Parallel()
	billing := core.Binding{Queue: "billing", Options: Options{Exchange: "events", RoutingKey: "order.paid"}}
	for key, want := range map[string]bool{
		"order.paid": true, "order.*": true, "#": true, "order.paid.#": true, "": true,
		"order.sent": false, "user.#": false, "order.paid.*": false, "*": false,
	} {
		for _, exchange := range []string{"events", "other"} {
			mail := core.Binding{Queue: "mail", Options: Options{Bindings: []Binding{{Exchange: exchange, Key: key}}}}
			if got := new(Driver).ShareSource(billing, mail); got != (want && exchange == "events") {
				t.Errorf("key %q of %s: got %t", key, exchange, got)
			}
		}
	}
}
