package commands

import (
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// newTopicLab has the topic events. SUBSCRIBER in the keys becomes a process for it.
func newTopicLab(t *testing.T, b e2e.Broker, keys string) *e2e.Lab {
	t.Helper()
	l := e2e.NewBareLab(t, b)
	subscriber := "processes: {billing: {transport: main, queue: BILLING, delay_tiers: [10s]}}\n"
	config := "transports: {main: {url: '" + b.URL() + "'}}\n" + strings.ReplaceAll(keys, "SUBSCRIBER", subscriber)
	l.Configure(strings.NewReplacer("EVENTS", b.Queue("events"), "BILLING", b.Queue("billing")).Replace(config))
	return l
}

func TestCommandsCoverTheTopicsOfAServiceThatOnlyPublishes(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newTopicLab(t, b, "topics: {events: {transport: main, name: EVENTS, amqp: {declare: passive}, kafka: {declare: passive}}}\n")
		l.Expect("topology diff", 1, b.Queue("events"), "1 missing")
		l.Expect("doctor", 1, "events (transport main)", "events cannot be published")
		l.Expect("topology apply --process=events", 0, "created")
		l.Expect("topology diff", 0, b.Queue("events"))
		l.Expect("doctor --process=events", 0, b.Queue("events")+" exists")
		l.Append("state: {store: memory}\nschedules: {tick: {every: 1h, process: events, type: play}}\nadmin: {listen: '" + e2e.FreeAddress(t) + "'}\n")
		host := l.Start(e2e.Worker, nil, "run", "--all")
		host.AdminAddr()
		l.Expect("status --ignore=host_lost,process_failing,config_differs", 0) // Those need a shared store.
		host.Stop(time.Minute)
		scheme, _, _ := strings.Cut(b.URL(), ":")
		l.Edit(b.URL(), scheme+"://"+e2e.FreeAddress(t))
		l.Expect("status -o json", 1, "broker_down", "the broker of topic events is unavailable")
	}, "RabbitMQ", "Kafka")
}

func TestStatusNamesATopicWithTooFewPartitionsOnce(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewKafka(t)
	b.Server.AddTopic(t, b.Queue("events"), 1)
	l := newTopicLab(t, b, "SUBSCRIBERtopics: {events: {transport: main, name: EVENTS, processes: [billing], kafka: {partitions: 8}}}\n")
	command := "--alter --topic " + b.Queue("events") + " --partitions 8"
	if out := l.Expect("status", 1, command); strings.Count(out, command) != 1 {
		t.Errorf("status says %s", out)
	}
	l.Expect("status --process=billing -o json", 1, "few_partitions")
	_, err := b.Admin.UpdatePartitions(t.Context(), 8, b.Queue("events"))
	testenv.Must(t, err)
	e2e.Eventually(t, time.Minute, "the problem ends", func() bool { return !strings.Contains(problemsOf(l), "partition") })
}

func TestStatusNamesTheRecordsThatAFormerSubscriberHasLeft(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewKafka(t)
	l := newTopicLab(t, b, "SUBSCRIBERtopics: {events: {transport: main, name: EVENTS, processes: [billing]}}\n")
	l.Edit("delay_tiers", "kafka: {group: "+b.Group("billing")+"}, ignore_types: [play], delay_tiers")
	const publish = "publish --process=events --type=play --payload={}"
	l.Expect(publish, 0)
	worker := l.Start(e2e.Worker, nil, "run", "--all")
	e2e.Eventually(t, time.Minute, "the event is finished", func() bool { return b.Server.Committed(t, b.Group("billing"))[b.Queue("events")][0].At == 1 })
	worker.Stop(time.Minute)
	l.Expect(publish, 0)
	l.Expect(publish, 0)
	if problems := problemsOf(l); strings.Contains(problems, "no longer subscribes") {
		t.Errorf("status says of a subscriber: %s", problems)
	}
	l.Edit(", processes: [billing]", "")
	l.Expect("status", 1, "process billing no longer subscribes to Kafka topic "+b.Queue("events"), "left 2 records unread", "--delete-offsets")
	_, err := b.Admin.DeleteOffsets(t.Context(), b.Group("billing"), map[string]map[int32]struct{}{b.Queue("events"): {0: {}}})
	testenv.Must(t, err)
	if problems := problemsOf(l); strings.Contains(problems, "no longer subscribes") {
		t.Errorf("after the remedy, status says %s", problems)
	}
}

func TestStatusBlamesAFullSubscriberAndNotTheBroker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewRabbitMQ(t, testrabbit.V3, "quorum")
	l := newTopicLab(t, b, "SUBSCRIBERtopics: {events: {transport: main, name: EVENTS, processes: [billing]}}\n"+
		"state: {store: memory}\nschedules: {tick: {every: 1s, process: events, type: play}}\nadmin: {listen: '"+e2e.FreeAddress(t)+"'}\n")
	l.Expect("topology apply --process=events", 0)
	_, channel := b.Dial(t)
	_, err := channel.QueueDeclare("mail", true, false, false, false, amqp091.Table{"x-max-length": 0, "x-overflow": "reject-publish"})
	testenv.Must(t, err)
	testenv.Must(t, channel.QueueBind("mail", "#", "events", false, nil))
	l.Start(e2e.Worker, nil, "run", "--all")
	var out string
	e2e.Eventually(t, 2*time.Minute, "the problem", func() bool {
		_, out, _ = l.Run(e2e.Worker, "status", "-o", "json")
		return strings.Contains(out, `"subscriber_full:main"`)
	})
	if strings.Contains(out, "broker_down:") || !strings.Contains(out, "most likely because it is full") {
		t.Errorf("status says %s", out)
	}
}
