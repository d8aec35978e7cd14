package topology

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Arguments are a queue's arguments, with integers as int64. They also hold
// "durable": false and "auto_delete": true for a queue with those flags.
type Arguments map[string]any

// Number returns an integer argument.
func (a Arguments) Number(name string) (n int64, set bool) {
	n, set = a[name].(int64)
	return n, set
}

// Text returns a string argument, or "".
func (a Arguments) Text(name string) string {
	text, _ := a[name].(string)
	return text
}

// Type returns the queue type.
func (a Arguments) Type() string { return cmp.Or(a.Text("x-queue-type"), Classic) }

// Diff describes how a differs from want, one entry per argument.
func (a Arguments) Diff(want Arguments) []string {
	all := Arguments{}
	maps.Copy(all, a)
	maps.Copy(all, want)
	var differences []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if has, wants := a.format(name), want.format(name); has != wants {
			differences = append(differences, fmt.Sprintf("%s is %s (config: %s)", name, has, wants))
		}
	}
	return differences
}

func (a Arguments) format(name string) string {
	switch {
	case name == "x-queue-type":
		return a.Type()
	case a[name] == nil:
		return "not set"
	}
	return fmt.Sprint(a[name])
}

// ErrArgumentsUnknown means that the broker does not reveal a queue's arguments.
var ErrArgumentsUnknown = errors.New("its arguments are unknown")

// Probe returns the arguments of an existing queue, without those set by policies.
//
// AMQP has no call for this. However, a declare with other arguments is rejected, and the
// reply names one argument and its current value. Probe starts from o's arguments and
// corrects them until a declare succeeds, which changes nothing.
func Probe(c *broker.Conn, o Object) (Arguments, error) {
	guess := Arguments{}
	maps.Copy(guess, o.Arguments)
	// With relaxed checks, a quorum queue accepts a classic declare without comparing.
	guess["x-queue-type"] = Quorum
	tried := map[string][]any{}
	for {
		err := broker.OnChannel(c, func(ch *amqp091.Channel) error { return guess.redeclare(ch, o.Name) })
		m, differs := parseMismatch(err)
		switch {
		case err == nil:
			return guess, nil
		case broker.IsNotFound(err):
			return nil, fmt.Errorf("%w: it does not exist", ErrArgumentsUnknown)
		case broker.Code(err) == amqp091.AccessRefused:
			return nil, fmt.Errorf("%w: the user lacks the configure permission", ErrArgumentsUnknown)
		case !differs && broker.Code(err) == amqp091.PreconditionFailed:
			return nil, fmt.Errorf("%w: %w", ErrArgumentsUnknown, broker.Cause(err))
		case !differs:
			return nil, fmt.Errorf("read the arguments of queue %q: %w", o.Name, broker.Cause(err))
		}
		tried[m.name] = append(tried[m.name], guess[m.name])
		left := slices.DeleteFunc(m.candidates(), func(v any) bool { return slices.Contains(tried[m.name], v) })
		if len(left) == 0 {
			return nil, fmt.Errorf("%w: its name is so long that the broker's reply omits the value of %s", ErrArgumentsUnknown, m.name)
		}
		guess[m.name] = left[0]
		if left[0] == nil {
			delete(guess, m.name)
		}
	}
}

// redeclare declares the queue with these arguments if it exists.
func (a Arguments) redeclare(ch *amqp091.Channel, queue string) error {
	if err := broker.CheckQueue(queue)(ch); err != nil {
		return err
	}
	args := amqp091.Table(maps.Clone(a))
	delete(args, "durable")
	delete(args, "auto_delete")
	_, err := ch.QueueDeclare(queue, a["durable"] != false, a["auto_delete"] == true, false, false, args)
	return err
}

// mismatch is the broker's reply to a declare that differs from an existing object. The
// values are empty if the reply was truncated at 255 bytes.
type mismatch struct{ name, received, current string }

var (
	mismatchPattern = regexp.MustCompile(`inequivalent arg '([^']*)'(?:.*: received (.*) but current is (none|.*')$)?`)
	valuePattern    = regexp.MustCompile(`^(?:the value )?'(.*?)'(?: of type '[a-z]+')?$`)
)

func parseMismatch(err error) (mismatch, bool) {
	if reply, ok := errors.AsType[*amqp091.Error](err); ok {
		if m := mismatchPattern.FindStringSubmatch(reply.Reason); m != nil {
			return mismatch{m[1], m[2], m[3]}, true
		}
	}
	return mismatch{}, false
}

func (m mismatch) String() string {
	if m.current == "" {
		return m.name
	}
	return fmt.Sprintf("%s: it has %s, this process asks for %s", m.name, m.current, m.received)
}

// candidates returns the values that the argument may have, most likely first: the one in
// the reply, then common ones in case it was truncated. nil stands for "not set".
func (m mismatch) candidates() []any {
	var values []any
	if match := valuePattern.FindStringSubmatch(m.current); match != nil {
		text := match[1]
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			values = append(values, n)
		} else if b, err := strconv.ParseBool(text); err == nil {
			values = append(values, b)
		}
		values = append(values, text)
	}
	switch m.name {
	case "x-queue-type":
		return append(values, Classic, "stream", nil)
	case "x-delivery-limit":
		return append(values, nil, int64(DeliveryLimit), int64(-1))
	case "x-overflow":
		return append(values, nil, "reject-publish", "drop-head", "reject-publish-dlx")
	case "durable", "auto_delete", "x-single-active-consumer":
		return append(values, nil, true, false)
	}
	return append(values, nil)
}
