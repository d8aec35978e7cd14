package kafka

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// configOf validates a binding and resolves its options into the settings that the internal
// packages use. The config is never nil, and the error is a *core.SetupError.
func (d *Driver) configOf(b core.Binding) (*queue.Config, error) {
	o, err := d.optionsOf(b)
	err = cmp.Or(err, b.Validate())
	if err != nil {
		return &queue.Config{}, err
	}
	subscribed, err := d.subscribedOf(b, o)
	if err != nil {
		return &queue.Config{}, err
	}
	ladder, _ := o.ladder() // validated by optionsOf
	cfg := &queue.Config{
		Set: topics.Set{
			Topic: b.Queue, Group: cmp.Or(o.Group, b.Process), Ladder: ladder, Accept: b.Accept,
			OwnPrefix: o.OwnPrefix, Topics: o.Topics, Subscribed: subscribed, Foreign: b.Content == core.ContentForeign,
			Declare: string(o.Declare), Partitions: o.Partitions, Replication: o.Replication,
		},
		Cluster: d.clusterOf(o), Binding: b, Remembered: o.remembered, GroupIsDefault: o.Group == "",
		Share: o.Mode == ModeShare, NextProtocol: o.Protocol == ProtocolNext,
		StartLatest: o.Start == StartLatest, StartTime: o.Start.time(), Strict: strictnessOf(b, o),
		Window: o.Window, SessionTimeout: o.SessionTimeout, RebalanceTimeout: o.RebalanceTimeout, RiskInterval: d.riskInterval,
	}
	cfg.Shared = d.logins.of(b, o, cfg.Cluster)
	cfg.Subscription = subscriptionOf(cfg, o)
	if o.TopicPattern != "" {
		cfg.Pattern, _ = topics.CompilePattern(o.TopicPattern) // validated by optionsOf
	}
	if o.StaticID != "" {
		cfg.InstanceID = fmt.Sprintf("%s-%d", o.StaticID, b.Replica)
	}
	if key, problem, found := namesProblem(cfg.Set); found && !b.IsTopic {
		return cfg, core.SetupKeyf(key, "process %s: %s %s", b.Process, key, problem)
	}
	if cfg.Share && b.Ordering != "" && b.Ordering != core.OrderingNone {
		return cfg, core.SetupKeyf("kafka.mode", "process %s: ordering cannot be %s with kafka.mode: share, which keeps no order: set ordering: none, or use kafka.mode: group", b.Process, b.Ordering)
	}
	return cfg, nil
}

func strictnessOf(b core.Binding, o Options) queue.Strictness {
	switch {
	case o.RetryOrder == core.RetryRelaxed && b.RetryOrderIsAssumed:
		return queue.StrictNone
	case o.RetryOrder == core.RetryStrict || b.RetryOrder == core.RetryStrict:
		return queue.StrictAll
	case b.RetryOrderIsAssumed && b.Ordering == core.OrderingKey:
		return queue.StrictOwn
	}
	return queue.StrictNone
}

// subscription is the value of queue.Config.Subscription.
type subscription struct {
	options Options
	queue   string
	named   []string
	content core.Content
	accept  []string
	strict  queue.Strictness
	// strictBy is the ordering if it is strict.
	strictBy core.Ordering
}

func subscriptionOf(cfg *queue.Config, o Options) subscription {
	// A source adopts a new window. The others apply only to new topics and groups.
	o.Window = 0
	o.Partitions = 0
	o.Replication = 0
	o.Start = ""
	o.Group = cfg.Group
	s := subscription{options: o, queue: cfg.Topic, named: cfg.Named(), content: cfg.Binding.Content, accept: cfg.Accept, strict: cfg.Strict}
	if cfg.Strict != queue.StrictNone {
		s.strictBy = cfg.Binding.Ordering
	}
	return s
}

// consumerConfigOf is configOf with the check that only a source needs.
func (d *Driver) consumerConfigOf(b core.Binding) (*queue.Config, error) {
	cfg, err := d.configOf(b)
	if err == nil && b.IsTopic {
		err = core.Setupf("topic %s has no group to read it: subscribe a process to it", b.Process)
	}
	if err == nil && cfg.Strict == queue.StrictAll && b.Ordering != core.OrderingKey && b.Ordering != core.OrderingPartition {
		err = core.SetupKeyf("kafka.retry_order", "process %s: kafka.retry_order: strict requires an ordering: set ordering to key or partition, or remove retry_order", b.Process)
	}
	return cfg, err
}

// optionsOf returns the binding's options, or the driver's if it has none.
func (d *Driver) optionsOf(b core.Binding) (Options, error) {
	if b.IsTopic {
		return d.topicOptionsOf(b)
	}
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return o, err
	}
	if b.Options != nil && o.Partitioner != "" {
		return o, core.Setupf("process %s has a Partitioner, which only a topic takes", b.Process)
	}
	o = o.withDefaults()
	return o, o.validate()
}

// clusterOf returns the connection settings for a binding's options. SASL and compression fall
// back to the driver's options.
func (d *Driver) clusterOf(own Options) *cluster.Config {
	config := d.cluster
	for _, o := range []Options{d.options, own} {
		if o.SASL != nil {
			config.SASL = o.SASL
		} else if o.OAuth.TokenFile != "" || len(o.OAuth.TokenCommand) > 0 {
			config.SASL = d.tokens.Mechanism(o.OAuth.TokenFile, o.OAuth.TokenCommand, o.OAuth.Extensions)
		}
		if codec, ok := codecOf(o.Compression); ok {
			// A compressor would take precedence over the codec.
			config.Overrides = []kgo.Opt{kgo.WithCompressor(nil), kgo.ProducerBatchCompression(codec)}
		}
	}
	return &config
}

func codecOf(name string) (codec kgo.CompressionCodec, ok bool) {
	codec, ok = map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[name]
	return codec, ok
}
