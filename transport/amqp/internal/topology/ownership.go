package topology

import (
	"errors"
	"slices"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// Teams name the retry objects of their own consumers as this driver does, such as orders.retry and orders.dlx.
// AMQP records no owner, so the arguments of a queue must tell.

// CheckOwnership returns a *core.SetupError if an object with one of the process's own names may be somebody
// else's. It applies only beside other programs, and changes nothing.
func (t Topology) CheckOwnership(c *broker.Conn) error {
	if !t.Foreign {
		return nil
	}
	own := t.ownObjects()
	first, err := t.owner(c, own[0])
	if err != nil || first == ownedByUs {
		return err
	}
	if first == ownedByOthers {
		return t.notOurs(own[0])
	}
	var doubtful []Object
	isProven := false
	// Another host may be starting at the same time:
	//
	//  1. The read above finds no queue for retries.
	//  2. The other host declares that queue, and then the other objects.
	//  3. This loop finds those objects, which do not show whose they are.
	//
	// So the loop reads the queue for retries again, last. It exists by then, and proves the ownership.
	for _, o := range append(own[1:], own[0]) {
		found, err := t.owner(c, o)
		switch {
		case err != nil:
			return err
		case found == ownedByOthers:
			return t.notOurs(o)
		case found == ownedByUs:
			isProven = true
		case found == ownerUnclear:
			doubtful = append(doubtful, o)
		}
	}
	if len(doubtful) == 0 || isProven {
		return nil
	}
	if !t.NamesChosen {
		return t.notOurs(doubtful[0])
	}
	if t.Prefix != t.Queue { // No other program has names such as billing.from.orders.retry.
		return nil
	}
	return t.checkUnused(c, doubtful)
}

// checkUnused lets an own_prefix that is the queue's name claim the objects that an administrator has created.
// A queue must have no messages and no consumers, because those could be another team's.
func (t Topology) checkUnused(c *broker.Conn, objects []Object) error {
	for _, o := range objects {
		if o.Kind != KindQueue {
			continue
		}
		var state amqp091.Queue
		err := broker.OnChannel(c, func(ch *amqp091.Channel) (err error) {
			state, err = ch.QueueDeclarePassive(o.Name, true, false, false, false, nil)
			return err
		})
		if err != nil {
			return t.Explain(o.Kind, o.Name, err)
		}
		if state.Messages > 0 || state.Consumers > 0 {
			return t.notOurs(o)
		}
	}
	return nil
}

// ownObjects returns the queues and exchanges that the driver has named, starting with that of Jobs.
func (t Topology) ownObjects() []Object {
	return slices.DeleteFunc(t.Objects(), func(o Object) bool {
		isCustomDeadQueue := o.Name == t.Dead && t.Dead != t.Prefix+".dead"
		isNamedByUser := o.External || o.Name == t.Queue || isCustomDeadQueue
		return o.Kind == KindBinding || isNamedByUser
	})
}

type ownership int

const (
	ownerNone ownership = iota // The object does not exist.
	ownerUnclear
	ownedByUs
	ownedByOthers
)

func (t Topology) owner(c *broker.Conn, o Object) (ownership, error) {
	exists, err := t.Exists(c, o)
	if broker.Code(err) == amqp091.AccessRefused { // The user may only be allowed to publish.
		return ownerNone, nil
	}
	if !exists {
		return ownerNone, err
	}
	if o.Kind != KindQueue {
		return ownerUnclear, nil
	}
	has, err := Probe(c, o)
	if errors.Is(err, ErrArgumentsUnknown) { // An administrator has set up the queue for this user.
		return ownedByUs, nil
	}
	if err != nil {
		return ownerNone, err
	}
	return ownerBy(has, Arguments(o.Arguments)), nil
}

// ownerBy compares the arguments that say where and when a queue passes its messages on. Some releases of the
// broker do not reveal the others.
func ownerBy(has, want Arguments) ownership {
	const exchange, key, ttl = "x-dead-letter-exchange", "x-dead-letter-routing-key", "x-message-ttl"
	isSame := func(name string) bool { return has.format(name) == want.format(name) }
	routesAsOurs := isSame(exchange) && isSame(key) && isSame(ttl)
	switch {
	case has[exchange] == nil:
		return ownerUnclear
	case routesAsOurs:
		return ownedByUs
	}
	return ownedByOthers
}

func (t Topology) notOurs(o Object) error {
	remedy := "set own_prefix to a name that nobody uses"
	if !t.NamesChosen {
		remedy += "; if it was created for this process, set own_prefix: " + t.Queue
	}
	return core.Setupf("process %s: %s %q exists and may belong to somebody else: %s", t.Process, o.Kind, o.Name, remedy)
}
