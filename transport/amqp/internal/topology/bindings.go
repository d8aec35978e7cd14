package topology

import (
	"cmp"
	"fmt"
	"slices"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Binding routes messages from an exchange of the user's to Topology.Queue.
type Binding struct {
	Route
	Arguments amqp091.Table
	// ExchangeType is the type with which a missing exchange is created. Without it, none is created.
	ExchangeType string
	// IsTopic marks the subscription to a topic; see TopicBinding.
	IsTopic bool
}

// BindingObjects lists the Bindings and their exchanges in declaration order.
func (t Topology) BindingObjects() []Object {
	const purpose = "source of messages"
	var objects []Object
	for i, b := range t.Bindings {
		isListed := slices.ContainsFunc(t.Bindings[:i], func(earlier Binding) bool { return earlier.Exchange == b.Exchange })
		if !isListed {
			objects = append(objects, Object{Kind: KindExchange, Name: b.Exchange, Purpose: purpose, Type: t.exchangeType(b.Exchange), External: true})
		}
		objects = append(objects, Object{Kind: KindBinding, Name: t.Queue, Purpose: purpose, Route: b.Route, Arguments: b.Arguments, External: true})
	}
	return objects
}

// exchangeType returns the type that any of the Bindings gives an exchange, or "".
func (t Topology) exchangeType(exchange string) (name string) {
	for _, b := range t.Bindings {
		if b.Exchange == exchange {
			name = cmp.Or(name, b.ExchangeType)
		}
	}
	return name
}

// DeclareBindings is Declare for BindingObjects. Only consumers need them, so that a missing exchange
// holds up no publish.
func (t Topology) DeclareBindings(c *broker.Conn) error {
	if t.Mode == Passive {
		return nil
	}
	return t.declareAll(c, t.BindingObjects())
}

// Awaited reports whether o is an exchange that another program has to create.
func (o Object) Awaited() bool { return o.Kind == KindExchange && o.Type == "" }

// errAwaited is not a *core.SetupError, because the exchange's owner may start later.
func (t Topology) errAwaited(exchange string) error {
	if t.subscribesTo(exchange) {
		return fmt.Errorf("exchange %q does not exist yet: start its owner, correct the topic's name, or set the topic's amqp.declare to auto", exchange)
	}
	return fmt.Errorf("exchange %q of amqp.bindings does not exist yet: start its owner, correct the name, or give the binding a type to create it", exchange)
}

// Subscriptions lists the bindings through which Queue receives from the user's exchanges.
func (t Topology) Subscriptions() []Object {
	return slices.DeleteFunc(t.Objects(), func(o Object) bool { return o.Kind != KindBinding || !o.External || o.Name != t.Queue })
}

// Bind declares one of the Subscriptions. It creates no exchange, because the owner may be about to declare
// that with other settings.
func (o Object) Bind(c *broker.Conn) error { return broker.OnChannel(c, o.declare) }
