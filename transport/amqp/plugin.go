package amqp

import (
	"errors"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
)

const (
	delayedType = "x-delayed-message" // of the plugin's exchanges
	headerDelay = "x-delay"           // ms
)

// maxPluginDelay is the longest that the plugin holds a message; what is longer is
// routed at once.
const maxPluginDelay = 4294967295 * time.Millisecond

// plugin keeps delayed jobs in an x-delayed-message exchange, which routes each to the
// work queue when it is due. A longer wait than it can hold ends in the due store,
// from where the rest of it begins.
type plugin struct {
	topology topology
}

func (s *plugin) exchange() string { return s.topology.queue + ".delayed" }

// soon implements places.
func (s *plugin) soon(time.Duration) bool { return false }

// address implements places. The exchange returns every mandatory message, also one
// that it will deliver.
func (s *plugin) address(p *confirm.Request, left time.Duration) {
	p.Exchange, p.Key, p.NotMandatory = s.exchange(), s.topology.queue, true
	if left > maxPluginDelay {
		p.Key, left = s.topology.dueStore(), maxPluginDelay
	}
	p.Msg.Headers[headerDelay] = wholeMillis(left)
}

// declare implements places. What the exchange has no binding for when it is due, it
// drops.
func (s *plugin) declare(c *broker.Conn) error {
	t := s.topology
	if err := t.declare(c); err != nil { // the work queue is bound below
		return err
	}
	if err := t.own(c, t.dueStore(), t.storeArguments()); err != nil {
		return err
	}
	if t.options.Declare == DeclareNone || t.options.Declare == DeclarePassive && s.exists(c) {
		return nil
	}
	err := broker.OnChannel(c, func(ch *amqp091.Channel) error {
		return ch.ExchangeDeclare(s.exchange(), delayedType, true, false, false, false, amqp091.Table{"x-delayed-type": amqp091.ExchangeDirect})
	})
	if said, ok := errors.AsType[*amqp091.Error](err); ok && strings.Contains(said.Reason, "unknown exchange type") {
		return core.Setupf("process %s: amqp.delay is plugin, and rabbitmq at %s has no exchange type %s: enable the plugin rabbitmq_delayed_message_exchange on every node, or use amqp.delay: tiers", t.process, c.Host, delayedType)
	} else if err != nil {
		return t.sort("exchange", s.exchange(), err)
	}
	for _, queue := range []string{t.queue, t.dueStore()} {
		if err := t.step(c, "exchange", s.exchange(), func(ch *amqp091.Channel) error {
			return ch.QueueBind(queue, queue, s.exchange(), false, nil)
		}); err != nil {
			return err
		}
	}
	return nil
}

func (s *plugin) exists(c *broker.Conn) bool {
	return broker.OnChannel(c, func(ch *amqp091.Channel) error {
		return ch.ExchangeDeclarePassive(s.exchange(), delayedType, true, false, false, false, nil)
	}) == nil
}

// support implements places.
func (s *plugin) support() (core.Support, []string) {
	return core.SupportNative, []string{
		"delay: plugin: a delayed job is on the disk of one node, confirmed up to 5s before it is safe there: a broker that is killed can lose it; disabling the plugin loses all",
	}
}

// wholeMillis rounds up: never early.
func wholeMillis(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}
