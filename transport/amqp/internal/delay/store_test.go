package delay

import (
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

func TestPluginDelayIsCapped(t *testing.T) {
	t.Parallel()
	s := &Store{topology: topology.Topology{Queue: "orders", Prefix: "orders", Delay: topology.DelayPlugin}}
	for _, c := range []struct {
		left time.Duration
		key  string
		ms   int64
	}{
		{time.Nanosecond, "orders", 1},
		{1500 * time.Microsecond, "orders", 2},
		{maxPluginDelay, "orders", 4294967295},
		{200 * 24 * time.Hour, "orders.delay", 4294967295}, // the remaining delay starts there
	} {
		p := &confirm.Request{Msg: amqp091.Publishing{Headers: amqp091.Table{}}}
		s.route(p, c.left)
		if p.Exchange != "orders.delayed" || p.Key != c.key || p.Msg.Headers["x-delay"] != c.ms || !p.NotMandatory {
			t.Errorf("%s: to %s/%s with x-delay %v, want orders.delayed/%s with %d", c.left, p.Exchange, p.Key, p.Msg.Headers["x-delay"], c.key, c.ms)
		}
	}
}
