package topology

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Declare declares or checks the job queue, the dead-letter queue and their routes, as
// Mode says. A permanent failure is a *core.SetupError.
func (t Topology) Declare(c *broker.Conn) error {
	if t.IsTopic {
		return t.declareTopic(c)
	}
	if err := t.CheckOwnership(c); err != nil {
		return err
	}
	if t.Mode != Passive {
		return t.declareAll(c, t.jobObjects())
	}
	for _, queue := range append(t.ReadyQueues(), t.Dead) {
		if err := broker.OnChannel(c, broker.CheckQueue(queue)); err != nil {
			return t.Explain(KindQueue, queue, err)
		}
	}
	return nil
}

// DeclareDelays is Declare for the objects that hold delayed jobs. They belong to the
// driver, so Passive creates the missing ones.
func (t Topology) DeclareDelays(c *broker.Conn) error {
	// The plugin's exchange is bound to the job queue. Beside other programs, the names must be checked first.
	if t.Delay == DelayPlugin || t.Foreign {
		if err := t.Declare(c); err != nil {
			return err
		}
	}
	return t.declareAll(c, t.delayObjects())
}

// Creates reports whether a starting process creates o if it is missing.
func (t Topology) Creates(o Object) bool {
	isExternalQueue := o.External && o.Kind == KindQueue
	if t.Mode == None || isExternalQueue || o.Awaited() {
		return false
	}
	if t.IsTopic {
		return t.Mode != Passive
	}
	return t.Mode != Passive || slices.ContainsFunc(t.delayObjects(), func(d Object) bool {
		return d.Kind == o.Kind && d.Name == o.Name && d.Route == o.Route
	})
}

// Apply creates the missing objects, regardless of Mode.
func (t Topology) Apply(c *broker.Conn) error {
	if err := t.CheckOwnership(c); err != nil {
		return err
	}
	t.Mode = Missing
	return t.declareAll(c, t.Objects())
}

// Delete deletes all objects except the external ones, with their messages.
func (t Topology) Delete(c *broker.Conn) error {
	var failed error
	for _, o := range slices.Backward(t.Objects()) {
		if o.External || o.Kind == KindBinding {
			continue
		}
		if err := broker.OnChannel(c, o.delete); err != nil {
			failed = errors.Join(failed, fmt.Errorf("delete %s %q: %w", o.Kind, o.Name, broker.Cause(err)))
		}
	}
	return failed
}

// declareAll uses a channel per call, because the broker closes the channel on an error.
func (t Topology) declareAll(c *broker.Conn, objects []Object) error {
	if t.Mode == None {
		return nil
	}
	type key struct{ kind, name string }
	existed := map[key]bool{{KindQueue, t.Queue}: t.Mode != Auto, {KindQueue, t.Jobs()}: t.Mode != Auto}
	for _, o := range objects {
		if o.Kind != KindBinding && (o.MayDiffer() || t.Mode != Auto) {
			found, err := t.Exists(c, o)
			if err != nil {
				return err
			}
			existed[key{o.Kind, o.Name}] = found
			if found {
				continue
			}
		}
		if o.External && o.Kind == KindQueue {
			return core.SetupKeyf("amqp.delay_queue", "process %s: amqp.delay_queue %q does not exist: create it with x-dead-letter-exchange and x-dead-letter-routing-key that lead to queue %q, or use amqp.delay: tiers", t.Process, o.Name, t.Queue)
		}
		if o.Awaited() {
			return t.errAwaited(o.Name)
		}
		err := broker.OnChannel(c, o.declare)
		// AMQP cannot check for a binding. If both ends existed and this user may not bind
		// them, the binding is their owner's responsibility.
		foreign := existed[key{KindExchange, o.Route.Exchange}] && existed[key{KindQueue, o.Name}]
		if err != nil && !(foreign && broker.Code(err) == amqp091.AccessRefused) {
			return t.declareError(c, o, err)
		}
	}
	return nil
}

// Exists reports whether a queue or exchange exists.
func (t Topology) Exists(c *broker.Conn, o Object) (bool, error) {
	err := broker.OnChannel(c, o.check)
	if err != nil && !broker.IsNotFound(err) {
		return false, t.Explain(o.Kind, o.Name, err)
	}
	return err == nil, nil
}

func (o Object) check(ch *amqp091.Channel) error {
	if o.Kind == KindQueue {
		return broker.CheckQueue(o.Name)(ch)
	}
	return ch.ExchangeDeclarePassive(o.Name, o.Type, true, false, false, false, nil)
}

func (o Object) declare(ch *amqp091.Channel) error {
	switch o.Kind {
	case KindQueue:
		return broker.DeclareQueue(o.Name, o.Arguments)(ch)
	case KindExchange:
		return ch.ExchangeDeclare(o.Name, o.Type, true, false, false, false, o.Arguments)
	}
	return ch.QueueBind(o.Name, o.Route.Key, o.Route.Exchange, false, o.Arguments)
}

func (o Object) delete(ch *amqp091.Channel) error {
	if o.Kind == KindExchange {
		return ch.ExchangeDelete(o.Name, false, false)
	}
	_, err := ch.QueueDelete(o.Name, false, false, false)
	return err
}

func (t Topology) declareError(c *broker.Conn, o Object, err error) error {
	if o.Kind == KindBinding {
		return t.Explain(KindExchange, o.Route.Exchange, err)
	}
	if o.Type == PluginExchangeType && strings.Contains(err.Error(), "unknown exchange type") {
		return core.SetupKeyf("amqp.delay", "process %s: amqp.delay is plugin, but rabbitmq at %s has no exchange type %s: use amqp.delay: tiers; the delayed-message plugin is archived", t.Process, c.Host, o.Type)
	}
	m, differs := parseMismatch(err)
	if !differs {
		return t.Explain(o.Kind, o.Name, err)
	}
	remedy := "change amqp.arguments or amqp.queue_type back, use it as it is with amqp.declare: missing or amqp.declare: passive, or delete it if it is empty"
	if o.Kind == KindQueue {
		remedy = "a queue cannot change, so give the process a new queue and bring its jobs over with consumer move --process=" + t.Process + "; or " + remedy
	}
	if strings.HasPrefix(o.Name, t.Prefix+".") {
		remedy = "if it is somebody else's, set own_prefix to a name that nobody uses; otherwise " + remedy
	}
	text := fmt.Sprintf("process %s: %s %q exists with another %s; %s", t.Process, o.Kind, o.Name, m, remedy)
	if o.Kind == KindQueue && m.name != "x-queue-type" { // the broker names only the first difference
		if args, err := Probe(c, o); err == nil && args.Type() != t.QueueType {
			text += fmt.Sprintf(" (its x-queue-type differs, too: it is a %s queue)", args.Type())
		}
	}
	return &core.SetupError{Key: "amqp.declare", Sentence: text, Err: err}
}

// Explain wraps the error of a call on a queue or exchange. A permanent failure becomes a
// *core.SetupError.
func (t Topology) Explain(kind, name string, err error) error {
	setup := func(format string, args ...any) error {
		return &core.SetupError{Key: "amqp.declare", Sentence: fmt.Sprintf("%s: %s %q", t.subject(), kind, name) + fmt.Sprintf(format, args...), Err: broker.MarkDenial(err)}
	}
	switch broker.Code(err) {
	case amqp091.PreconditionFailed:
		return setup(" cannot be declared: %s; change amqp.arguments", broker.Cause(err))
	case amqp091.NotFound:
		if broker.IsNotFound(err) { // otherwise its node is down and may return
			return setup(" does not exist: create it, or let consumer do it with amqp.declare: auto")
		}
	case amqp091.AccessRefused:
		return setup(": the user of the URL lacks a permission: %s; grant it (configure to declare, write on a bound queue or a dead-letter exchange, "+
			"read on their source), or set amqp.declare: missing or none", broker.Cause(err))
	case amqp091.ResourceLocked:
		return setup(" is exclusive to another connection: declare it without that flag")
	case amqp091.NotImplemented, amqp091.NotAllowed, amqp091.CommandInvalid:
		return setup(" cannot be declared: %s", broker.Cause(err))
	}
	return fmt.Errorf("declare %s %q: %w", kind, name, broker.Cause(err))
}
