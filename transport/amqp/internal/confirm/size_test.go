package confirm

import (
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// The confirms of earlier messages are lost with the channel, so they must be neither reported as
// rejected nor resent.
func TestOnlyMessagesBeforeAnOversizedOneMayBeStored(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{"larger than configured max size 1000", "larger than max size 1000"} {
		var failed []string
		o := &channel{conn: &connection{Conn: &broker.Conn{}}, owner: &Publisher{wake: make(chan struct{}, 1)}}
		for _, m := range []struct {
			key  string
			size int
		}{{"before", 1000}, {"refused", 1001}, {"after", 1}} {
			o.pending = append(o.pending, pending{Request: &Request{
				Key: m.key, Msg: amqp091.Publishing{Body: make([]byte, m.size)},
				Done: func(err error) { failed = append(failed, m.key+": "+err.Error()) },
			}})
		}
		o.end(broker.Cause(&amqp091.Error{Code: amqp091.PreconditionFailed, Reason: "PRECONDITION_FAILED - message size 1001 is " + reply}))
		if len(failed) != 1 || !strings.HasPrefix(failed[0], "before: ") || !strings.Contains(failed[0], "may have been stored") {
			t.Errorf("%s: failed are %q", reply, failed)
		}
		if len(o.unsent) != 2 || !o.tooLarge(o.unsent[0]) || o.tooLarge(o.unsent[1]) {
			t.Errorf("%s: %d messages go on, want the refused one and the one after it, and only that one", reply, len(o.unsent))
		}
		<-o.owner.wake // the writer is woken
	}
}
