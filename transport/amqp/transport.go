package amqp

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/internal/delaytiers"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
	"github.com/goconsumer/consumer/transport/schema"
)

// Transport makes RabbitMQ selectable in a config file.
func Transport() transport.Transport {
	return transport.Transport{
		Name:           "amqp",
		Title:          "RabbitMQ",
		Schemes:        []string{"amqp", "amqps"},
		TLSSchemes:     map[string]string{"amqp": "amqps"},
		Credentials:    true,
		CheckURL:       checkURL,
		Keys:           []schema.Key{delaytiers.Key(), ownprefix.Key(), {Name: "amqp", Keys: configKeys(), Doc: "Options of a process on RabbitMQ."}},
		Configure:      configure,
		TopicKeys:      topicKeys(),
		ConfigureTopic: configureTopic,
		QueueName:      queueName(maxQueueName),
		Management:     true,
		Traits:         transport.Traits{LateCounts: true, NoCountIfMissing: true},
		Open: func(e transport.Endpoint) (core.Driver, error) {
			return Open(e.URL, Options{TLS: e.TLS, Credentials: e.Credentials, Management: e.Management})
		},
	}
}

// maxQueueName leaves room for the longest suffix, that of a marker queue, in AMQP's 255 bytes.
const maxQueueName = 222

// queueName accepts any UTF-8 name except control characters, some of which the broker strips.
func queueName(limit int) *schema.Type {
	return schema.Checked(func(name string) error {
		if name == "" || len(name) > limit || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
			return fmt.Errorf("must be 1 to %d bytes of UTF-8 without control characters", limit)
		}
		return nil
	})
}

func configKeys() []schema.Key {
	return []schema.Key{
		{Name: "queue_type", Type: schema.Enum("quorum", "classic"), Doc: "Type of the declared queues. The default is quorum."},
		{Name: "declare", Type: schema.Enum("auto", "missing", "passive", "none"),
			Doc: "Which missing queues and exchanges are created: all with `auto` and `missing`, only delay queues with `passive`, and nothing with `none`. Only `auto` requires existing ones to match the config. " +
				"The default is `auto`, but an existing queue of other programs' messages must match only if you set `auto` explicitly."},
		{Name: "delay", Type: schema.Enum("tiers", "plugin", "ttl"), Default: "tiers", Doc: "Where delayed jobs wait."},
		{Name: "delay_queue", Type: queueName(message.MaxShortString), Doc: "Existing TTL queue for delay: ttl."},
		{Name: "prefetch", Type: schema.Int(0, math.MaxUint16), Default: 0, Doc: "Unacknowledged messages per replica. With 0, the prefetch adapts to how long jobs take."},
		{Name: "exchange", Type: schema.NonEmpty(), Doc: "Exchange for published jobs, instead of the default exchange."},
		{Name: "routing_key", Type: schema.String(), Doc: "Routing key of published jobs. The default is the queue name."},
		{Name: "arguments", Doc: "Arguments of the job queue.",
			Each: &schema.Key{Name: "queue argument", NameType: schema.Checked(validateArgumentName), Type: scalarType()}},
		bindingsKey(),
		{Name: "dead_exchange", Type: schema.NonEmpty(), Doc: "Exchange for dead letters."},
		{Name: "dead_routing_key", Type: schema.String(), Doc: "Routing key in dead_exchange. The default is dead_queue."},
		{Name: "dead_queue", Type: queueName(maxQueueName), Doc: "Dead-letter queue. The default is QUEUE.dead, or PREFIX.from.QUEUE.dead with own_prefix."},
	}
}

func configure(p transport.Process) any {
	if !hasForeignFormat(p) { // otherwise the queue's type is detected, and its arguments are its owner's
		p.SetDefault("amqp.queue_type", string(QueueQuorum))
		p.SetDefault("amqp.declare", string(DeclareAuto))
	}
	o := Options{
		QueueType:      QueueType(transport.Get[string](p, "amqp.queue_type")),
		Declare:        Declare(transport.Get[string](p, "amqp.declare")),
		Delay:          DelayMode(transport.Get[string](p, "amqp.delay")),
		DelayQueue:     transport.Get[string](p, "amqp.delay_queue"),
		DelayTiers:     delaytiers.Get(p),
		Prefetch:       transport.Get[int](p, "amqp.prefetch"),
		Exchange:       transport.Get[string](p, "amqp.exchange"),
		RoutingKey:     transport.Get[string](p, "amqp.routing_key"),
		Arguments:      transport.Get[map[string]any](p, "amqp.arguments"),
		Bindings:       configureBindings(p),
		DeadExchange:   transport.Get[string](p, "amqp.dead_exchange"),
		DeadRoutingKey: transport.Get[string](p, "amqp.dead_routing_key"),
		DeadQueue:      transport.Get[string](p, "amqp.dead_queue"),
		OwnPrefix:      transport.Get[string](p, "own_prefix"),
	}
	validateRouting(p, o)
	validateDelay(p, o)
	validateArguments(p, o)
	levels := transport.Get[string](p, "priority") == string(core.PriorityLevels)
	if levels && o.QueueType != QueueClassic && !slices.Contains(transport.List[string](p, "accept"), "priority") {
		p.Warnf("priority", "needs RabbitMQ 4.3 on a quorum queue; for older servers set amqp.queue_type: classic, or agree to the two weighted levels of 4.0 with accept: [priority]")
	}
	if ordering := core.Ordering(transport.Get[string](p, "ordering")); ordering == core.OrderingKey || ordering == core.OrderingPartition {
		p.Errorf("ordering", "cannot be %s on RabbitMQ: use queue (one job of the whole queue at a time) or none", ordering)
	}
	mayOvertake := transport.Get[string](p, "retry_order") != "" || slices.Contains(transport.List[string](p, "accept"), "order")
	if transport.Get[string](p, "ordering") == string(core.OrderingQueue) && !mayOvertake {
		p.Unsupportedf("ordering", "is queue, but on RabbitMQ later jobs overtake a retry: set retry_order to relaxed if they may, or use ordering: key on PostgreSQL, Redis or Kafka")
	}
	return o
}

func hasForeignFormat(p transport.Process) bool {
	return !slices.Contains([]string{"", "job", "delayqueue"}, transport.Get[string](p, "format"))
}

func validateRouting(p transport.Process, o Options) {
	queue := transport.Get[string](p, "queue")
	if o.RoutingKey != "" && o.Exchange == "" {
		p.Errorf("amqp.routing_key", "has no effect without amqp.exchange: name the exchange, or leave it out")
	}
	if o.DeadRoutingKey != "" && o.DeadExchange == "" {
		p.Errorf("amqp.dead_routing_key", "has no effect without amqp.dead_exchange: name the exchange, or leave it out")
	}
	if o.DeadQueue != "" && o.DeadQueue == queue {
		p.Errorf("amqp.dead_queue", "is the job queue, so dead letters would run again: name another queue")
	}
	if o.DelayQueue != "" && (o.DelayQueue == queue || o.DelayQueue == o.DeadQueue) {
		p.Errorf("amqp.delay_queue", "is also the job queue or the dead-letter queue: name the queue with TTL and DLX that holds retries")
	}
}

func validateDelay(p transport.Process, o Options) {
	switch {
	case o.Delay != DelayTTL:
		p.Warnf("amqp.delay_queue", "has no effect without amqp.delay: ttl")
	case hasForeignFormat(p):
		p.Errorf("amqp.delay", "is ttl, which would return retries to the queue of other programs' messages: use tiers")
	case o.DelayQueue == "":
		p.Errorf("amqp.delay", "is ttl, which needs amqp.delay_queue: the existing queue with TTL and DLX that holds retries")
	case !slices.Contains(transport.List[string](p, "accept"), "delay"):
		p.Errorf("amqp.delay", "is ttl, where a job waits behind ones that are due later: agree with accept: [delay], or use tiers")
	}
	if o.Delay != DelayTiers {
		p.Warnf("delay_tiers", "has no effect with amqp.delay: %s", o.Delay)
	}
}

func validateArguments(p transport.Process, o Options) {
	for name, value := range o.Arguments {
		key := "amqp.arguments." + name
		switch {
		case name == "x-queue-type":
			p.Errorf(key, "is set by amqp.queue_type: write it there")
		case name == "x-max-priority" && o.QueueType == QueueQuorum:
			p.Errorf(key, "needs amqp.queue_type: classic")
		case name == "x-delivery-limit" && o.QueueType == QueueClassic:
			p.Errorf(key, "needs amqp.queue_type: quorum")
		case name == "x-delivery-limit" && value == int64(-1):
			p.Errorf(key, "is -1, which RabbitMQ before 4.0 reads as 0 and then drops every requeued job; omit it for the default of 1000000")
		}
	}
}

// validateArgumentName rejects likely typos, because RabbitMQ silently ignores
// arguments that it does not know.
func validateArgumentName(name string) error {
	known := []string{
		"x-consumer-timeout", "x-dead-letter-exchange", "x-dead-letter-routing-key", "x-dead-letter-strategy",
		"x-delivery-limit", "x-expires", "x-max-in-memory-bytes", "x-max-in-memory-length", "x-max-length",
		"x-max-length-bytes", "x-max-priority", "x-message-ttl", "x-overflow", "x-queue-leader-locator",
		"x-queue-master-locator", "x-queue-mode", "x-queue-type", "x-queue-version", "x-quorum-initial-group-size",
		"x-single-active-consumer", "ha-mode", "ha-params", "ha-sync-mode",
	}
	if name == "" || len(name) > 255 {
		return errors.New("must be 1 to 255 characters")
	}
	if best, near := nearest.Of(name, known); near && best != name {
		return fmt.Errorf("%q is unknown to RabbitMQ; did you mean %q?", name, best)
	}
	return nil
}

// scalarType keeps its YAML type and produces an int64, a bool or a string.
func scalarType() *schema.Type {
	return &schema.Type{Kind: valuekind.Scalar, Parse: func(text string) (any, error) {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return n, nil
		}
		switch text {
		case "true", "True", "TRUE":
			return true, nil
		case "false", "False", "FALSE":
			return false, nil
		}
		if _, err := strconv.ParseFloat(text, 64); err == nil {
			return nil, errors.New("must be a whole number, true, false or a text; write a text that looks like a number in quotes")
		}
		return text, nil
	}}
}
