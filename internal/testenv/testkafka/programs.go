package testkafka

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// commands are Kafka's programs.
type commands struct {
	server, storage string
	image           testserver.Image
}

var errMissing = fmt.Errorf("kafka-server-start: %w: put the output of scripts/brokers.sh kafka in front of PATH", exec.ErrNotFound)

// requireKafka skips the test if Kafka is not installed, or fails it if CONSUMER_REQUIRE_BROKERS
// lists kafka.
func requireKafka(t testing.TB) {
	t.Helper()
	testenv.Transport(t, "kafka")
	if _, err := lookPath(); err != nil {
		testserver.Missing(t, "kafka", err.Error())
	}
}

// lookPath finds Kafka's programs in the configured image or in PATH, where scripts/brokers.sh
// or another installation provides them.
func lookPath() (commands, error) {
	if image := testserver.ImageOf("kafka"); image != "" {
		return commands{"/opt/kafka/bin/kafka-server-start.sh", "/opt/kafka/bin/kafka-storage.sh", image}, nil
	}
	c := commands{server: "kafka-server-start", storage: "kafka-storage"}
	for _, program := range []string{c.server, c.storage} {
		if _, err := exec.LookPath(program); err != nil {
			return commands{}, errMissing
		}
	}
	return c, nil
}
