package kafka

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
	"github.com/goconsumer/consumer/transport/schema"
)

// This file has the topics of events, which belong to no process; see core.Binding.IsTopic.

// attributePrefix is that of the CloudEvents binding for Kafka.
const attributePrefix = "ce_"

const invalidTopicName = "is not a Kafka topic name: use up to 249 letters, digits, dots, _ and -"

func topicKeys() []schema.Key {
	keys := slices.DeleteFunc(configKeys(), func(key schema.Key) bool {
		return !slices.Contains([]string{"declare", "partitions", "replication", "compression", "oauth"}, key.Name)
	})
	keys = append(keys, schema.Key{Name: "partitioner", Type: schema.Enum(producer.Java, producer.Sarama, producer.Librdkafka), Default: producer.Java,
		Doc: "Client library whose default partition each key gets. All producers of a topic must agree, or the events of a key lose their order."})
	return []schema.Key{{Name: "kafka", Keys: keys, Doc: "Options of a topic on Kafka."}}
}

func configureTopic(p transport.Process) any {
	if !isTopicName(cmp.Or(transport.Get[string](p, "name"), p.Name())) {
		p.Errorf("name", invalidTopicName)
	}
	o := configureProducer(p)
	o.Partitioner = transport.Get[string](p, "kafka.partitioner")
	return o
}

// topicOptionsOf is optionsOf for a topic.
func (d *Driver) topicOptionsOf(b core.Binding) (Options, error) {
	given, err := core.OptionsOf(b, d.options)
	if err != nil {
		return given, err
	}
	o := Options{
		Declare: given.Declare, Partitions: given.Partitions, Replication: given.Replication, Partitioner: given.Partitioner,
		Compression: given.Compression, OAuth: given.OAuth,
	}
	login := given.SASL
	given.SASL = nil // A mechanism may have functions, which are never equal.
	if b.Options != nil && !reflect.DeepEqual(o, given) {
		return o, core.Setupf("topic %s has options of a process: a topic takes only Declare, Partitions, Replication, Partitioner, Compression, OAuth and SASL", b.Process)
	}
	if !isTopicName(b.Queue) {
		return o, core.Setupf("topic %s: %q %s", b.Process, b.Queue, invalidTopicName)
	}
	o.SASL = login
	o = o.withDefaults()
	return o, o.validate()
}

// subscribedOf returns the topics that a process subscribes to.
func (d *Driver) subscribedOf(b core.Binding, o Options) (subscribed []topics.Event, _ error) {
	if o.isStored {
		return slicex.Map(o.subscribed, func(name string) topics.Event { return topics.Event{Name: name, Declare: topics.DeclareNone} }), nil
	}
	for _, topic := range b.Topics {
		own, err := d.topicOptionsOf(topic)
		if err != nil {
			return nil, err
		}
		subscribed = append(subscribed, topics.Event{Name: topic.Queue, Declare: string(own.Declare), Partitions: own.Partitions, Replication: own.Replication})
	}
	return subscribed, nil
}

// topicPublisher produces events. Unlike a publisher, it cannot revive a job.
type topicPublisher struct {
	records *publisher
	// stopCleaning returns once the cleaning has ended.
	stopCleaning func()
}

func (d *Driver) openTopic(ctx context.Context, cfg *queue.Config) (core.PublishPort, error) {
	info, err := ensureToPublish(cfg, func(adm *cluster.Admin) (topics.Info, error) { return cfg.Event().Ensure(ctx, adm) })
	if err != nil {
		return nil, err
	}
	o, _ := d.optionsOf(cfg.Binding) // configOf has validated them.
	client := *cfg.Cluster
	client.Overrides = append(slices.Clone(client.Overrides), kgo.RecordPartitioner(producer.PartitionerOf(o.Partitioner)))
	sender := producer.NewSender(&client, cfg.Binding, nil, info.MaxBytes, producer.PublishTimeout)
	return topicPublisher{&publisher{driver: d, cfg: cfg, sender: sender}, startCleaning(ctx, cfg)}, nil
}

// Publish implements core.PublishPort.
func (p topicPublisher) Publish(ctx context.Context, msgs []core.Message) []error {
	if errs := brokerops.Refuse(msgs, brokerops.CheckEvent); errs != nil {
		return errs
	}
	return p.records.produce(ctx, slicex.Map(msgs, p.record))
}

func (p topicPublisher) record(m core.Message) *kgo.Record {
	r := newRecord(m)
	r.Topic = p.records.cfg.Topic
	event, ok := m.Native.(*brokerops.Event)
	if !ok {
		return r
	}
	r.Headers = make([]kgo.RecordHeader, 0, 1+len(event.Attributes)+len(event.Headers))
	message.AddHeader(r, "content-type", event.ContentType)
	for _, attribute := range event.Attributes {
		message.AddHeader(r, attributePrefix+attribute.Name, attribute.Value)
	}
	for _, h := range event.Headers {
		message.AddHeader(r, h.Name, h.Value)
	}
	return r
}

// Close implements core.PublishPort.
func (p topicPublisher) Close(ctx context.Context) error {
	p.stopCleaning()
	return p.records.Close(ctx)
}
