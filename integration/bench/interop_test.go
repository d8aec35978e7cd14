package main

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	amqp10 "github.com/Azure/go-amqp"
	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	wamqp "github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	wkafka "github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	"github.com/ThreeDotsLabs/watermill/message"
	cekafka "github.com/cloudevents/sdk-go/protocol/kafka_sarama/v2"
	"github.com/cloudevents/sdk-go/v2/binding"
	"github.com/cloudevents/sdk-go/v2/binding/format"
	"github.com/cloudevents/sdk-go/v2/binding/spec"
	"github.com/cloudevents/sdk-go/v2/event"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/kafka"
)

// These tests let other libraries read our events. They are here because this module may depend on those libraries.

var (
	kafkas  testkafka.Package
	rabbits testrabbit.Package
)

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "-child") { // A trial starts this program again.
		main()
		return
	}
	os.Exit(kafkas.Around(rabbits.Around(m)).Run())
}

const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

// forWatermill puts the id into the header from which watermill takes it.
var forWatermill = consumer.TopicConfig{Format: "raw", IDHeader: "_watermill_message_uuid"}

// beginInterop returns the context of a test. Call it after the servers have started.
func beginInterop(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func topicClient(t *testing.T, url, name string, topic consumer.TopicConfig) *consumer.Client {
	t.Helper()
	var driver core.Driver
	var err error
	if strings.HasPrefix(url, "amqp") {
		driver, err = amqp.Open(url, amqp.Options{})
	} else {
		driver, err = kafka.Open("kafka://"+url, kafka.Options{})
	}
	testenv.Must(t, err)
	topic.Name = name
	client := consumer.NewClient(driver, consumer.WithTopic("events", topic), consumer.WithoutStores(), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	t.Cleanup(func() {
		client.Close()
		testenv.Must(t, driver.Close(context.Background()))
	})
	return client
}

func publishEvent(t *testing.T, url, name string, topic consumer.TopicConfig) {
	t.Helper()
	_, err := topicClient(t, url, name, topic).Publish(t.Context(), "events", "order.paid", map[string]int{"n": 1},
		consumer.ID("e1"), consumer.Key("7"), consumer.Meta("tenant", "é"), consumer.Meta("traceparent", traceparent))
	testenv.Must(t, err)
}

func receiveOne(ctx context.Context, t *testing.T, messages <-chan *message.Message) *message.Message {
	t.Helper()
	select {
	case m := <-messages:
		m.Ack()
		return m
	case <-ctx.Done():
		t.Fatal("watermill has received nothing")
		return nil
	}
}

func checkWatermill(t *testing.T, m *message.Message, key string) {
	t.Helper()
	got := fmt.Sprintln(m.Metadata.Get("type"), m.UUID, key, m.Metadata.Get("tenant"), m.Metadata.Get("traceparent"), string(m.Payload))
	if want := fmt.Sprintln("order.paid e1 7 é", traceparent, `{"n":1}`); got != want {
		t.Errorf("watermill reads\n%swant\n%s", got, want)
	}
}

func TestWatermillReadsOurEventsOnKafka(t *testing.T) {
	t.Parallel()
	server := kafkas.Server(t)
	ctx, topic := beginInterop(t), server.Topic(t, 1)
	publishEvent(t, server.Addr, topic, forWatermill)
	config := wkafka.DefaultSaramaSubscriberConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	subscriber, err := wkafka.NewSubscriber(wkafka.SubscriberConfig{
		Brokers: server.Seeds(), Unmarshaler: wkafka.DefaultMarshaler{}, OverwriteSaramaConfig: config,
	}, watermill.NopLogger{})
	testenv.Must(t, err)
	defer subscriber.Close()
	messages, err := subscriber.Subscribe(ctx, topic)
	testenv.Must(t, err)
	m := receiveOne(ctx, t, messages)
	key, _ := wkafka.MessageKeyFromCtx(m.Context())
	checkWatermill(t, m, string(key))
}

func TestWatermillReadsOurEventsOnRabbitMQ(t *testing.T) {
	t.Parallel()
	vhost := rabbits.Server(t, testrabbit.V3).Vhost(t)
	ctx := beginInterop(t)
	// Watermill's default is a fanout exchange, which a topic uses as it is.
	subscriber, err := wamqp.NewSubscriber(wamqp.NewDurablePubSubConfig(vhost.URL, wamqp.GenerateQueueNameTopicName), watermill.NopLogger{})
	testenv.Must(t, err)
	defer subscriber.Close()
	messages, err := subscriber.Subscribe(ctx, "orders")
	testenv.Must(t, err)
	publishEvent(t, vhost.URL, "orders", forWatermill)
	m := receiveOne(ctx, t, messages)
	checkWatermill(t, m, m.Metadata.Get("key"))
}

func TestKeysGetThePartitionsOfSarama(t *testing.T) {
	t.Parallel()
	const keys, partitions = 1000, 7 // A power of two would hide the sign of a hash.
	server := kafkas.Server(t)
	topic := server.Topic(t, partitions)
	var theirs []*sarama.ProducerMessage
	var ours []consumer.Request
	for i := range keys {
		key := strings.Repeat("é", i%5) + fmt.Sprint(i*i)
		theirs = append(theirs, &sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder("theirs")})
		ours = append(ours, consumer.Request{Type: "order.paid", Options: []consumer.PublishOption{consumer.Key(key)}})
	}
	producer, err := sarama.NewSyncProducer(server.Seeds(), wkafka.DefaultSaramaSyncPublisherConfig())
	testenv.Must(t, err)
	defer producer.Close()
	testenv.Must(t, producer.SendMessages(theirs))
	client := topicClient(t, server.Addr, topic, consumer.TopicConfig{DriverOptions: kafka.Options{Partitioner: "sarama"}})
	_, err = client.PublishBatch(t.Context(), "events", ours)
	testenv.Must(t, err)
	records, places := server.Records(t, topic), map[string]bool{}
	for _, r := range records {
		places[fmt.Sprint(r.Partition, r.Key)] = true
	}
	if len(records) != 2*keys || len(places) != keys {
		t.Errorf("of %d records, %d keys are in two partitions", len(records), len(places)-keys)
	}
}

func inEitherMode(t *testing.T, test func(*testing.T, consumer.TopicConfig)) {
	t.Parallel()
	for mode, isStructured := range map[string]bool{"binary": false, "structured": true} {
		t.Run(mode, func(t *testing.T) { test(t, consumer.TopicConfig{Format: "cloudevents", Structured: isStructured}) })
	}
}

func checkCloudEvent(t *testing.T, e *event.Event) {
	t.Helper()
	testenv.Must(t, e.Validate())
	extensions := map[string]any{"partitionkey": "7", "tenant": "é", "traceparent": traceparent}
	got := fmt.Sprintln(e.Type(), e.ID(), e.Source(), e.DataContentType(), string(e.Data()))
	if got != fmt.Sprintln(`order.paid e1 /events application/json {"n":1}`) || !maps.Equal(e.Extensions(), extensions) || e.Time().IsZero() {
		t.Errorf("the SDK reads %s", e)
	}
}

func TestCloudEventsSDKReadsOurEventsOnKafka(t *testing.T) {
	inEitherMode(t, func(t *testing.T, config consumer.TopicConfig) {
		server := kafkas.Server(t)
		ctx, topic := beginInterop(t), server.Topic(t, 1)
		publishEvent(t, server.Addr, topic, config)
		reader, err := sarama.NewConsumer(server.Seeds(), nil)
		testenv.Must(t, err)
		defer reader.Close()
		partition, err := reader.ConsumePartition(topic, 0, sarama.OffsetOldest)
		testenv.Must(t, err)
		defer partition.Close()
		select {
		case record := <-partition.Messages():
			e, err := binding.ToEvent(ctx, cekafka.NewMessageFromConsumerMessage(record))
			testenv.Must(t, err)
			for _, addedBySDK := range []string{"kafkatopic", "kafkapartition", "kafkaoffset"} {
				e.SetExtension(addedBySDK, nil)
			}
			checkCloudEvent(t, e)
		case <-ctx.Done():
			t.Fatal("there is no record")
		}
	})
}

func TestCloudEventsSDKReadsOurEventsOverAMQP10(t *testing.T) {
	inEitherMode(t, func(t *testing.T, config consumer.TopicConfig) {
		server := rabbits.Server(t, testrabbit.V4)
		ctx, vhost := beginInterop(t), server.Vhost(t)
		channel, err := vhost.Connect(t).Channel()
		testenv.Must(t, err)
		_, err = channel.QueueDeclare("theirs", true, false, false, false, nil)
		testenv.Must(t, err)
		testenv.Must(t, channel.QueueBind("theirs", "order.*", "amq.topic", false, nil))
		publishEvent(t, vhost.URL, "amq.topic", config)

		conn, err := amqp10.Dial(ctx, server.URL(), &amqp10.ConnOptions{HostName: "vhost:" + vhost.Name})
		testenv.Must(t, err)
		defer conn.Close()
		session, err := conn.NewSession(ctx, nil)
		testenv.Must(t, err)
		receiver, err := session.NewReceiver(ctx, "/queues/theirs", nil)
		testenv.Must(t, err)
		m, err := receiver.Receive(ctx, nil)
		testenv.Must(t, err)
		checkCloudEvent(t, eventOf(t, m))
	})
}

// eventOf hands the sections of a message to the SDK, as the AMQP binding of CloudEvents says.
func eventOf(t *testing.T, m *amqp10.Message) *event.Event {
	t.Helper()
	e := &event.Event{}
	if structured := format.Lookup(*m.Properties.ContentType); structured != nil {
		testenv.Must(t, structured.Unmarshal(m.GetData(), e))
		return e
	}
	versions := spec.WithPrefix("cloudEvents:")
	version := versions.Version(fmt.Sprint(m.ApplicationProperties[versions.PrefixedSpecVersionName()]))
	if version == nil {
		t.Fatalf("the message has no specversion among %v", m.ApplicationProperties)
	}
	e.Context = version.NewContext()
	for name, value := range m.ApplicationProperties {
		testenv.Must(t, version.SetAttribute(e.Context, name, value))
	}
	e.SetDataContentType(*m.Properties.ContentType)
	e.DataEncoded = m.GetData()
	return e
}
