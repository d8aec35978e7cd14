package amqp

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

// A job waits its whole delay in a queue whose TTL is shorter, and no longer than its
// delay in one whose TTL is longer.
func TestDelaysInAnExistingTTLQueueAreNeverEarly(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		for name, ttl := range map[string]time.Duration{"shorter": 400 * time.Millisecond, "longer": time.Minute} {
			t.Run("the TTL is "+name, func(t *testing.T) {
				w := newFixture(t, release, Options{QueueType: kind, Delay: DelayTTL, DelayQueue: "php_wait"})
				if _, err := w.channel().QueueDeclare("php_wait", true, false, false, false, amqp091.Table{
					"x-message-ttl": ttl.Milliseconds(), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue,
				}); err != nil {
					t.Fatal(err)
				}
				s, n := w.open()
				w.push(amqp091.Publishing{MessageId: "j", Body: []byte(job("j")), Headers: amqp091.Table{"tenant": "t1"}})
				first := w.receive(s, 1)[0]
				const delay = time.Second
				start := time.Now()
				if err := w.settle(s, core.Settlement{D: first, Verdict: core.VerdictRetry, Next: []byte(job("j")), Delay: delay})[0]; err != nil {
					t.Fatal(err)
				}
				second := w.receive(s, 1)[0]
				took := time.Since(start)
				if took < delay || took > delay+waitTimeout/2 {
					t.Errorf("it came after %s, want %s", took, delay)
				}
				t.Logf("late: %s", took-delay)
				if len(second.Headers) != 1 || second.Headers[0].Name != "tenant" {
					t.Errorf("foreign headers are %v, want tenant alone", second.Headers)
				}
				w.done(s, second)
				if n.count(core.EventDelayLate) != 1 {
					t.Error("the job's lateness was not reported")
				}
			})
		}
	})
}

func TestADelayThatIsTooLongForTheBrokerIsStoredInTheTTLQueue(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Delay: DelayTTL, DelayQueue: "php_wait"})
		if _, err := w.channel().QueueDeclare("php_wait", true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
		w.open()
		for i, due := range []int64{math.MaxInt64, time.Now().AddDate(200, 0, 0).UnixMilli()} {
			m := raws(2)[i]
			m.Headers = amqp091.Table{message.HeaderDue: due}
			w.push(m)
		}
		eventually(t, "both are stored", func() bool { return w.ready("php_wait") == 2 })
	})
}

func TestATTLQueueNeedsAQueueThatExistsAndAccept(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, Options{Delay: DelayTTL, DelayQueue: "php_wait"})
	_, err := w.driver().OpenSource(t.Context(), binding(), &recorder{})
	if setup, ok := errors.AsType[*core.SetupError](err); !ok || !strings.Contains(setup.Sentence, `"php_wait" does not exist`) {
		t.Fatalf("error is %v, want a SetupError that names the queue", err)
	}
	if _, err := w.channel().QueueDeclare("php_wait", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	s, _ := w.open()
	if core.CheckCapabilities(binding(), s.Capabilities(), "rabbit") == nil {
		t.Error("it is taken without accept: [delay]")
	}
	if err := core.CheckCapabilities(binding(func(b *core.Binding) { b.Accept = []string{"delay"} }), s.Capabilities(), "rabbit"); err != nil {
		t.Errorf("it is refused with accept: [delay]: %v", err)
	}
	if notes := strings.Join(s.Capabilities().Notes, "\n"); strings.Count(notes, "delay: ttl: ") != 3 {
		t.Errorf("the weaknesses are not stated: %s", notes)
	}
	if _, err := Open("amqp://localhost/", Options{Delay: DelayTTL}); err == nil || !strings.Contains(err.Error(), "delay_queue") {
		t.Errorf("ttl without a queue: error is %v", err)
	}
}
