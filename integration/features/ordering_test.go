package features

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

// residentScript is a resident worker that appends its runs to the ledger $1. Its first job
// outlasts handler_timeout by reporting progress.
const residentScript = `
steps='1 2 3 4 5 6 7 8 9 10'
while read -r line; do
  id=${line#*'"jobId":"'}; id=${id%%'"'*}
  for step in $steps; do echo "{\"progress\":{\"done\":$step,\"total\":10}}"; sleep 0.5; done
  steps=
  echo "{\"id\":\"$id\",\"attempt\":1}" >>"$1"
  echo "{\"jobId\":\"$id\",\"status\":\"SUCCESS\"}"
done
`

func keyOf(i int) string { return strconv.Itoa(i % 8) }

func (l *lab) wantKeyOrder(jobs int) {
	l.T.Helper()
	runs := l.awaitRuns(jobs)
	if late, repeats := e2e.FirstRuns(l.T, runs, keyOf); len(late) > 0 || repeats > 0 {
		l.T.Errorf("out of order: %v; %d repeated runs", late, repeats)
	}
	for _, run := range runs {
		if job := l.AwaitState(run.ID, tracking.StateComplete); len(job.Attempts) != 1 {
			l.T.Errorf("%s has the attempts %+v", job.ID, job.Attempts)
		}
	}
}

func TestKafkaKeysKeepTheirOrderBehindABusyResidentWorker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newKafka(t), "ordering: key", "rate_limit: {limit: 10}")
	l.Edit("handler_timeout: 2m", "handler_timeout: 3s")
	l.addSections(fmt.Sprintf("handlers: {resident: {worker: {command: [sh, %q, %q], count: 1}}}", l.writeFile(residentScript), l.LedgerFile))
	for i := range 24 {
		l.PublishType([]string{"resident", "play.job", "resident"}[i/8], fmt.Sprintf("play-%06d", i), `{}`, consumer.Key(keyOf(i)))
	}
	l.work()
	l.wantKeyOrder(24)
}

func TestKafkaKeysKeepTheirOrderUnderARateLimit(t *testing.T) {
	t.Parallel()
	for name, rate := range map[string]string{"process": "{limit: 60}", "tenant": "{limit: 20, by: meta.tenantId}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, newKafka(t), "ordering: key", "rate_limit: "+rate)
			for i := range 120 {
				l.Publish(fmt.Sprintf("play-%06d", i), `{}`, consumer.Key(keyOf(i)), tenant(strconv.Itoa(i%3)))
			}
			l.work()
			l.wantKeyOrder(120)
		})
	}
}

func newOrderedQueue(t *testing.T) *lab {
	l := newLab(t, newRabbitMQ(t), "idempotency: {ttl: 1h}")
	l.Edit("concurrency: 8", "concurrency: 1\n    ordering: queue\n    retry_order: relaxed")
	l.OpenProducer(all.Transports())
	return l
}

func TestOrderedQueueWaitsForTheLeaseOfAKilledWorker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newOrderedQueue(t)
	l.Publish("first", `{"ms":3000}`)
	rest := l.PublishMany("next", 4)
	worker := l.work()
	e2e.Eventually(t, limit, "the first start", func() bool { return len(l.StartedRuns()) > 0 })
	worker.Kill()
	l.work()
	wantRuns(t, l.awaitRuns(5), append([]string{"first"}, rest...)...)
}

func TestOrderedQueueKeepsItsOrderThroughAStoreOutage(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newOrderedQueue(t)
	l.Edit("handler_timeout: 2m", "handler_timeout: 4s")
	ids := l.PublishMany("job", 5)
	l.Store.Kill()
	e2e.AwaitLog(l.T, limit, l.work(), "state.unavailable")
	time.Sleep(9 * time.Second)
	wantRuns(t, l.ReadLedger())
	l.Store.Restart()
	wantRuns(t, l.awaitRuns(5), ids...)
}

func TestStrictKeyContinuesWhenItsFailedJobIsCancelledOrRetried(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]struct {
		state tracking.State
		runs  int
	}{"cancel": {tracking.StateDiscarded, 2}, "retry": {tracking.StateComplete, 3}} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, newKafka(t))
			l.Edit("base_delay: 100ms", "base_delay: 5m")
			l.Publish("failing", `{"do":["RETRY","SUCCESS"]}`, consumer.Key("k"))
			l.Publish("next", `{}`, consumer.Key("k"))
			l.work()
			l.AwaitState("failing", tracking.StateFailed)
			wantRuns(t, l.ReadLedger(), "failing")
			l.command("jobs", command, "failing")
			l.AwaitState("next", tracking.StateComplete)
			l.AwaitState("failing", want.state)
			if runs := l.ReadLedger(); len(runs) != want.runs {
				t.Errorf("runs: %+v, want %d", runs, want.runs)
			}
		})
	}
}

// publishPrices publishes two jobs with one key, of which the first fails once.
func (l *lab) publishPrices() {
	l.Publish("price-10", `{"do":["RETRY","SUCCESS"]}`, consumer.Key("product"))
	l.Publish("price-12", `{}`, consumer.Key("product"))
}

func TestAnOrderHoldsThroughARetry(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		var keys []string
		if _, ordersByDefault := b.(*e2e.Kafka); !ordersByDefault {
			keys = append(keys, "ordering: key")
		}
		l := newLab(t, b, keys...)
		l.publishPrices()
		l.work()
		wantRuns(t, l.awaitRuns(3), "price-10", "price-10", "price-12")
	}, "Redis", "PostgreSQL", "Kafka")
}

func TestARelaxedOrderLetsJobsOvertakeARetry(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b, "ordering: key", "retry_order: relaxed")
		l.Edit("base_delay: 100ms", "base_delay: 5m")
		l.publishPrices()
		l.work()
		wantRuns(t, l.awaitRuns(2), "price-10", "price-12")
	}, "Redis", "PostgreSQL", "Kafka")
}

func TestStatusShowsABlockedKeyOnKafkaAndItsJobKeepsItsAttemptsThroughARestart(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newKafka(t))
	l.Edit("base_delay: 100ms", "base_delay: 5m")
	l.publishPrices()
	l.Publish("keyless", `{"do":["RETRY"]}`)
	host := l.work()
	l.awaitRuns(2)
	host.Stop(limit)
	l.work()
	l.Publish("other", `{}`, consumer.Key("other"))
	l.AwaitState("other", tracking.StateComplete)
	l.awaitOutput(`by job "price-10", with 1 job behind it`, "status")
	l.command("jobs", "retry", "price-10")
	last := l.awaitRuns(5)[3:]
	wantRuns(t, last, "price-10", "price-12")
	if last[0].Attempt != 2 {
		t.Errorf("the retry has attempt %d, want 2", last[0].Attempt)
	}
}

func TestAnOrderedQueueOnRabbitMQNeedsConsentToOvertaking(t *testing.T) {
	t.Parallel()
	l := newOrderedQueue(t)
	l.Publish("job", `{}`)
	l.Edit("retry_order: relaxed", "accept: []")
	code, _, stderr := l.Run(e2e.Worker, "run", "--all")
	if code != 78 || !strings.Contains(stderr, "set retry_order to relaxed") {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	l.Edit("accept: []", "accept: [order]")
	l.work()
	l.awaitRuns(1)
}
