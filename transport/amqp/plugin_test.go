package amqp

import (
	"errors"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

func TestReturnFromTheDelayedExchangeIsIgnored(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Delay: DelayPlugin})
		const delay = time.Second
		if _, err := w.channel().QueueDeclare("pending", true, false, false, false, amqp091.Table{
			"x-message-ttl": delay.Milliseconds(), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue,
		}); err != nil {
			t.Fatal(err)
		}
		fake := startFakePlugin(t, w.vhost.Server.Addr, "pending")
		d, err := Open(strings.Replace(w.vhost.URL, w.vhost.Server.Addr, fake.listener.Addr().String(), 1), w.options)
		if err != nil {
			t.Fatal(err)
		}
		s, n := w.openOn(d)
		w.push(amqp091.Publishing{MessageId: "j", Body: []byte(job("j"))})
		first := w.receive(s, 1)[0]
		start := time.Now()
		if err := w.settle(s, core.Settlement{D: first, Verdict: core.VerdictRetry, Next: []byte(job("j")), Delay: delay})[0]; err != nil {
			t.Fatalf("the retry was not settled: %v", err)
		}
		second := w.receive(s, 1)[0]
		if took := time.Since(start); took < delay {
			t.Errorf("it came after %s, want not before %s", took, delay)
		}
		if fake.returned.Load() != 1 {
			t.Errorf("%d messages were returned, want the one that was published", fake.returned.Load())
		}
		w.done(s, second)
		if n.count(core.EventDelayLate) != 1 {
			t.Error("the job's lateness was not reported")
		}
		for _, name := range []string{queue, "pending", "orders.delay", "orders.dead"} {
			if left := w.ready(name); left != 0 {
				t.Errorf("%d jobs are left in %s", left, name)
			}
		}
	})
}

func TestMissingPluginErrorRecommendsTiers(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Delay: DelayPlugin})
		_, sourceErr := w.driver().OpenSource(t.Context(), binding(), &recorder{})
		_, portErr := w.driver().OpenPublisher(t.Context(), binding())
		for _, err := range []error{sourceErr, portErr} {
			setup, ok := errors.AsType[*core.SetupError](err)
			if !ok || !strings.Contains(setup.Sentence, "plugin is archived") || !strings.Contains(setup.Sentence, "tiers") {
				t.Errorf("error is %v, want a SetupError that says what to do", err)
			}
		}
	})
}
