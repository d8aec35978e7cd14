package amqp

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// deliveryLimit keeps RabbitMQ 4 from dropping a message after 20 returns: a cut
// connection and a deploy are returns too. (-1 would mean 0 to RabbitMQ 3.10.)
const deliveryLimit = 1_000_000

// topology names the queues and exchanges of one process and says how they are
// declared.
type topology struct {
	process  string
	options  Options
	queue    string
	dead     string // dead letters
	dlx      string // what the broker itself dead-letters goes through it to dead
	levels   bool   // priority: levels
	oneByOne bool   // ordering: queue
	accept   []string
}

func newTopology(b core.Binding, o Options) topology {
	t := topology{
		process: b.Process, options: o, queue: b.Queue, dead: b.Queue + ".dead", dlx: b.Queue + ".dlx",
		levels: b.Priority == core.PriorityLevels, oneByOne: b.Ordering == core.OrderingQueue,
		accept: b.Accept,
	}
	if o.DeadQueue != "" {
		t.dead = o.DeadQueue
	}
	return t
}

// target is where new jobs are published.
func (t topology) target() (exchange, key string) {
	switch o := t.options; {
	case o.Exchange == "":
		return "", t.queue
	case o.RoutingKey == "":
		return o.Exchange, t.queue
	default:
		return o.Exchange, o.RoutingKey
	}
}

// deadTarget is where dead letters are published.
func (t topology) deadTarget() (exchange, key string) {
	switch o := t.options; {
	case o.DeadExchange == "":
		return "", t.dead
	case o.DeadRoutingKey == "":
		return o.DeadExchange, t.dead
	default:
		return o.DeadExchange, o.DeadRoutingKey
	}
}

// storeArguments are those of every queue that holds jobs.
func (t topology) storeArguments() amqp091.Table {
	args := amqp091.Table{"x-queue-type": string(t.options.QueueType)}
	if t.options.QueueType == QueueQuorum {
		args["x-delivery-limit"] = int64(deliveryLimit)
	}
	return args
}

// workArguments are those of the queue that the process consumes.
func (t topology) workArguments() amqp091.Table {
	args := t.storeArguments()
	args["x-dead-letter-exchange"] = t.dlx
	if t.levels && t.options.QueueType == QueueClassic {
		args["x-max-priority"] = int64(maxPriority)
	}
	if t.oneByOne {
		args["x-single-active-consumer"] = true
	}
	for name, value := range t.options.Arguments {
		args[name], _ = argument(value) // check has refused what cannot be one
	}
	return args
}

// declare makes or checks what the process needs, as declare says. The error is a
// *core.SetupError where no retry can help.
func (t topology) declare(c *broker.Conn) error {
	switch t.options.Declare {
	case DeclareNone:
		return nil
	case DeclarePassive:
		return t.check(c)
	default:
		return t.create(c)
	}
}

func (t topology) check(c *broker.Conn) error {
	for _, queue := range []string{t.queue, t.dead} {
		if err := t.step(c, "queue", queue, broker.CheckQueue(queue)); err != nil {
			return err
		}
	}
	return nil
}

func (t topology) create(c *broker.Conn) error {
	steps := []struct {
		kind, name string
		make       func(ch *amqp091.Channel) error
	}{
		{"exchange", t.dlx, func(ch *amqp091.Channel) error {
			return ch.ExchangeDeclare(t.dlx, amqp091.ExchangeFanout, true, false, false, false, nil)
		}},
		{"queue", t.dead, broker.DeclareQueue(t.dead, t.storeArguments())},
		{"queue", t.dead, func(ch *amqp091.Channel) error { return ch.QueueBind(t.dead, "", t.dlx, false, nil) }},
		{"queue", t.queue, broker.DeclareQueue(t.queue, t.workArguments())},
	}
	for _, s := range steps {
		if err := t.step(c, s.kind, s.name, s.make); err != nil {
			return err
		}
	}
	exchange, key := t.target()
	if err := t.route(c, exchange, key, t.queue); err != nil {
		return err
	}
	exchange, key = t.deadTarget()
	return t.route(c, exchange, key, t.dead)
}

// own declares a queue that is the driver's alone. passive takes one that exists as it
// is, whatever its arguments.
func (t topology) own(c *broker.Conn, name string, args amqp091.Table) error {
	switch t.options.Declare {
	case DeclareNone:
		return nil
	case DeclarePassive:
		if err := broker.OnChannel(c, broker.CheckQueue(name)); err == nil {
			return nil
		} else if !broker.IsNotFound(err) {
			return t.sort("queue", name, err)
		}
	}
	return t.step(c, "queue", name, broker.DeclareQueue(name, args))
}

// route binds a queue to an exchange of the user's. One that exists keeps its type;
// else a direct exchange is declared.
func (t topology) route(c *broker.Conn, exchange, key, queue string) error {
	if exchange == "" {
		return nil
	}
	err := broker.OnChannel(c, func(ch *amqp091.Channel) error {
		return ch.ExchangeDeclarePassive(exchange, amqp091.ExchangeDirect, true, false, false, false, nil)
	})
	if said, ok := errors.AsType[*amqp091.Error](err); ok && said.Code == amqp091.NotFound {
		err = broker.OnChannel(c, func(ch *amqp091.Channel) error {
			return ch.ExchangeDeclare(exchange, amqp091.ExchangeDirect, true, false, false, false, nil)
		})
	}
	if err != nil {
		return t.sort("exchange", exchange, err)
	}
	return t.step(c, "exchange", exchange, func(ch *amqp091.Channel) error {
		return ch.QueueBind(queue, key, exchange, false, nil)
	})
}

// step makes one declaration. Each has a channel of its own: the broker closes the
// channel of one that it refuses.
func (t topology) step(c *broker.Conn, kind, name string, declare func(ch *amqp091.Channel) error) error {
	if err := broker.OnChannel(c, declare); err != nil {
		return t.withType(c, name, t.sort(kind, name, err))
	}
	return nil
}

// withType adds to the refusal of a queue that its type differs. The broker names one
// argument, and whoever has declared a queue without any looks for the type first.
func (t topology) withType(c *broker.Conn, queue string, err error) error {
	setup, ok := errors.AsType[*core.SetupError](err)
	if !ok {
		return err
	}
	m := inequivalent.FindStringSubmatch(setup.Err.Error())
	if m == nil || m[2] != "queue" || m[1] == "x-queue-type" {
		return err
	}
	args, untold := t.argumentsOf(c, queue, "x-queue-type")
	if has := cmp.Or(args.text("x-queue-type"), string(QueueClassic)); untold == nil && has != string(t.options.QueueType) {
		setup.Sentence += fmt.Sprintf(" (its x-queue-type differs, too: it is a %s queue)", has)
	}
	return err
}

// inequivalent is what the broker says of a queue or exchange that exists and
// differs.
var inequivalent = regexp.MustCompile(`inequivalent arg '([^']*)' for (queue|exchange) '([^']*)'.*: received (.*) but current is (.*?)$`)

// sort tells what no retry can mend from the rest.
func (t topology) sort(kind, name string, err error) error {
	said, ok := errors.AsType[*amqp091.Error](err)
	if !ok || !said.Server {
		return fmt.Errorf("declare %s %q: %w", kind, name, err)
	}
	setup := func(format string, args ...any) error {
		return &core.SetupError{Sentence: fmt.Sprintf("process %s: ", t.process) + fmt.Sprintf(format, args...), Err: err}
	}
	switch said.Code {
	case amqp091.PreconditionFailed:
		if m := inequivalent.FindStringSubmatch(said.Reason); m != nil {
			return setup("%s %q exists with another %s: it has %s, this process asks for %s; delete it, change amqp.arguments or amqp.queue_type, or take it as it is with amqp.declare: passive", m[2], m[3], m[1], m[5], m[4])
		}
		return setup("%s %q cannot be declared: %s; change amqp.arguments", kind, name, said.Reason)
	case amqp091.NotFound:
		if strings.Contains(said.Reason, broker.NodeDown) { // its node will come back
			break
		}
		return setup("%s %q does not exist: create it, or let this process do it with amqp.declare: auto", kind, name)
	case amqp091.AccessRefused:
		return setup("%s %q: the user of the URL has no right to it: %s; grant it, or set amqp.declare: none", kind, name, said.Reason)
	case amqp091.ResourceLocked:
		return setup("%s %q belongs to another connection alone: make it not exclusive", kind, name)
	case amqp091.NotImplemented, amqp091.NotAllowed, amqp091.CommandInvalid:
		return setup("%s %q cannot be declared: %s", kind, name, said.Reason)
	}
	return fmt.Errorf("declare %s %q: %w", kind, name, broker.Cause(err))
}
