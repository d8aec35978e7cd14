package producers

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// variant is a handler with further settings.
type variant struct {
	handler
	tracked  bool   // with tracking and idempotency
	settings string // of the process
}

func TestEveryProducerGoesThroughARetryADeadLetterAndAReplay(t *testing.T) {
	begin(t)
	var (
		plainGo, trackedGo    = variant{handler: inGo}, variant{handler: inGo, tracked: true}
		python, trackedPython = variant{handler: inPython}, variant{handler: inPython, tracked: true}
		node, trackedNode     = variant{handler: inNode}, variant{handler: inNode, tracked: true}
		php, trackedPHP       = variant{handler: inPHP}, variant{handler: inPHP, tracked: true}
		isolatedGo            = variant{handler: inGo, settings: "isolation: os"}
		endpoint, command     = variant{handler: overHTTP}, variant{handler: asCommand, settings: "concurrency: 1"}
	)
	for _, c := range []struct {
		producer, broker string
		publish          func(*testing.T, e2e.Broker) feed
		variants         []variant
	}{
		{"DebeziumWithSchemas", "Kafka", debeziumFeed(true), []variant{trackedGo, node}},
		{"DebeziumWithoutSchemas", "Kafka", debeziumFeed(false), []variant{plainGo, php}},
		{"Avro", "Kafka", avroFeed, []variant{isolatedGo, trackedNode}},
		{"Protobuf", "Kafka", protobufFeed, []variant{plainGo, python}},
		{"TypedProtobuf", "Kafka", moneyFeed, []variant{trackedGo}},
		{"JSONSchema", "Kafka", jsonSchemaFeed, []variant{plainGo, php}},
		{"Celery", "RabbitMQ", celeryFeed, []variant{trackedGo, python}},
		{"Celery", "Redis", celeryFeed, []variant{plainGo, trackedPython}},
		{"BinaryCloudEvents", "Kafka", binaryEvents, []variant{plainGo, trackedPHP, endpoint}},
		{"BinaryCloudEvents", "RabbitMQ", binaryEvents, []variant{plainGo, node}},
		{"StructuredCloudEvents", "Kafka", structuredEvents, []variant{plainGo, python}},
		{"StructuredCloudEvents", "RabbitMQ", structuredEvents, []variant{plainGo, php, command}},
		{"StructuredCloudEvents", "Redis", structuredEvents, []variant{trackedGo, node}},
		{"Sidekiq", "Redis", sidekiqFeed, []variant{plainGo, node}},
		{"Symfony", "RabbitMQ", symfonyFeed, []variant{plainGo, trackedPHP}},
	} {
		t.Run(c.producer+"On"+c.broker, func(t *testing.T) {
			t.Parallel()
			publish := func(t *testing.T) (e2e.Broker, feed) {
				b := openBroker(t, c.broker)
				return b, c.publish(t, b)
			}
			// On Kafka the variants are groups on the same topics. Each counts its runs, and so would
			// notice another's retries and replays.
			if c.broker == "Kafka" {
				b, f := publish(t)
				publish = func(*testing.T) (e2e.Broker, feed) { return b, f }
			}
			for _, v := range c.variants {
				t.Run(v.name, func(t *testing.T) {
					t.Parallel()
					b, f := publish(t)
					v.run(t, b, f)
				})
			}
		})
	}
}

func (v variant) run(t *testing.T, b e2e.Broker, f feed) {
	s := newSite(t, b, v.handler, f.config)
	s.set(v.settings)
	if v.tracked {
		s.track()
	}
	s.retryAndReplay(f.jobs)
	for in, n := range f.inboxes {
		in.t = t
		in.checkNothingAdded(n)
	}
	if v.tracked {
		complete, ran := slices.Sorted(slices.Values(s.Tracked("complete"))), slices.Compact(slices.Sorted(slices.Values(s.ids())))
		if !slices.Equal(complete, ran) {
			t.Errorf("the complete records are %v, want %v", complete, ran)
		}
	}
}

// track turns on tracking and idempotency, with a Redis of their own.
func (s *site) track() {
	s.T.Helper()
	s.add(fmt.Sprintf("{transports: {store: {url: %q}}, tracking: {transport: store}, state: {transport: store}}", testredis.Start(s.T).URL()))
	s.set("idempotency: {ttl: 1h}")
}
