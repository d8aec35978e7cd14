package manual_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

// withoutTopics has subscribers that name their exchange or Kafka topic themselves, and then two on a broker without copies.
var withoutTopics = []string{`processes:
  billing:
    transport: rabbit
    queue: billing
    amqp: {exchange: order-events, routing_key: order.paid}
  mail:
    transport: rabbit
    queue: mail
    amqp: {exchange: order-events, routing_key: order.paid}
`, `processes:
  billing: {transport: kafka, queue: order-events, kafka: {group: shop-billing, partitions: 8}}
  mail: {transport: kafka, queue: order-events, kafka: {group: shop-mail, partitions: 8}}
`, `processes:
  billing: {transport: redis, queue: billing}
  mail: {transport: redis, queue: mail, accept: [fanout]}
`}

// subscribers is one of those configs, with workers inside the test.
type subscribers struct {
	*e2e.Lab
	client *consumer.Client

	mu   sync.Mutex
	runs map[string]int
}

type paidOrder struct{ DiesIn string }

func eachSubscriberSample(t *testing.T, test func(*testing.T, *subscribers)) {
	testenv.Full(t)
	t.Parallel()
	brokers := []func(*testing.T) e2e.Broker{
		func(t *testing.T) e2e.Broker { return e2e.NewRabbitMQ(t, testrabbit.V3, "quorum") },
		func(t *testing.T) e2e.Broker { return e2e.NewKafka(t) },
	}
	for i, name := range []string{"RabbitMQ", "Kafka"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := brokers[i](t)
			s := &subscribers{Lab: e2e.NewBareLab(t, b), runs: map[string]int{}}
			sample := strings.NewReplacer("order-events", b.Queue("order-events"), "shop-", b.Queue("shop")).Replace(withoutTopics[i])
			s.Configure(fmt.Sprintf("transports: {%s: {url: '%s'}, store: {url: '%s'}}\n", b.Transport(), b.URL(), testredis.Start(t).URL()) +
				"state: {transport: store}\ntracking: {transport: store}\n" + sample + "  old: {transport: store, queue: old}\n")
			s.command("topology apply")
			s.client = s.Connect(all.Transports())
			test(t, s)
		})
	}
}

func (s *subscribers) command(line string) string {
	s.T.Helper()
	code, stdout, stderr := s.Run(e2e.Stock, strings.Fields(line)...)
	if code != 0 {
		s.T.Fatalf("%s: exit code %d\n%s%s", line, code, stdout, stderr)
	}
	return stdout
}

func (s *subscribers) work(processes ...string) {
	worker, err := consumer.LoadWorker(s.ConfigFile, all.Transports(), consumer.Consume(processes...), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	testenv.Must(s.T, err)
	for _, name := range []string{"billing", "mail"} {
		consumer.Define[paidOrder](name, "order.paid").Handle(worker, func(ctx context.Context, order paidOrder) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			key := name + " " + consumer.JobFrom(ctx).ID
			s.runs[key]++
			if order.DiesIn == name && s.runs[key] == 1 {
				return consumer.Fail(errors.New("declined"))
			}
			return consumer.SetResult(ctx, name)
		})
	}
	stopped := make(chan error)
	go func() { stopped <- worker.Run(s.T.Context()) }()
	s.T.Cleanup(func() { testenv.Must(s.T, <-stopped) })
}

func (s *subscribers) publish(id string, order paidOrder, options ...consumer.PublishOption) {
	s.T.Helper()
	_, err := s.client.Publish(s.T.Context(), "billing", "order.paid", order, append(options, consumer.ID(id))...)
	testenv.Must(s.T, err)
}

func (s *subscribers) await(process, id string, state tracking.State) {
	s.T.Helper()
	e2e.Eventually(s.T, patience, fmt.Sprint(id, " is ", state, " in ", process), func() bool {
		job, _ := s.client.In(process).Job(s.T.Context(), id)
		return job.State == state && job.Process == process
	})
}

// wantRuns takes the runs of billing and of mail. A last event shows that the earlier ones have arrived.
func (s *subscribers) wantRuns(want map[string][2]int) {
	s.T.Helper()
	s.publish("last", paidOrder{})
	s.await("billing", "last", tracking.StateComplete)
	s.await("mail", "last", tracking.StateComplete)
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, runs := range want {
		if got := [2]int{s.runs["billing "+id], s.runs["mail "+id]}; got != runs {
			s.T.Errorf("billing and mail have run %s %v times, want %v", id, got, runs)
		}
	}
}

func TestAnActionReachesOnlyTheSubscriberThatItNames(t *testing.T) {
	eachSubscriberSample(t, func(t *testing.T, s *subscribers) {
		s.work("billing", "mail")
		for _, id := range []string{"retried", "replayed", "purged", "removed"} {
			s.publish(id, paidOrder{DiesIn: "billing"})
			s.await("billing", id, tracking.StateDead)
			s.await("mail", id, tracking.StateComplete)
		}
		if err := s.client.Wait(t.Context(), "retried", nil); !errors.Is(err, tracking.ErrFailed) {
			t.Errorf("Wait has returned %v, want the failure in billing", err)
		}
		if result := s.command("publish --process=mail --type=order.paid --wait"); !strings.Contains(result, "mail") {
			t.Errorf("--wait has printed %s", result)
		}
		s.command("jobs retry retried --process=billing")
		s.command("dlq replay --process=billing --id=replayed --yes")
		s.command("dlq purge --process=billing --id=purged --yes")
		s.command("jobs retry purged --process=mail")
		s.command("jobs rm removed")
		s.publish("delayed", paidOrder{}, consumer.Delay(time.Hour))
		s.command("jobs reschedule delayed --in=0s")
		moved := strings.TrimSpace(s.command("publish --process=old --type=order.paid"))
		s.command("move --from=old --to=billing --yes")
		for _, id := range []string{"retried", "replayed", "delayed", moved} {
			s.await("billing", id, tracking.StateComplete)
		}
		s.await("mail", "purged", tracking.StateComplete)
		s.wantRuns(map[string][2]int{"retried": {2, 1}, "replayed": {2, 1}, "purged": {1, 2}, "delayed": {1, 0}, moved: {1, 0}})
		if listed := s.command("jobs ls") + s.command("dlq ls --process=billing"); strings.Contains(listed, "removed") {
			t.Errorf("a subscriber has kept the removed event:\n%s", listed)
		}
	})
}

func TestCancelAndRemoveCoverASubscriberThatIsBehind(t *testing.T) {
	eachSubscriberSample(t, func(t *testing.T, s *subscribers) {
		for _, id := range []string{"all", "named", "later", "late", "removed"} {
			s.publish(id, paidOrder{})
		}
		s.command("jobs cancel all")
		s.command("jobs cancel named --process=billing")
		s.command("jobs reschedule later --process=billing --in=1h")
		s.work("billing")
		s.await("billing", "late", tracking.StateComplete)
		s.await("billing", "removed", tracking.StateComplete)
		s.command("jobs cancel late")
		s.command("jobs rm removed")
		s.work("mail")
		s.await("mail", "named", tracking.StateComplete)
		s.await("mail", "later", tracking.StateComplete)
		s.await("mail", "late", tracking.StateDiscarded)
		s.wantRuns(map[string][2]int{"all": {0, 0}, "named": {0, 1}, "later": {0, 1}, "late": {1, 0}, "removed": {1, 0}})
		if _, err := s.client.Job(t.Context(), "removed"); !errors.Is(err, tracking.ErrNotFound) {
			t.Errorf("the removed event is back: %v", err)
		}
	})
}

func TestStepsAndUniqueKeysBelongToTheProcessThatWasPublishedTo(t *testing.T) {
	eachSubscriberSample(t, func(t *testing.T, s *subscribers) {
		s.work("mail")
		bill := consumer.Define[paidOrder]("billing", "order.paid")
		flow, err := s.client.SubmitWorkflow(t.Context(), consumer.Workflow{Steps: bill.Step("bill", paidOrder{})})
		testenv.Must(t, err)
		unique := consumer.UniqueUntilFinished("k")
		s.publish("unique", paidOrder{}, unique)
		s.await("mail", "unique", tracking.StateComplete)
		s.publish("next", paidOrder{})
		s.await("mail", "next", tracking.StateComplete)
		if _, err := bill.Publish(t.Context(), s.client, paidOrder{}, unique); !errors.Is(err, consumer.ErrDuplicate) {
			t.Errorf("mail has freed the key of billing: %v", err)
		}
		s.work("billing")
		_, err = s.client.WaitWorkflow(t.Context(), flow)
		testenv.Must(t, err)
		page, err := s.client.WorkflowSteps(t.Context(), flow, consumer.StepQuery{})
		testenv.Must(t, err)
		s.await("billing", "unique", tracking.StateComplete)
		s.wantRuns(map[string][2]int{page.Steps[0].JobID: {1, 0}, "unique": {1, 1}})
	})
}
