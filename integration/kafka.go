package integration

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
)

var kafkaSpec = spec{
	name: "Kafka", word: "kafka", image: "apache/kafka:4.3.1", port: "9092/tcp", program: "kafka-server-start and kafka-storage",
	settings: kafkaSettings,
	url:      func(address string) string { return "kafka://" + address },
	version:  kafkaVersion,
	run: func(dir string) (string, func(), error) {
		server, stop, err := testkafka.Run(dir)
		if err != nil {
			return "", nil, err
		}
		return "kafka://" + server.Addr, stop, nil
	},
}

// kafkaSettings make one node. It reaches itself by a listener of its own, since the
// address that it tells clients is of the host.
func kafkaSettings(address string) map[string]string {
	return map[string]string{
		"KAFKA_NODE_ID":                        "1",
		"KAFKA_PROCESS_ROLES":                  "broker,controller",
		"KAFKA_CONTROLLER_QUORUM_VOTERS":       "1@localhost:9093",
		"KAFKA_CONTROLLER_LISTENER_NAMES":      "CONTROLLER",
		"KAFKA_INTER_BROKER_LISTENER_NAME":     "INTERNAL",
		"KAFKA_LISTENERS":                      "CLIENTS://:9092,INTERNAL://:19092,CONTROLLER://:9093",
		"KAFKA_ADVERTISED_LISTENERS":           "CLIENTS://" + address + ",INTERNAL://localhost:19092",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENTS:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",

		// What is kept by three nodes is by one here.
		"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR":                 "1",
		"KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR":         "1",
		"KAFKA_TRANSACTION_STATE_LOG_MIN_ISR":                    "1",
		"KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR": "1",
		"KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR":            "1",

		// A test waits for no further members of a group, and for no large topics of the
		// broker's own.
		"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
		"KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS":     "4",
	}
}

// kafkaVersion is what the requests that the broker knows say, since it tells no version.
func kafkaVersion(ctx context.Context, url string) (string, error) {
	_, hosts, _ := strings.Cut(url, "://")
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(hosts, ",")...), kgo.RequestRetries(0))
	if err != nil {
		return "", err
	}
	defer client.Close()
	versions, err := kadm.NewClient(client).ApiVersions(ctx)
	if err != nil {
		return "", err
	}
	err = errors.New("no node has registered yet")
	for _, broker := range versions.Sorted() {
		err = broker.Err
		if err == nil {
			return "Kafka " + strings.TrimPrefix(broker.VersionGuess(), "v"), nil
		}
	}
	return "", err
}
