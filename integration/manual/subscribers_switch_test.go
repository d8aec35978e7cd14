package manual_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/all"
)

// switching is a deployment of subscribers without a topic, with a transport for each broker that a test needs.
type switching struct {
	*subscribers
	header string
	names  *strings.Replacer
	// events has the ids of the confirmed events.
	events []string
}

// sampleOn has the position of each transport's config in withoutTopics.
var sampleOn = map[string]int{"rabbit": 0, "kafka": 1, "redis": 2, "pg": 2}

func newSwitching(t *testing.T, transports ...string) *switching {
	s := &switching{subscribers: &subscribers{Lab: e2e.NewBareLab(t, nil), runs: map[string]int{}}, names: strings.NewReplacer()}
	s.header = fmt.Sprintf("state: {transport: redis}\ntracking: {transport: redis}\ntransports:\n  redis: {url: '%s'}\n", testredis.Start(t).URL())
	for _, name := range transports {
		switch name {
		case "rabbit":
			s.header += fmt.Sprintf("  rabbit: {url: '%s'}\n", e2e.NewRabbitMQ(t, testrabbit.V3, "quorum").URL())
		case "kafka":
			broker := e2e.NewKafka(t)
			s.header += fmt.Sprintf("  kafka: {url: '%s'}\n", broker.URL())
			s.names = strings.NewReplacer("order-events", broker.Queue("order-events"), "shop-", broker.Queue("shop"))
		case "pg":
			url := emptyDatabase(t).URL
			operator{t, url}.expect("db migrate", 0)
			s.header += fmt.Sprintf("  pg: {url: '%s'}\n", url)
		}
	}
	return s
}

// write saves the sample for one transport, with another in its transport lines.
func (s *switching) write(sample, transport string) {
	text := withoutTopics[sampleOn[sample]]
	text = regexp.MustCompile(`transport: \w+`).ReplaceAllString(text, "transport: "+transport)
	s.Configure(s.header + s.names.Replace(text))
}

func (s *switching) newWorker() *consumer.Worker {
	worker, err := consumer.LoadWorker(s.ConfigFile, all.Transports(), quiet)
	testenv.Must(s.T, err)
	for _, name := range []string{"billing", "mail"} {
		consumer.Define[paidOrder](name, "order.paid").Handle(worker, func(ctx context.Context, _ paidOrder) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.runs[name+" "+consumer.JobFrom(ctx).ID]++
			return nil
		})
	}
	return worker
}

// newProducer keeps the present config. It publishes to both processes where the broker makes no copies.
func (s *switching) newProducer(transport string) (publish func()) {
	client := s.Connect(all.Transports(), quiet)
	processes := []string{"billing"}
	if sampleOn[transport] == 2 {
		processes = append(processes, "mail")
	}
	return func() {
		id := fmt.Sprint("event-", len(s.events))
		for _, process := range processes {
			_, err := client.Publish(s.T.Context(), process, "order.paid", paidOrder{}, consumer.ID(id))
			testenv.Must(s.T, err)
		}
		s.events = append(s.events, id)
	}
}

func (s *switching) awaitAllEvents() {
	s.T.Helper()
	for _, id := range s.events {
		e2e.Eventually(s.T, 2*patience, "both subscribers have run "+id, func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.runs["billing "+id] > 0 && s.runs["mail "+id] > 0
		})
	}
}

func (s *switching) expect(line string, wantCode int, want ...string) string {
	s.T.Helper()
	code, stdout, stderr := s.Run(e2e.Stock, strings.Fields(line)...)
	for _, text := range want {
		if !strings.Contains(stdout+stderr, text) {
			code = -1
		}
	}
	if code != wantCode {
		s.T.Errorf("%s: want exit code %d and %q, got:\n%s%s", line, wantCode, want, stdout, stderr)
	}
	return stdout + stderr
}

func TestSubscribersWithoutATopicChangeTheirBroker(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"rabbit", "kafka"} {
		for to := range sampleOn {
			for _, first := range []string{"hosts", "producers"} {
				if from == to {
					continue
				}
				t.Run(fmt.Sprintf("%s to %s, %s first", from, to, first), func(t *testing.T) {
					if from != "rabbit" || to != "redis" || first != "hosts" {
						testenv.Full(t)
					}
					t.Parallel()
					newSwitching(t, from, to).change(from, to, first == "hosts")
				})
			}
		}
	}
}

func (s *switching) change(from, to string, hostsFirst bool) {
	t := s.T
	s.write(from, from)
	stopOld := startWorker(t, s.newWorker())
	publishOld := s.newProducer(from)
	publishOld()
	s.awaitAllEvents()

	s.write(from, to)
	remedy := "{transport: " + to + ", processes: [billing, mail]}"
	if err := s.newWorker().Run(t.Context()); !setuperr.Is(err) || !strings.Contains(err.Error(), remedy) {
		t.Fatalf("a host whose transport lines alone have changed ends with %v", err)
	}
	s.expect("publish --process=billing --type=order.paid", cli.ExitConfig, "have been subscribers", remedy)
	s.expect("status", cli.ExitFailed, "have been subscribers")

	s.write(to, to)
	publishNew := s.newProducer(to)
	if hostsFirst {
		startWorker(t, s.newWorker())
		stopOld()
		publishOld()
	} else {
		publishNew()
		stopOld()
		publishOld() // One producer is late.
		startWorker(t, s.newWorker())
	}
	publishNew()
	e2e.Eventually(t, 2*patience, "status names both backlogs", func() bool {
		_, report, _ := s.Run(e2e.Stock, "status", "-o", "json")
		return strings.Contains(report, "process billing has 1 waiting job") && strings.Contains(report, "process mail has 1 waiting job")
	})
	s.command("move --process=billing")
	s.command("move --process=mail")
	s.awaitAllEvents()
	s.mu.Lock()
	defer s.mu.Unlock()
	for run, times := range s.runs {
		if times > 1 {
			t.Errorf("%s has run %d times", run, times)
		}
	}
}

func TestTheLinesOfARefusalKeepTheFanOut(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s := newSwitching(t, "rabbit", "kafka")
	s.write("kafka", "kafka")
	stop := startWorker(t, s.newWorker())
	s.newProducer("kafka")()
	s.awaitAllEvents()
	stop()
	// The keys for Kafka are gone too, so only the store knows what the processes were.
	s.Configure(s.header + s.names.Replace("processes: {billing: {transport: rabbit, queue: order-events}, mail: {transport: rabbit, queue: order-events}}"))
	s.expect("move --process=billing", cli.ExitUsage, "would merge their backlogs")
	refusal := s.expect("publish --process=mail --type=order.paid", cli.ExitConfig, "share one queue")

	topic := regexp.MustCompile("`(topics: [^`]+)`").FindStringSubmatch(refusal)[1]
	s.Configure(s.header + topic + "\nprocesses: {billing: {transport: rabbit, queue: billing}, mail: {transport: rabbit, queue: mail}}")
	s.events = append(s.events, strings.TrimSpace(s.command("publish --process=events --type=order.paid")))
	startWorker(t, s.newWorker())
	s.awaitAllEvents()
}

func TestAProducerWaitsForASubscriberThatStartsAtTheEndOfItsNewTopic(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s := newSwitching(t, "rabbit", "kafka")
	s.write("rabbit", "rabbit")
	stop := startWorker(t, s.newWorker())
	s.newProducer("rabbit")()
	s.awaitAllEvents()
	stop()
	s.write("kafka", "kafka")
	s.Edit("mail, partitions", "mail, start: latest, partitions")
	s.expect("publish --process=billing --type=order.paid", cli.ExitConfig, "subscriber mail would miss this event")
	startWorker(t, s.newWorker())
	s.newProducer("kafka")()
	s.awaitAllEvents()
}

func TestAHostDeclaresTheQueueOfASubscriberThatRunsElsewhere(t *testing.T) {
	t.Parallel()
	s := newSwitching(t, "rabbit")
	s.write("rabbit", "rabbit")
	s.Edit("queue: mail\n", "queue: mail\n    enabled: false\n")
	startWorker(t, s.newWorker())
	e2e.Eventually(t, patience, "the queue of mail exists", func() bool {
		_, report, _ := s.Run(e2e.Stock, "stats", "--process=mail", "-o", "json")
		return regexp.MustCompile(`"ready": ?0`).MatchString(report)
	})
}

func TestTheDeadLettersOfARemovedProcessAreReported(t *testing.T) {
	t.Parallel()
	s := newSwitching(t)
	s.Configure(s.header + "processes:\n  billing: {transport: redis, queue: billing}\n  mail: {transport: redis, queue: mail, unregistered: dead}\n")
	stop := startWorker(t, s.newWorker())
	s.command("publish --type=unknown --process=mail")
	e2e.Eventually(t, patience, "the job is dead", func() bool { return strings.Contains(s.expect("dlq ls --process=mail", 0), "unknown") })
	stop()
	s.Edit("  mail: {transport: redis, queue: mail, unregistered: dead}\n", "")
	// A new store without hosts looks like one that has just lost them, so status first gives them time to return.
	e2e.Eventually(t, 2*patience, "status finds a problem", func() bool {
		code, _, _ := s.Run(e2e.Stock, "status")
		return code == cli.ExitFailed
	})
	s.expect("status -o json", cli.ExitFailed, "and 1 dead letter", "--to=PROCESS --dead")
	s.expect("move --from=mail --to=billing --dead", 0, "1 dead")
	if _, report, _ := s.Run(e2e.Stock, "status", "-o", "json"); strings.Contains(report, "process mail, which") {
		t.Errorf("the moved dead letter is still reported:\n%s", report)
	}
}

func TestASplitWithoutEvidenceIsOnlyWarnedOf(t *testing.T) {
	t.Parallel()
	s := newSwitching(t, "rabbit")
	s.write("rabbit", "redis")
	s.expect("publish --process=billing --type=order.paid", 0, "subscribers.split", "no common source")
	startWorker(t, s.newWorker())()

	// These hosts already run without a fan-out, and go on doing so after a time on RabbitMQ.
	s.write("rabbit", "rabbit")
	stop := startWorker(t, s.newWorker())
	s.newProducer("rabbit")()
	s.awaitAllEvents()
	stop()
	s.write("rabbit", "redis")
	startWorker(t, s.newWorker())
	s.expect("status", cli.ExitFailed, "have been subscribers")
}

func TestAReloadThatEndsAFanOutIsRefused(t *testing.T) {
	t.Parallel()
	s := newSwitching(t, "rabbit")
	s.header += "handlers: {order.paid: {log: {}}}\n"
	s.write("rabbit", "rabbit")
	host := s.Start(e2e.Stock, nil, "run", "--all")
	e2e.AwaitLog(t, patience, host, "process.ready")
	s.write("rabbit", "redis")
	e2e.Eventually(t, patience, "the store knows the subscribers", func() bool {
		_, report, _ := s.Run(e2e.Stock, "status")
		return strings.Contains(report, "have been subscribers")
	})

	host.Signal(syscall.SIGHUP)
	e2e.AwaitLog(t, patience, host, "config.refused")
	s.write("redis", "redis")
	host.Signal(syscall.SIGHUP)
	e2e.AwaitLog(t, patience, host, "config.reloaded")
}

func TestWhatARemovedProcessLeavesIsReportedUntilItIsMovedOrAbandoned(t *testing.T) {
	t.Parallel()
	s := newSwitching(t, "rabbit")
	s.header += "handlers: {other: {log: {}}}\n"
	s.write("rabbit", "rabbit")
	s.Append("  reports: {transport: redis, queue: reports}\n  exports: {transport: redis, queue: exports}\n  invoices: {transport: redis, queue: invoices}\n")
	stop := startWorker(t, s.newWorker())
	publish := s.newProducer("rabbit")
	publish()
	s.awaitAllEvents()
	for _, process := range []string{"reports", "exports", "invoices"} {
		s.command("publish --type=order.paid --delay=1h --process=" + process)
	}
	before := s.ReadConfig()
	kept, _, _ := strings.Cut(before, "  mail:")
	s.Configure(kept + "  bills: {transport: redis, queue: invoices}\n")
	s.expect("status --ignore=broker_full", 0, "No problems.")

	stop()
	publish()
	startWorker(t, s.newWorker())
	report := s.expect("status -o json", cli.ExitFailed, "process mail, which no host runs", "delete the queue", "process reports, which", "process exports, which")
	if strings.Contains(report, "process invoices") {
		t.Errorf("a renamed process that has kept its queue is reported:\n%s", report)
	}

	s.expect("move --from=mail --to=billing", cli.ExitUsage, "run twice")
	s.expect("move --from=reports --to=bills", 0, "1 delayed")
	s.expect("move --process=exports --abandon --yes", 0, "abandoned")
	s.expect("move --process=mail --abandon --yes", 0, "address.still_bound")
	s.expect("status --ignore=broker_full", 0, "No problems.")
	s.expect("move --process=nobody --abandon --yes", cli.ExitUsage, "no process is named")
}
