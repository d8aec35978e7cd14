package topics

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/transport/internal/delaytiers"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// A crash during a forward would leave two copies with separate attempts.
func TestPoisonCopiesSkipTheTiers(t *testing.T) {
	t.Parallel()
	set := Set{Topic: "orders", Group: "g"}
	var err error
	set.Ladder, err = tier.NewLadder([]time.Duration{time.Millisecond, PoisonDelay})
	if err != nil {
		t.Fatal(err)
	}
	original := &kgo.Record{Topic: "orders", Value: []byte(envelope)}
	for what, r := range map[string]*kgo.Record{
		"isolated":    set.IsolatedCopy(original, original.Value),
		"redelivered": set.RequeuedCopy(original, 1),
	} {
		if r.Topic != set.Due() || message.Due(r).Before(time.Now().Add(PoisonDelay/2)) {
			t.Errorf("%s: routed to %s, due %v, want %s in %v", what, r.Topic, message.Due(r), set.Due(), PoisonDelay)
		}
	}
}

func TestForwardingDoesNotGrowARecord(t *testing.T) {
	t.Parallel()
	set := Set{Topic: "orders", Group: "g"}
	set.Ladder, _ = tier.NewLadder(delaytiers.Default())
	r := &kgo.Record{Topic: "orders", Offset: 7, Value: []byte(envelope), Headers: []kgo.RecordHeader{{Key: "own", Value: []byte("x")}}, Timestamp: time.Now()}
	size := 0
	for i := range 60 {
		next := message.Forward(r)
		if i%7 == 0 {
			next = message.NextAttempt(r, []byte(envelope))
		}
		set.Route(next, time.Now().Add(50*time.Hour), 50*time.Hour)
		r = next
		n := 0
		for _, h := range r.Headers {
			n += len(h.Key) + len(h.Value)
		}
		if size == 0 {
			size = n
		}
		if n != size || len(r.Value) != len(envelope) {
			t.Fatalf("forward %d: headers have %d bytes, want %d", i, n, size)
		}
	}
}

func TestManyRedeliveriesCountAsOneCrash(t *testing.T) {
	t.Parallel()
	set := Set{Topic: "orders", Group: "g"}
	if n := message.Redeliveries(set.RequeuedCopy(&kgo.Record{Topic: "orders"}, 3)); n != 1 {
		t.Errorf("crash count = %d, want 1", n)
	}
}

const envelope = `{"v":1,"jobId":"a","jobType":"t","payload":{},"meta":{},"attempt":1,"maxAttempts":5,"createdAt":1720764000}`
