package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// The broker accepts any binding, also one that gets none of the events that it is meant for.

// Unmatchable says why a binding gets no events from an exchange of the given type, or returns "".
func (b Binding) Unmatchable(exchangeType string) string {
	words := strings.Split(b.Key, ".")
	isWildcard := func(word string) bool { return word == "*" || word == "#" }
	isMisspelt := func(word string) bool { return strings.ContainsAny(word, "*#") && !isWildcard(word) }
	usesKey := exchangeType == amqp091.ExchangeDirect || exchangeType == amqp091.ExchangeTopic
	switch {
	case usesKey && b.Key == "" && b.hasHeaders():
		return fmt.Sprintf("a %s exchange ignores the headers in its arguments: give it a key, or use a headers exchange", exchangeType)
	case exchangeType == amqp091.ExchangeDirect && b.IsTopic:
		return "a direct exchange cannot give a queue all its events: use a topic exchange, or list the keys in amqp.bindings"
	case exchangeType == amqp091.ExchangeDirect && slices.ContainsFunc(words, isWildcard):
		return fmt.Sprintf("a direct exchange has no wildcards, so it takes the key %q literally: bind each key, or use a topic exchange", b.Key)
	case exchangeType == amqp091.ExchangeTopic && b.Key == "":
		return `on a topic exchange, an empty key matches no event that has a routing key: use "#" for all events`
	case exchangeType == amqp091.ExchangeTopic && slices.ContainsFunc(words, isMisspelt):
		return fmt.Sprintf("a wildcard must be a whole word between dots, so the key %q is taken literally: write it like order.* or order.#", b.Key)
	case exchangeType == amqp091.ExchangeHeaders && b.needsAnyHeader() && !b.hasHeaders():
		return "x-match asks for any of its headers, but it names none: add them to its arguments"
	}
	return ""
}

func (b Binding) needsAnyHeader() bool {
	return b.Arguments["x-match"] == "any" || b.Arguments["x-match"] == "any-with-x"
}

// hasHeaders reports whether a headers exchange would compare one of the arguments.
func (b Binding) hasHeaders() bool {
	match, _ := b.Arguments["x-match"].(string)
	for name := range b.Arguments {
		isCompared := !strings.HasPrefix(name, "x-") || strings.HasSuffix(match, "-with-x")
		if name != "x-match" && isCompared {
			return true
		}
	}
	return false
}

// suitableType returns a type of exchange for which the binding is right, or "" if it is right for all.
func (b Binding) suitableType() string {
	usual := []string{amqp091.ExchangeTopic, amqp091.ExchangeDirect, amqp091.ExchangeHeaders}
	if b.Key == "" && !b.hasHeaders() {
		usual = append([]string{amqp091.ExchangeFanout}, usual...)
	}
	suitable := slices.DeleteFunc(slices.Clone(usual), func(kind string) bool { return b.Unmatchable(kind) != "" })
	if len(suitable) == len(usual) {
		return ""
	}
	return append(suitable, amqp091.ExchangeFanout)[0]
}

// CheckMatches returns a *core.SetupError if a binding can get no events from its exchange, as that is or will be
// created. It accepts an exchange whose type the user may not learn.
func (t Topology) CheckMatches(c *broker.Conn) error {
	if t.Mode == None {
		return nil
	}
	if t.Route.Exchange != "" && t.Route.Key != t.Queue {
		created := cmp.Or(t.exchangeType(t.Route.Exchange), amqp091.ExchangeDirect)
		if err := t.checkMatch(c, "amqp.routing_key", Binding{Route: t.Route, ExchangeType: created}); err != nil {
			return err
		}
	}
	for _, b := range t.Bindings {
		b.ExchangeType = t.exchangeType(b.Exchange)
		if err := t.checkMatch(c, "amqp.bindings", b); err != nil {
			return err
		}
	}
	return nil
}

func (t Topology) checkMatch(c *broker.Conn, key string, b Binding) error {
	expected := b.suitableType()
	if expected == "" {
		return nil
	}
	exists, err := t.Exists(c, Object{Kind: KindExchange, Name: b.Exchange})
	if err != nil {
		return nil //nolint:nilerr // The declaration that follows reports it.
	}
	kind, state := b.ExchangeType, "would be created as"
	if exists {
		kind, state = typeOf(c, b.Exchange, expected), "is"
	}
	if reason := b.Unmatchable(kind); reason != "" {
		return core.SetupKeyf(key, "%s would get no events from exchange %q, which %s a %s exchange: %s", t.subject(), b.Exchange, state, kind, reason)
	}
	return nil
}

// typeOf returns the type of an existing exchange if that is not the expected one, and otherwise or in doubt "". AMQP
// reveals a type only in the refusal to declare another.
func typeOf(c *broker.Conn, exchange, expected string) string {
	m, differs := parseMismatch(broker.OnChannel(c, Object{Kind: KindExchange, Name: exchange, Type: expected}.declare))
	if !differs || m.name != "type" {
		return ""
	}
	return strings.Trim(m.current, "'")
}
