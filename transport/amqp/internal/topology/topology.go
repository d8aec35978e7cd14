// Package topology names, declares and inspects the queues and exchanges of a process.
package topology

import (
	"cmp"
	"maps"
	"slices"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/base/units"
)

// Queue types.
const (
	Quorum  = "quorum"
	Classic = "classic"
)

// Values of Topology.Mode, as in amqp.declare.
const (
	Auto    = "auto"
	Missing = "missing"
	Passive = "passive"
	None    = "none"
)

// Values of Topology.Delay, as in amqp.delay.
const (
	DelayTiers  = "tiers"
	DelayPlugin = "plugin"
	DelayTTL    = "ttl"
)

const (
	// DeliveryLimit replaces RabbitMQ 4's default of 20, which deploys and lost connections
	// would use up. RabbitMQ 3.10 would read -1 as 0.
	DeliveryLimit = 1_000_000
	// PluginExchangeType is the exchange type of the delayed-message plugin.
	PluginExchangeType = "x-delayed-message"
	// maxPriority gives a classic queue one priority per level.
	maxPriority = 4
)

// Topology describes the broker objects of one process.
type Topology struct {
	// IsTopic means that the only object is an exchange, whose name is Queue. Only Process and Mode are set besides.
	IsTopic   bool
	Process   string
	Mode      string
	QueueType string

	// Prefix starts the names of the objects that the driver adds to Queue.
	Prefix string
	// NamesChosen means that the user has set own_prefix.
	NamesChosen bool
	Queue       string // the job queue
	// Route leads published jobs to Queue.
	Route        Route
	Arguments    amqp091.Table // these override the job queue's defaults
	Bindings     []Binding
	Priorities   bool
	SingleActive bool

	// Foreign means that Queue holds other programs' messages. The driver only reads it; see Jobs.
	Foreign bool
	AsIs    bool // Queue is used as it is, even with Auto

	Dead      string // the dead-letter queue
	DeadRoute Route

	Delay string
	// Ladder has the waiting times of the tier queues. Only DelayTiers uses it.
	Ladder tier.Ladder
	// TTLQueue is the user's queue in which delayed jobs wait. Only DelayTTL uses it.
	TTLQueue string
}

// Route is an exchange and a routing key.
type Route struct{ Exchange, Key string }

// Kinds of objects.
const (
	KindQueue    = "queue"
	KindExchange = "exchange"
	KindBinding  = "binding"
)

// Object is a queue, an exchange or a binding.
type Object struct {
	Kind string
	// Name is the name of the queue or exchange. A binding has the name of its queue.
	Name      string
	Purpose   string
	Arguments amqp091.Table
	// Type is set only for an exchange.
	Type string
	// Route is set only for a binding.
	Route Route
	// External objects belong to the user. An existing exchange keeps its type, and a
	// queue is never created.
	External bool
	// AsIs marks a queue that is created if it is missing, but may have any arguments if it exists.
	AsIs bool
}

// MayDiffer reports whether an existing o is used as it is in every mode.
func (o Object) MayDiffer() bool { return o.External || o.AsIs }

// Jobs is the queue to which the driver writes ready jobs.
func (t Topology) Jobs() string {
	if t.Foreign {
		return t.Prefix + ".retry"
	}
	return t.Queue
}

// Entry is the route of the jobs that the driver publishes.
func (t Topology) Entry() Route {
	if t.Foreign {
		return Route{Key: t.Jobs()}
	}
	return t.Route
}

// ReadyQueues names the queues that workers take jobs from.
func (t Topology) ReadyQueues() []string { return slices.Compact([]string{t.Queue, t.Jobs()}) }

// LockQueue is held by the one active worker with Foreign and SingleActive.
func (t Topology) LockQueue() string { return t.Prefix + ".lock" }

// DelayQueue is the queue of the jobs that are due soon.
func (t Topology) DelayQueue() string { return t.Prefix + ".delay" }

// TierQueue is the TTL queue in which jobs wait for step.
func (t Topology) TierQueue(step time.Duration) string {
	return t.DelayQueue() + "." + units.FormatDuration(step)
}

// PluginExchange is the exchange that holds delayed jobs with DelayPlugin.
func (t Topology) PluginExchange() string { return t.Prefix + ".delayed" }

// Objects lists all objects in declaration order.
func (t Topology) Objects() []Object {
	if t.IsTopic {
		return []Object{t.topicExchange()}
	}
	return slices.Concat(t.jobObjects(), t.delayObjects(), t.BindingObjects())
}

// Queues lists the queues among Objects.
func (t Topology) Queues() []Object { return queuesOf(t.Objects()) }

// DelayQueues lists the queues that hold delayed jobs, shortest wait first.
func (t Topology) DelayQueues() []Object { return queuesOf(t.delayObjects()) }

func queuesOf(objects []Object) []Object {
	return slices.DeleteFunc(objects, func(o Object) bool { return o.Kind != KindQueue })
}

// DeadQueue describes the dead-letter queue.
func (t Topology) DeadQueue() Object {
	return Object{Kind: KindQueue, Name: t.Dead, Purpose: "dead letters", Arguments: t.baseArguments()}
}

func (t Topology) jobObjects() []Object {
	const purpose = "routes the broker's own dead letters"
	dlx := t.deadExchange()
	ready := t.ReadyObjects()
	// A queue for retries comes first, because it proves to CheckOwnership that the others are the driver's.
	return slices.Concat(ready[1:], []Object{
		{Kind: KindExchange, Name: dlx, Purpose: purpose, Type: amqp091.ExchangeFanout},
		t.DeadQueue(),
		{Kind: KindBinding, Name: t.Dead, Purpose: purpose, Route: Route{Exchange: dlx}},
	}, ready[:1], t.routeObjects(t.Route, t.Queue, "routes new jobs"), t.routeObjects(t.DeadRoute, t.Dead, "routes dead letters"))
}

func (t Topology) deadExchange() string { return t.Prefix + ".dlx" }

// ReadyObjects describes ReadyQueues.
func (t Topology) ReadyObjects() []Object {
	queue := Object{Kind: KindQueue, Name: t.Queue, Purpose: "ready jobs", Arguments: t.jobArguments(), AsIs: t.AsIs}
	if t.SingleActive {
		queue.Arguments["x-single-active-consumer"] = true
	}
	// Producers that address the queue itself may declare it too, which fails if it has an argument that
	// they lack.
	if t.AsIs && len(t.Bindings) == 0 {
		clear(queue.Arguments)
	}
	maps.Copy(queue.Arguments, t.Arguments)
	if !t.Foreign {
		return []Object{queue}
	}
	queue.Purpose = "other programs' messages"
	return []Object{queue, {Kind: KindQueue, Name: t.Jobs(), Purpose: "retries and other jobs of this process", Arguments: t.jobArguments()}}
}

func (t Topology) routeObjects(r Route, queue, purpose string) []Object {
	if r.Exchange == "" {
		return nil
	}
	return []Object{
		{Kind: KindExchange, Name: r.Exchange, Purpose: purpose, Type: cmp.Or(t.exchangeType(r.Exchange), amqp091.ExchangeDirect), External: true},
		{Kind: KindBinding, Name: queue, Purpose: purpose, Route: r, External: true},
	}
}

func (t Topology) delayObjects() []Object {
	if t.Delay == DelayTTL {
		return []Object{{Kind: KindQueue, Name: t.TTLQueue, Purpose: "delayed jobs (an existing TTL queue)", External: true}}
	}
	objects := []Object{{Kind: KindQueue, Name: t.DelayQueue(), Purpose: "jobs that are due soon", Arguments: t.baseArguments()}}
	if t.Delay == DelayPlugin {
		exchange := t.PluginExchange()
		return append(objects,
			Object{Kind: KindExchange, Name: exchange, Purpose: "delayed jobs", Type: PluginExchangeType, Arguments: amqp091.Table{"x-delayed-type": amqp091.ExchangeDirect}},
			Object{Kind: KindBinding, Name: t.Jobs(), Purpose: "routes due jobs", Route: Route{exchange, t.Jobs()}},
			Object{Kind: KindBinding, Name: t.DelayQueue(), Purpose: "routes delays above 49 days", Route: Route{exchange, t.DelayQueue()}})
	}
	for _, step := range t.Ladder.Steps() {
		objects = append(objects, Object{Kind: KindQueue, Name: t.TierQueue(step), Purpose: "holds delayed jobs for " + units.FormatDuration(step), Arguments: t.tierArguments(step)})
	}
	return objects
}

func (t Topology) baseArguments() amqp091.Table {
	args := amqp091.Table{"x-queue-type": t.QueueType}
	if t.QueueType == Quorum {
		args["x-delivery-limit"] = int64(DeliveryLimit)
	}
	return args
}

func (t Topology) jobArguments() amqp091.Table {
	args := t.baseArguments()
	args["x-dead-letter-exchange"] = t.deadExchange()
	if t.Priorities && t.QueueType == Classic {
		args["x-max-priority"] = int64(maxPriority)
	}
	return args
}

// tierArguments make expired jobs move to the delay queue. Only quorum queues can do
// that at least once, and only with reject-publish.
func (t Topology) tierArguments(step time.Duration) amqp091.Table {
	args := t.baseArguments()
	args["x-message-ttl"] = step.Milliseconds()
	args["x-dead-letter-exchange"] = ""
	args["x-dead-letter-routing-key"] = t.DelayQueue()
	if t.QueueType == Quorum {
		args["x-dead-letter-strategy"] = "at-least-once"
		args["x-overflow"] = "reject-publish"
	}
	return args
}
