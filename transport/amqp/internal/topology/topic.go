package topology

import (
	"slices"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// TopicBinding returns the binding through which a queue receives all events of a topic. mode is that of the topic.
func TopicBinding(exchange, mode string) Binding {
	b := Binding{Route: Route{Exchange: exchange, Key: "#"}, IsTopic: true}
	if mode == Auto || mode == Missing {
		b.ExchangeType = amqp091.ExchangeTopic
	}
	return b
}

// topicExchange is the only object of a topic.
func (t Topology) topicExchange() Object {
	return Object{Kind: KindExchange, Name: t.Queue, Purpose: "events, with their type as routing key", Type: amqp091.ExchangeTopic, External: true}
}

// declareTopic is Declare for a topic.
func (t Topology) declareTopic(c *broker.Conn) error {
	if t.Mode != Passive {
		return t.declareAll(c, t.Objects())
	}
	if err := broker.OnChannel(c, t.topicExchange().check); err != nil {
		return t.Explain(KindExchange, t.Queue, err)
	}
	return nil
}

// BindTopics is DeclareBindings for a publisher, so that the queue collects events before a worker has run. It leaves
// out the exchanges that another program has yet to create.
func (t Topology) BindTopics(c *broker.Conn) error {
	var ready []Binding
	for _, b := range t.Bindings {
		if !b.IsTopic || t.Mode == Passive || t.Mode == None {
			continue
		}
		exists, err := t.Exists(c, Object{Kind: KindExchange, Name: b.Exchange})
		if err != nil {
			return err
		}
		if exists || b.ExchangeType != "" {
			ready = append(ready, b)
		}
	}
	t.Bindings = ready
	return t.DeclareBindings(c)
}

func (t Topology) subscribesTo(exchange string) bool {
	return slices.ContainsFunc(t.Bindings, func(b Binding) bool { return b.IsTopic && b.Exchange == exchange })
}

// subject starts an error.
func (t Topology) subject() string {
	if t.IsTopic {
		return "topic " + t.Process
	}
	return "process " + t.Process
}
