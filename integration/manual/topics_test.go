package manual_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
)

// shop is the first sample of the topics page on one broker, with workers inside the test.
type shop struct {
	*e2e.Lab
	// billing and mail are the names of the processes, which are also Kafka groups.
	billing, mail string

	mu   sync.Mutex
	runs map[string][]*core.Job // by process and id
}

var orderPaid = consumer.Define[paidOrder]("order-events", "order.paid")

func eachShop(t *testing.T, test func(*shop), brokers ...string) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) { test(newShop(t, b)) }, brokers...)
}

func newShop(t *testing.T, b e2e.Broker) *shop {
	s := &shop{Lab: e2e.NewBareLab(t, b), billing: b.Queue("billing"), mail: b.Queue("mail"), runs: map[string][]*core.Job{}}
	own := strings.NewReplacer("amqp://localhost", b.URL(), "billing", s.billing, "mail", s.mail, "order-events: {", "order-events: {name: "+b.Queue("order-events")+", ")
	withoutHandlers, _, _ := strings.Cut(samples(t, "docs/guide/topics.md", "yaml")[0], "handlers:")
	s.Configure(own.Replace(withoutHandlers))
	return s
}

func (s *shop) addStores() {
	s.Edit("transports:\n", fmt.Sprintf("state: {transport: store}\ntracking: {transport: store}\ntransports:\n  store: {url: '%s'}\n", testredis.Start(s.T).URL()))
}

func (s *shop) sendCopies() { s.Edit("processes: [", "copies: true, processes: [") }

func (s *shop) client() *consumer.Client { return s.Connect(all.Transports(), quiet) }

// work runs both processes, with handlers for the named ones. An event fails in the process that its payload names.
func (s *shop) work(handled ...string) (stop func()) {
	worker, err := consumer.LoadWorker(s.ConfigFile, all.Transports(), quiet)
	testenv.Must(s.T, err)
	s.handle(worker, handled...)
	return startWorker(s.T, worker)
}

func (s *shop) handle(worker *consumer.Worker, processes ...string) {
	for _, name := range processes {
		consumer.Define[paidOrder](name, "order.paid").Handle(worker, func(ctx context.Context, order paidOrder) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			job := *consumer.JobFrom(ctx)
			s.runs[name+" "+job.ID] = append(s.runs[name+" "+job.ID], &job)
			if (order.DiesIn == name || order.DiesIn == "both") && job.Meta.Replayed() == 0 {
				return errors.New("declined")
			}
			return nil
		})
	}
}

func (s *shop) runsOf(process, id string) []*core.Job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.runs[process+" "+id])
}

// awaitRuns fails the test if an event runs more or less often than billing and mail say.
func (s *shop) awaitRuns(id string, billing, mail int) {
	s.T.Helper()
	e2e.Eventually(s.T, 2*patience, fmt.Sprintf("%s has run %d times in billing and %d times in mail", id, billing, mail), func() bool {
		return len(s.runsOf(s.billing, id)) == billing && len(s.runsOf(s.mail, id)) == mail
	})
}

func (s *shop) expect(line string, wantCode int, want ...string) string {
	s.T.Helper()
	return (&switching{subscribers: &subscribers{Lab: s.Lab}}).expect(line, wantCode, want...)
}

func (s *shop) publish(client *consumer.Client, order paidOrder, options ...consumer.PublishOption) string {
	s.T.Helper()
	id, err := orderPaid.Publish(s.T.Context(), client, order, options...)
	testenv.Must(s.T, err)
	return id
}

var fourBrokers = []string{"RabbitMQ", "Kafka", "Redis", "PostgreSQL"}

func TestEachSubscriberGetsAnEventAndRetriesByItsOwnPolicy(t *testing.T) {
	eachShop(t, func(s *shop) {
		s.Edit("queue: "+s.billing, "retry: {max_attempts: 4, base_delay: 1ms}, queue: "+s.billing, "queue: "+s.mail, "retry: {max_attempts: 2, base_delay: 1ms}, queue: "+s.mail)
		early := s.publish(s.client(), paidOrder{}, consumer.Key("order-7"), consumer.Meta("tenant", "acme")) // No host has started yet.
		s.work(s.billing, s.mail)
		s.awaitRuns(early, 1, 1)
		if job := s.runsOf(s.mail, early)[0]; job.OrderingKey() != "order-7" || job.Meta.Text("tenant") != "acme" {
			s.T.Errorf("the event has lost its key or meta: %s", job.Meta.JSON())
		}

		failing := strings.TrimSpace(s.expect(`publish --process=order-events --type=order.paid --payload={"DiesIn":"both"} --log-level=error`, 0))
		s.awaitRuns(failing, 4, 2)
		e2e.Eventually(s.T, patience, "billing has a dead letter", func() bool { return strings.Contains(s.expect("dlq ls --process="+s.billing, 0), failing) })
		s.expect("dlq replay --yes --process="+s.billing, 0)
		s.awaitRuns(failing, 5, 2)

		alone, err := s.client().Publish(s.T.Context(), s.billing, "order.paid", paidOrder{})
		testenv.Must(s.T, err)
		s.awaitRuns(s.publish(s.client(), paidOrder{}), 1, 1)
		s.awaitRuns(alone, 1, 0)
	}, fourBrokers...)
}

func TestTheFirstSampleOfTheTopicsPageRunsAsItIs(t *testing.T) {
	eachShop(t, func(s *shop) {
		s.Configure(strings.Replace(samples(t, "docs/guide/topics.md", "yaml")[0], "amqp://localhost", s.Broker.URL(), 1))
		host := s.Start(e2e.Stock, nil, "run", "--all")
		s.expect("publish --process=order-events --type=order.paid", 0)
		e2e.Eventually(s.T, patience, "both subscribers have logged the event", func() bool {
			return strings.Count(host.Stderr.String(), `"jobType":"order.paid"`) >= 2
		})
	}, "RabbitMQ")
}

func TestTheOptionsOfThePageNeedNoYAML(t *testing.T) {
	eachShop(t, func(s *shop) {
		kind, _ := transport.Set(all.Transports()).Find(s.Broker.URL())
		driver, err := kind.Open(transport.Endpoint{URL: s.Broker.URL()})
		testenv.Must(s.T, err)
		s.T.Cleanup(func() { testenv.Must(s.T, driver.Close(context.Background())) })
		topic := consumer.WithTopic("order-events", consumer.TopicConfig{Name: s.Broker.Queue("order-events"), Queues: []string{s.billing, s.mail}, Format: "cloudevents"})
		worker := consumer.NewWorker(driver, "order-events", topic, quiet)
		s.handle(worker, s.billing, s.mail)
		defer startWorker(s.T, worker)()
		id := s.publish(worker.Client(), paidOrder{}, consumer.Key("order-7"), consumer.Meta("tenantId", "acme"))
		s.awaitRuns(id, 1, 1)
		if job := s.runsOf(s.mail, id)[0]; job.OrderingKey() != "order-7" || job.Meta.Text("tenantId") != "acme" {
			s.T.Errorf("the event has lost its key or meta: %s", job.Meta.JSON())
		}
	}, fourBrokers...)
}

func TestASubscriberWithoutAHandlerWaitsForItsOwn(t *testing.T) {
	eachShop(t, func(s *shop) {
		stop := s.work(s.billing)
		id := s.publish(s.client(), paidOrder{}, consumer.Key("order-7"))
		s.awaitRuns(id, 1, 0)
		s.awaitRuns(s.publish(s.client(), paidOrder{}), 1, 0)
		stop()
		s.work(s.billing, s.mail)
		s.awaitRuns(id, 1, 1)
	}, fourBrokers...)
}

func TestADelayReachesAllSubscribersOrIsRefused(t *testing.T) {
	eachShop(t, func(s *shop) {
		s.work(s.billing, s.mail)
		s.expect("publish --process=order-events --type=order.paid --delay=1s", cli.ExitUsage, "a delay", "copies: true")
		s.sendCopies()
		s.awaitRuns(s.publish(s.client(), paidOrder{}, consumer.Delay(time.Second)), 1, 1)
	}, "RabbitMQ", "Kafka")
}

func TestATopicChangesItsKindOverABacklog(t *testing.T) {
	testenv.Full(t)
	eachShop(t, func(s *shop) {
		s.addStores()
		atBroker := s.ReadConfig()
		s.sendCopies()
		s.work(s.billing, s.mail)()
		copied := s.publish(s.client(), paidOrder{})
		s.Configure(atBroker)
		stop := s.work(s.billing, s.mail)
		s.awaitRuns(copied, 1, 1)
		stop()
		broadcast := s.publish(s.client(), paidOrder{})
		s.sendCopies()
		s.work(s.billing, s.mail)
		s.awaitRuns(s.publish(s.client(), paidOrder{}), 1, 1)
		s.awaitRuns(broadcast, 1, 1)
	}, "RabbitMQ", "Kafka")
}

func TestEachSubscriberHasItsOwnRecordOfAnEvent(t *testing.T) {
	eachShop(t, func(s *shop) {
		s.addStores()
		s.Append("defaults: {retry: {max_attempts: 1}}\nschedules: {tick: {every: 1s, process: order-events, type: order.paid}}\n")
		s.work(s.billing, s.mail)
		client := s.client()
		await := func(process, id string, state tracking.State) {
			s.T.Helper()
			e2e.Eventually(s.T, patience, fmt.Sprint(id, " is ", state, " in ", process), func() bool {
				job, _ := client.In(process).Job(s.T.Context(), id)
				return job.State == state && job.Process == process
			})
		}
		id := s.publish(client, paidOrder{DiesIn: s.billing})
		await(s.billing, id, tracking.StateDead)
		await(s.mail, id, tracking.StateComplete)
		s.expect("jobs show "+id, 0, "this event is ", s.billing, s.mail)
		s.expect("jobs show "+id+" --process=order-events", cli.ExitUsage, "is a topic")
		s.expect("jobs retry "+id+" --process="+s.billing, 0)
		s.awaitRuns(id, 2, 1)

		var tick string
		e2e.Eventually(s.T, patience, "a tick has run", func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			for run := range maps.Keys(s.runs) {
				if _, other, _ := strings.Cut(run, " "); other != id {
					tick = other
				}
			}
			return tick != ""
		})
		s.awaitRuns(tick, 1, 1)
		await(s.billing, tick, tracking.StateComplete)
		await(s.mail, tick, tracking.StateComplete)
	}, fourBrokers...)
}

func TestATransactionStoresAllCopiesOrNone(t *testing.T) {
	eachShop(t, func(s *shop) {
		url := s.Broker.URL()
		if s.Broker.Transport() != "pg" {
			url = emptyDatabase(s.T).URL
			s.Append(fmt.Sprintf("databases: {app: {url: '%s'}}\noutbox: {database: app}\n", url))
			s.expect("db migrate", 0)
			relay := s.ReadConfig()
			s.Edit("transport: main, queue", "enabled: false, transport: main, queue")
			e2e.AwaitLog(s.T, patience, s.Start(e2e.Stock, nil, "run", "--all"), "outbox.start")
			s.Configure(relay)
			s.Edit("outbox: {database: app}\n", "")
		}
		db, err := sql.Open("pgx", url)
		testenv.Must(s.T, err)
		defer db.Close()
		client := s.client()
		s.work(s.billing, s.mail)
		publish := func(end func(*sql.Tx) error) string {
			tx, err := db.BeginTx(s.T.Context(), nil)
			testenv.Must(s.T, err)
			id := s.publish(client.WithTx(postgres.Tx(tx)), paidOrder{})
			testenv.Must(s.T, end(tx))
			return id
		}
		rolledBack := publish((*sql.Tx).Rollback)
		s.awaitRuns(publish((*sql.Tx).Commit), 1, 1)
		s.awaitRuns(rolledBack, 0, 0)
	}, fourBrokers...)
}

func TestAnErrorNamesTheMissingCopyAndAResendRepeatsNoOther(t *testing.T) {
	eachShop(t, func(s *shop) {
		other := testredis.Start(s.T)
		s.Edit("transports:\n", "transports:\n  other: {url: '"+other.URL()+"'}\n", "main, queue: mail", "other, queue: mail")
		client := s.client()
		other.Stop()
		var id string
		for range 3 {
			var err error
			ctx, cancel := context.WithTimeout(s.T.Context(), 2*time.Second)
			id, err = orderPaid.Publish(ctx, client, paidOrder{}, consumer.ID(cmp.Or(id, "paid-7")))
			cancel()
			if !errors.Is(err, consumer.ErrUnconfirmed) || !strings.Contains(err.Error(), "has reached billing, but its copy is missing for mail") {
				s.T.Fatalf("a publish while the broker of mail is down: %v", err)
			}
		}
		other.Restart()
		e2e.Eventually(s.T, patience, "the publish succeeds", func() bool {
			_, err := orderPaid.Publish(s.T.Context(), client, paidOrder{}, consumer.ID(id))
			return err == nil
		})
		if ready, _ := s.Broker.Counts(s.T, "billing"); ready != 1 {
			s.T.Errorf("billing has %d copies", ready)
		}
		s.work(s.billing, s.mail)
		s.awaitRuns(id, 1, 1)
	}, "Redis")
}

func TestAFullSubscriberDoesNotMultiplyAnEventForTheOthers(t *testing.T) {
	t.Parallel()
	b := e2e.NewRabbitMQ(t, testrabbit.V3, "classic")
	s := newShop(t, b)
	s.expect("topology apply", 0)
	_, channel := b.Dial(t)
	_, err := channel.QueueDeclare("full", true, false, false, false, amqp091.Table{"x-max-length": 0, "x-overflow": "reject-publish"})
	testenv.Must(t, cmp.Or(err, channel.QueueBind("full", "#", "order-events", false, nil)))
	client := s.client()
	for range 20 {
		_, err = orderPaid.Publish(t.Context(), client, paidOrder{}, consumer.ID("paid-7"))
		if !errors.Is(err, consumer.ErrUnconfirmed) || !strings.Contains(err.Error(), "full") {
			t.Fatalf("a publish that one subscriber refuses: %v", err)
		}
	}
	if ready := b.Ready(t, "billing"); ready > 2 { // The pause ends once if the machine is slow.
		t.Errorf("billing has %d copies", ready)
	}
}

func TestAPublisherNeedsNoProcessAndOtherTeamsNeedNoMention(t *testing.T) {
	eachShop(t, func(s *shop) {
		s.work(s.billing, s.mail)
		publisher := &shop{Lab: e2e.NewBareLab(s.T, s.Broker)}
		publisher.Configure(fmt.Sprintf("transports: {main: {url: '%s'}}\ntopics: {order-events: {transport: main, name: %s}}\nadmin: {listen: '127.0.0.1:0'}\n", s.Broker.URL(), s.Broker.Queue("order-events")))
		s.awaitRuns(publisher.publish(publisher.client(), paidOrder{}), 1, 1)

		address := publisher.Start(e2e.Stock, nil, "run", "--all").AdminAddr()
		body := strings.NewReader(`{"process":"order-events","type":"order.paid","id":"by-rest"}`)
		request, err := http.NewRequestWithContext(s.T.Context(), http.MethodPost, "http://"+address+"/api/v1/jobs", body)
		testenv.Must(s.T, err)
		request.Header.Set("Authorization", "Bearer "+e2e.MadeToken())
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		testenv.Must(s.T, err)
		defer response.Body.Close()
		if response.StatusCode != http.StatusCreated {
			s.T.Fatalf("POST /jobs: %s", response.Status)
		}
		s.awaitRuns("by-rest", 1, 1)
	}, "RabbitMQ", "Kafka")
}

func TestAPublishThatAnotherTeamWouldMissIsRefused(t *testing.T) {
	t.Parallel()
	s := &shop{Lab: e2e.NewBareLab(t, nil)}
	s.Configure(`
transports: {rabbit: {url: 'amqp://127.0.0.1:1'}, kafka: {url: 'kafka://127.0.0.1:1'}}
processes:
  exchange: {transport: rabbit, queue: ours, format: cloudevents, amqp: {exchange: theirs}}
  topic: {transport: kafka, queue: theirs, format: raw}
`)
	for _, process := range []string{"exchange", "topic"} {
		s.expect("publish --type=order.paid --process="+process, cli.ExitUsage, "publish to a topic")
	}
}
