package features

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/kafka"
)

func TestADelayedJobOfAProducerWithoutTheGroupIsRefusedOrFound(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := newKafka(t)
	l, topic := newLab(t, b), b.Queue("play")
	publish := func(id string, delay time.Duration) error {
		driver, err := kafka.Open(b.URL(), kafka.Options{DelayTiers: []time.Duration{time.Second}})
		testenv.Must(t, err)
		defer driver.Close(t.Context())
		client := consumer.NewClient(driver)
		defer client.Close()
		_, err = client.Publish(t.Context(), topic, "play.job", struct{}{}, consumer.ID(id), consumer.Delay(delay))
		return err
	}
	l.Edit("group: ", "group: shop-")
	testenv.Must(t, publish("stranded", time.Second)) // No worker has run yet.
	l.work()
	testenv.Must(t, publish("ready", 0))
	l.AwaitState("ready", tracking.StateComplete)

	if err := publish("refused", time.Second); err == nil || !strings.Contains(err.Error(), "who use shop-") {
		t.Errorf("got %v, want an error that names the group", err)
	}
	l.awaitOutput(`1 job waits in queue "`+topic+`" of transport kafka for the group "`+topic+`"`, "status")

	l.Edit("processes:\n", "processes:\n  rescue: {transport: kafka, enabled: false, queue: "+topic+", delay_tiers: [1s], kafka: {group: "+topic+", topic_pattern: _}}\n")
	l.Expect("move --from=rescue --to=play --yes", 0)
	l.AwaitState("stranded", tracking.StateComplete)
	e2e.SameIDs(t, "runs", l.RunIDs(), []string{"ready", "stranded"})
}
