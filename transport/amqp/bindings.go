package amqp

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
	"github.com/goconsumer/consumer/transport/schema"
)

// Binding routes messages from an exchange to a process's queue. Retries and replays never pass
// through the exchange.
type Binding struct {
	Exchange string
	Key      string // a routing key, or a pattern for a topic exchange
	// Arguments are what a headers exchange matches. The values are numbers, strings or booleans.
	Arguments map[string]any
	// Type is the type with which a missing exchange is created: direct, topic, fanout, headers or a
	// plugin's. Without it, the process waits for the exchange.
	Type string
}

// checkBindings returns the index of the first invalid binding, and why it is invalid.
func checkBindings(bindings []Binding) (int, error) {
	for i, b := range bindings {
		if err := b.check(); err != nil {
			return i, err
		}
		conflicts := func(other Binding) bool {
			return other.Exchange == b.Exchange && other.Type != "" && b.Type != "" && other.Type != b.Type
		}
		if slices.ContainsFunc(bindings[:i], conflicts) {
			return i, fmt.Errorf("gives exchange %q a second type", b.Exchange)
		}
	}
	for i, b := range topologyBindings(bindings) {
		if reason := b.Unmatchable(b.ExchangeType); reason != "" {
			return i, fmt.Errorf("would get no events, because %s", reason)
		}
	}
	return 0, nil
}

func (b Binding) check() error {
	match, hasMatch := b.Arguments["x-match"]
	switch {
	case b.Exchange == "":
		return errors.New("has no exchange")
	case max(len(b.Exchange), len(b.Key)) > message.MaxShortString:
		return fmt.Errorf("has an exchange or key of more than %d bytes", message.MaxShortString)
	case hasMatch && !slices.Contains([]any{"all", "any", "all-with-x", "any-with-x"}, match):
		return errors.New("has an x-match other than all, any, all-with-x or any-with-x")
	}
	if err := checkExchangeType(b.Type); err != nil {
		return fmt.Errorf("has a type that %w", err)
	}
	for name, value := range b.Arguments {
		if _, err := argument(value); err != nil {
			return fmt.Errorf("has the argument %s: %w", name, err)
		}
	}
	return nil
}

func checkExchangeType(name string) error {
	if slices.Contains([]string{"", "direct", "topic", "fanout", "headers"}, name) || strings.HasPrefix(name, "x-") {
		return nil
	}
	return errors.New("must be direct, topic, fanout, headers or a plugin's x-… type")
}

// topologyBindings requires validated bindings.
func topologyBindings(bindings []Binding) []topology.Binding {
	var out []topology.Binding
	for _, b := range bindings {
		out = append(out, topology.Binding{
			Route: topology.Route{Exchange: b.Exchange, Key: b.Key}, Arguments: tableOf(b.Arguments), ExchangeType: b.Type,
		})
	}
	return out
}

// tableOf requires validated arguments.
func tableOf(arguments map[string]any) amqp091.Table {
	table := amqp091.Table{}
	for name, value := range arguments {
		table[name], _ = argument(value)
	}
	return table
}

func bindingsKey() schema.Key {
	return schema.Key{Name: "bindings", Repeated: true, Doc: "Routes from exchanges to the queue.", Keys: []schema.Key{
		{Name: "exchange", Type: queueName(message.MaxShortString), Required: true, Doc: "Exchange that the messages come from."},
		{Name: "key", Type: schema.String(), Doc: "Routing key, or a pattern for a topic exchange."},
		{Name: "arguments", Doc: "Headers to match and x-match, for a headers exchange.",
			Each: &schema.Key{Name: "binding argument", NameType: queueName(message.MaxShortString), Type: scalarType()}},
		{Name: "type", Type: schema.Checked(checkExchangeType),
			Doc: "Creates a missing exchange as direct, topic, fanout, headers or a plugin's type. Without it, the process waits for the exchange."},
	}}
}

func configureBindings(p transport.Process) []Binding {
	var bindings []Binding
	for _, item := range transport.List[map[string]any](p, "amqp.bindings") {
		var b Binding
		b.Exchange, _ = item["exchange"].(string)
		b.Key, _ = item["key"].(string)
		b.Arguments, _ = item["arguments"].(map[string]any)
		b.Type, _ = item["type"].(string)
		bindings = append(bindings, b)
	}
	if i, err := checkBindings(bindings); err != nil {
		p.Errorf("amqp.bindings", "is invalid: binding [%d] %v", i, err)
	}
	return bindings
}
