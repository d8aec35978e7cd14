package amqp

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strconv"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// arguments are what a queue was declared with: numbers as int64.
type arguments map[string]any

// number is a numeric argument.
func (a arguments) number(name string) (n int64, set bool) {
	n, set = a[name].(int64)
	return n, set
}

func (a arguments) text(name string) string {
	text, _ := a[name].(string)
	return text
}

// errUntold says that the broker does not tell the arguments of a queue.
var errUntold = errors.New("the broker does not tell the queue's arguments")

// wrongValue is one that the argument cannot have, so that no queue can be declared
// with it.
func wrongValue(name string) any {
	switch name {
	case "x-overflow", "x-dead-letter-exchange", "x-dead-letter-routing-key": // they are strings
		return int64(0)
	}
	return "?"
}

// argumentsOf reads the named arguments of a queue that exists. AMQP has no call for
// that, but a declare with another value is refused, changes nothing, and the
// refusal names one argument with the value that the queue has. The value asked
// with is one that no queue can have, so that a queue that is gone meanwhile is not
// made anew. errUntold: the user may not declare the queue, or it
// is gone.
// Arguments that a policy sets are not among them.
func (t topology) argumentsOf(c *broker.Conn, queue string, names ...string) (arguments, error) {
	found := arguments{}
	for _, name := range names {
		if _, known := found[name]; known {
			continue
		}
		if err := t.learn(c, queue, name, found); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// learn finds out one argument, and on the way those that the broker compares first.
func (t topology) learn(c *broker.Conn, queue, name string, found arguments) error {
	for {
		args := amqp091.Table(maps.Clone(found))
		args[name] = wrongValue(name)
		err := broker.OnChannel(c, broker.DeclareQueue(queue, args))
		if err == nil { // queues of this type do not have it
			return nil
		}
		said, ok := errors.AsType[*amqp091.Error](err)
		if !ok || !said.Server {
			return fmt.Errorf("ask for the arguments of queue %q: %w", queue, err)
		}
		if said.Code == amqp091.AccessRefused {
			return errUntold
		}
		m := inequivalent.FindStringSubmatch(said.Reason)
		if m == nil && said.Code == amqp091.PreconditionFailed { // the queue is gone
			return errUntold
		}
		if m == nil {
			return fmt.Errorf("ask for the arguments of queue %q: %w", queue, broker.Cause(err))
		}
		other, told := m[1], m[5]
		if _, known := found[other]; known {
			return errUntold
		}
		value, set := argumentTold(told)
		if set {
			found[other] = value
		}
		if other == name {
			return nil
		}
		if !set {
			return errUntold
		}
	}
}

// typed is a value as the broker writes it in a refusal, with its type.
var typed = regexp.MustCompile(`^the value '(.*)' of type '([a-z]+)'$`)

// argumentTold reads the value that a refusal tells; false: the queue has none.
func argumentTold(text string) (value any, set bool) {
	if text == "none" {
		return nil, false
	}
	kind := ""
	if m := typed.FindStringSubmatch(text); m != nil {
		text, kind = m[1], m[2]
	} else if len(text) >= 2 {
		text = text[1 : len(text)-1] // 'value'
	}
	switch {
	case kind == "longstr":
		return text, true
	case kind == "bool":
		return text == "true", true
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}
	return text, true
}
