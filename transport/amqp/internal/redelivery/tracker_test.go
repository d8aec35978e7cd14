package redelivery

import (
	"strconv"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/consume"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

func TestAReturnIsPardonedAlthoughACopyOfTheMessageWasSettledFirst(t *testing.T) {
	t.Parallel()
	p := NewTracker()
	// Nobody knows whether the first copy was stored, so there is a second.
	copies := [2]*consume.Delivery{}
	for i := range copies {
		msg := message.Copy(&amqp091.Delivery{MessageId: "job", Type: "t", Body: []byte("old")}, []byte("{}"))
		msg.Headers[message.HeaderCharged] = strconv.Itoa(i)
		p.CopyPublished("q", &msg)
		copies[i] = &consume.Delivery{Delivery: amqp091.Delivery{MessageId: msg.MessageId, Headers: msg.Headers, Body: msg.Body}}
	}
	// The session ends while one is with us and the other is on its way: both come again.
	p.SessionLost("q", copies[:1])
	for i, h := range copies {
		h.Redelivered = true // a classic queue does not count
		if got := p.Crashes("q", &h.Delivery); got.N != 0 {
			t.Errorf("copy %d was found %d times after a connection that was cut, want 0", i, got.N)
		}
		p.Forget("q", &h.Delivery) // it ran and is settled
		if got := p.Crashes("q", &h.Delivery); got.N != Unknown {
			t.Errorf("copy %d was found %d times when it was returned once more, want %d", i, got.N, Unknown)
		}
	}
	if len(p.count)+len(p.sent) != 0 {
		t.Errorf("%d pardons and %d copies are left over", len(p.count), len(p.sent))
	}
}
