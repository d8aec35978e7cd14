package manual_test

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/all"
)

func TestASubscriberDeletesItsOldJobsAndKeepsTheEventsOfOneThatHasYetToStart(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewKafka(t)
	s, events := newShop(t, b), b.Queue("order-events")
	runBilling := func(what string, until func() bool) {
		worker, err := consumer.LoadWorker(s.ConfigFile, all.Transports(), consumer.Consume(s.billing), quiet)
		testenv.Must(t, err)
		s.handle(worker, s.billing)
		defer startWorker(t, worker)()
		e2e.Eventually(t, patience, what, until)
	}
	if code, _, stderr := s.Run(e2e.Stock, "topology", "apply"); code != 0 {
		t.Fatal(stderr)
	}
	client := b.Server.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, topic := range []string{events, s.billing} {
		old := &kgo.Record{Topic: topic, Timestamp: time.Now().AddDate(0, -1, 0), Value: []byte(`{"jobId":"` + topic + `","jobType":"order.paid"}`)}
		testenv.Must(t, client.ProduceSync(t.Context(), old).FirstErr())
	}
	deletedIn := func(topic string) int64 {
		starts, err := kadm.NewClient(client).ListStartOffsets(t.Context(), topic)
		testenv.Must(t, errors.Join(err, starts.Error()))
		return starts[topic][0].Offset
	}

	runBilling("billing has run both", func() bool { return len(s.runsOf(s.billing, events)) > 0 && len(s.runsOf(s.billing, s.billing)) > 0 })
	runBilling("billing has deleted its own job", func() bool { return deletedIn(s.billing) == 1 })
	s.work(s.billing, s.mail)
	e2e.Eventually(t, patience, "mail has run the event", func() bool { return len(s.runsOf(s.mail, events)) > 0 })
}
