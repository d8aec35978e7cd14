package amqp

import (
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// leadsBack are the arguments of a team's own queue for retries.
func leadsBack(ttlMs int32) amqp091.Table {
	return amqp091.Table{"x-message-ttl": ttlMs, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue}
}

func TestAnotherTeamsQueueWithOneOfOurNamesIsNeverTouched(t *testing.T) {
	t.Parallel()
	for name, arguments := range map[string]amqp091.Table{
		queue + ".retry": leadsBack(3_600_000), queue + ".dead": nil, queue + ".delay": leadsBack(3_600_000),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, testrabbit.V3, Options{Declare: DeclareMissing})
			w.declare(queue, nil)
			w.declare(name, arguments)
			w.pushTo(name, event(), event(), event())
			const remedy = "exists and may belong to somebody else: set own_prefix"
			w.contains(w.refused(foreign), name, remedy)
			w.contains(w.peekError(foreign), name, remedy)

			w.options.OwnPrefix = "billing"
			s, _ := w.open(foreign)
			w.push(event())
			retry := core.Settlement{D: w.receive(s, 1)[0], Verdict: core.VerdictRetry, Next: []byte(job("retried"))}
			w.must(w.settle(s, retry)[0])
			w.done(s, w.receive(s, 1)...)
			if w.ready(name) != 3 || w.ready("billing.dead") != 0 {
				t.Errorf("%s has %d of its 3 messages", name, w.ready(name))
			}
		})
	}
}

func TestDoctorWarnsOfOwnNamesUnderAProducersQueue(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, Options{})
	for prefix, warns := range map[string]bool{"": true, queue + ".billing": true, "billing": false} {
		w.options.OwnPrefix = prefix
		findings, err := w.driver().Diagnose(t.Context(), binding(foreign))
		w.must(err)
		found := false
		for _, f := range findings {
			found = found || strings.Contains(f.Message, "lie under the producer's queue orders")
		}
		if found != warns {
			t.Errorf("with the prefix %q, doctor says %v", prefix, findings)
		}
	}
}

func TestTheBrokersHistoryOfAMessageIsInItsOrigin(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, Options{OwnPrefix: "billing"})
	s, _ := w.open(foreign)
	w.declare(queue+".retry", leadsBack(1))
	w.pushTo(queue+".retry", amqp091.Publishing{Body: []byte("{}")})
	headers := w.parse(w.receive(s, 1)[0]).Origin().Headers
	w.contains(string(headers.AppendJSON(nil)), `"x-death":[`, `"reason":"expired"`, `"x-first-death-queue":"orders.retry"`)
}
