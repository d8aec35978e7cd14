package producers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/all"
)

// topicClient publishes to the topic events, which has the given further keys.
func topicClient(t *testing.T, b e2e.Broker, keys string) *consumer.Client {
	t.Helper()
	l := e2e.NewBareLab(t, b)
	l.Configure(fmt.Sprintf("transports: {main: {url: %q}}\ntopics: {events: {transport: main, name: %s, %s}}\n", b.URL(), b.Queue("events"), keys))
	return l.Connect(all.Transports())
}

func TestCloudEventsSDKForPythonReadsOurEvents(t *testing.T) {
	begin(t)
	for _, broker := range []string{"RabbitMQ", "Kafka"} {
		for _, mode := range []string{"binary", "structured"} {
			t.Run(broker+"/"+mode, func(t *testing.T) {
				t.Parallel()
				b := openBroker(t, broker)
				if rabbit, ok := b.(*e2e.RabbitMQ); ok {
					_, channel := rabbit.Dial(t)
					_, err := channel.QueueDeclare("events", true, false, false, false, nil)
					testenv.Must(t, err)
					testenv.Must(t, channel.ExchangeDeclare("events", "topic", true, false, false, false, nil))
					testenv.Must(t, channel.QueueBind("events", "order.*", "events", false, nil))
				}
				client := topicClient(t, b, "format: cloudevents, cloudevents: {source: /shop, mode: "+mode+"}")
				id, err := client.Publish(t.Context(), "events", "order.paid", map[string]int{"n": 1}, consumer.Key("7"), consumer.Meta("tenant", "é"))
				testenv.Must(t, err)
				event := parseObject(t, strings.Join(cloudEventsReader.send(t, nil, b.URL(), b.Queue("events")), " "))
				hasTime := event["time"] != nil
				delete(event, "time")
				want := "map[data:map[n:1] datacontenttype:application/json id:" + id + " partitionkey:7 source:/shop specversion:1.0 tenant:é type:order.paid]"
				if fmt.Sprint(event) != want || !hasTime {
					t.Errorf("the SDK reads\n%v, want\n%s and a time", event, want)
				}
			})
		}
	}
}

// Sarama is compared in integration/bench, whose module has it.
func TestKeysGetThePartitionsOfOtherClients(t *testing.T) {
	begin(t)
	for partitioner, theirs := range map[string]program{"java": javaKeys, "librdkafka": librdkafkaKeys} {
		t.Run(partitioner, func(t *testing.T) {
			t.Parallel()
			const keys, partitions = 1000, 7 // A power of two would hide the sign of a hash.
			b := e2e.NewKafka(t)
			b.Server.AddTopic(t, b.Queue("events"), partitions)
			var ours []consumer.Request
			var requests []string
			for i := range keys {
				key := strings.Repeat("é", i%5) + fmt.Sprint(i*i)
				ours = append(ours, consumer.Request{Type: "order.paid", Options: []consumer.PublishOption{consumer.Key(key)}})
				requests = append(requests, fmt.Sprintf(`{"key":%+q}`, key))
			}
			theirs.send(t, requests, strings.Join(b.Server.Seeds(), ","), b.Queue("events"))
			_, err := topicClient(t, b, "kafka: {partitioner: "+partitioner+"}").PublishBatch(t.Context(), "events", ours)
			testenv.Must(t, err)
			records, places := b.Server.Records(t, b.Queue("events")), map[string]bool{}
			for _, r := range records {
				places[fmt.Sprint(r.Partition, r.Key)] = true
			}
			if len(records) != 2*keys || len(places) != keys {
				t.Errorf("of %d records, %d keys are in two partitions", len(records), len(places)-keys)
			}
		})
	}
}
