package amqp

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
	"github.com/goconsumer/consumer/transport/internal/delaytiers"
)

// QueueType is the x-queue-type of the queues that the driver declares.
type QueueType string

// Queue types.
const (
	QueueQuorum  QueueType = "quorum"
	QueueClassic QueueType = "classic"
)

// Declare selects how the driver treats queues and exchanges at start.
type Declare string

const (
	// DeclareAuto declares all queues and exchanges. Existing ones must match the config.
	DeclareAuto Declare = "auto"
	// DeclareMissing uses existing queues and exchanges as they are and creates the rest.
	DeclareMissing Declare = "missing"
	// DeclarePassive checks that the queues exist and uses them as they are.
	DeclarePassive Declare = "passive"
	// DeclareNone neither declares nor checks.
	DeclareNone Declare = "none"
)

// DelayMode selects where delayed jobs wait.
type DelayMode string

// Delay modes.
const (
	DelayTiers  DelayMode = "tiers"
	DelayPlugin DelayMode = "plugin"
	DelayTTL    DelayMode = "ttl"
)

// Options configures a process on RabbitMQ. A topic takes only Declare and ConfirmTimeout. Zero fields take the stated defaults.
type Options struct {
	// QueueType is the type of the declared queues. The default is quorum.
	QueueType QueueType
	// Declare says how queues and exchanges are treated at start. The default is auto, but a queue of other
	// programs' messages is used as it is.
	Declare Declare
	// Exchange receives published jobs. Without it, they go through the default exchange.
	Exchange string
	// RoutingKey is the routing key of published jobs. The default is the queue's name.
	RoutingKey string
	// Arguments override the job queue's arguments. The values are numbers, strings or booleans.
	Arguments map[string]any
	// Bindings route messages from exchanges to the queue.
	Bindings []Binding
	// DeadExchange receives dead letters. Without it, they go straight to DeadQueue.
	DeadExchange string
	// DeadRoutingKey is the routing key of dead letters in DeadExchange. The default is DeadQueue.
	DeadRoutingKey string
	// DeadQueue holds the dead letters. The default is the queue's name followed by ".dead".
	DeadQueue string
	// OwnPrefix is put before the names of the queues and exchanges that the driver adds.
	OwnPrefix string
	// Delay selects where delayed jobs wait. The default is tiers.
	Delay DelayMode
	// DelayQueue is the existing queue that holds retries if Delay is ttl.
	DelayQueue string
	// DelayTiers are the waiting times of the delay queues if Delay is tiers. The default is 10s, 1m, 10m, 1h and 24h.
	DelayTiers []time.Duration
	// Prefetch limits the unacknowledged messages. By default it starts at the concurrency and
	// follows the observed job duration.
	Prefetch int
	// ConfirmTimeout is how long a publish may wait for the broker's confirm;
	// default 5s.
	ConfirmTimeout time.Duration

	// Management is the optional base URL of the broker's HTTP API, which shows policies and
	// unacknowledged messages. The login defaults to that of the AMQP URL. Only Open reads it.
	Management string

	// TLS applies to an amqps URL and to an https Management. The default trusts the system's CAs. Only Open reads it.
	TLS *tls.Config
	// Credentials supply the password of each new connection; see [transport.PasswordFunc]. Only Open reads them.
	Credentials *transport.Credentials `json:"-"`

	// Config reuses an application's amqp091 settings, such as SASL, Dial and Properties.
	// Fields that are set override the URL. Recovery is ignored, because the driver
	// reconnects by itself. Only Open reads it.
	Config *amqp091.Config `json:"-"`

	// topics are the bindings to core.Binding.Topics, which optionsOf sets.
	topics []topology.Binding
	// isStored is set by OptionsAt. Bindings then has those to the topics of that address.
	isStored bool
}

// withDefaults leaves QueueType and Declare to newTopology, for which it matters whether they are set.
func (o Options) withDefaults() Options {
	o.Delay = cmp.Or(o.Delay, DelayTiers)
	o.ConfirmTimeout = cmp.Or(o.ConfirmTimeout, 5*time.Second)
	return o
}

// maxHeld limits the smallest tier. Shorter waits are spent unacknowledged, so it must stay well
// below the default consumer_timeout.
const maxHeld = 10 * time.Minute

func (o Options) check() error {
	switch {
	case !slices.Contains([]QueueType{"", QueueQuorum, QueueClassic}, o.QueueType):
		return core.SetupKeyf("amqp.queue_type", "amqp.queue_type %q is unknown: use quorum or classic", o.QueueType)
	case !slices.Contains([]Declare{"", DeclareAuto, DeclareMissing, DeclarePassive, DeclareNone}, o.Declare):
		return core.SetupKeyf("amqp.declare", "amqp.declare %q is unknown: use auto, missing, passive or none", o.Declare)
	case o.Delay != DelayTiers && o.Delay != DelayPlugin && o.Delay != DelayTTL:
		return core.SetupKeyf("amqp.delay", "amqp.delay %q is unknown: use tiers, plugin or ttl", o.Delay)
	case o.Prefetch < 0 || o.Prefetch > 65535:
		return core.SetupKeyf("amqp.prefetch", "amqp.prefetch is %d: set 1 to 65535, or 0 for the default", o.Prefetch)
	case o.RoutingKey != "" && o.Exchange == "":
		return core.SetupKeyf("amqp.routing_key", "amqp.routing_key needs amqp.exchange")
	case o.DeadRoutingKey != "" && o.DeadExchange == "":
		return core.SetupKeyf("amqp.dead_routing_key", "amqp.dead_routing_key needs amqp.dead_exchange")
	case o.Delay == DelayTTL && o.DelayQueue == "":
		return core.SetupKeyf("amqp.delay", "amqp.delay: ttl needs amqp.delay_queue, the existing queue that holds retries")
	case o.ConfirmTimeout < 0:
		return core.Setupf("the confirm timeout is %s: set a positive one", o.ConfirmTimeout)
	}
	if ladder, err := o.ladder(); err != nil {
		return core.Setupf("%v: write delay_tiers as a list like [10s, 1m, 10m]", err)
	} else if smallest := ladder.Steps()[0]; smallest > maxHeld {
		return core.Setupf("the smallest of delay_tiers is %s: jobs with a shorter delay stay unacknowledged, and consumer_timeout defaults to 30m; add a tier of at most %s", units.FormatDuration(smallest), units.FormatDuration(maxHeld))
	}
	// An earlier release may have stored a binding that can never match.
	if i, err := checkBindings(o.Bindings); err != nil && !o.isStored {
		return core.SetupKeyf("amqp.bindings", "amqp.bindings[%d] %v", i, err)
	}
	for name, value := range o.Arguments {
		if _, err := argument(value); err != nil {
			return core.SetupKeyf("amqp.arguments", "amqp.arguments: %s: %v", name, err)
		}
	}
	return nil
}

// argument converts a queue argument to a type that an AMQP table can hold.
func argument(value any) (any, error) {
	switch v := value.(type) {
	case bool, string, int64, float64:
		return v, nil
	case int:
		return int64(v), nil
	case int32:
		return int64(v), nil
	case uint64:
		if v > 1<<63-1 {
			return nil, fmt.Errorf("%d is too large", v)
		}
		return int64(v), nil
	}
	return nil, fmt.Errorf("a value of type %T is not a number, string or boolean", value)
}

// prefetch is the limit of a source whose prefetch does not adapt.
func (o Options) prefetch(b core.Binding) int {
	if b.Ordering == core.OrderingQueue {
		return 1
	}
	if o.Prefetch > 0 {
		return o.Prefetch
	}
	return max(2*b.Concurrency, 64) + 2*b.BulkSize
}

// checkBulk refuses a prefetch with which no batch could fill, so that each would wait in vain.
func (o Options) checkBulk(b core.Binding) error {
	switch {
	case b.BulkSize <= o.prefetch(b):
		return nil
	case b.Ordering == core.OrderingQueue:
		return core.SetupKeyf("ordering", "process %s: a bulk handler cannot be combined with ordering: queue, for which RabbitMQ delivers one job at a time", b.Process)
	}
	return core.SetupKeyf("amqp.prefetch", "process %s: the bulk size %d is larger than amqp.prefetch %d: raise amqp.prefetch or remove it", b.Process, b.BulkSize, o.Prefetch)
}

// ladder returns the delay tiers.
func (o Options) ladder() (tier.Ladder, error) {
	if len(o.DelayTiers) == 0 {
		return tier.NewLadder(delaytiers.Default())
	}
	return tier.NewLadder(o.DelayTiers)
}
