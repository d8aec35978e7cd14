package kafka_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/eventformat"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// eventsOf returns a topic that does not exist yet.
func eventsOf(q *testqueue.Queue, o kafka.Options) core.Binding {
	return core.Binding{IsTopic: true, Process: "events", Queue: q.Topic + "-events", Options: o, Logger: q.Binding().Logger}
}

func openPort(q *testqueue.Queue, b core.Binding) core.PublishPort {
	q.Helper()
	port, err := q.NewDriver().OpenPublisher(q.Context(), b)
	testenv.Must(q.T, err)
	q.Cleanup(func() { testenv.Must(q.T, port.Close(context.Background())) })
	return port
}

func publishEnvelope(q *testqueue.Queue, port core.PublishPort, id, meta string) {
	q.Helper()
	job, err := core.Decode(fmt.Appendf(nil, `{"jobId":%q,"jobType":"order.paid","meta":%s}`, id, meta))
	testenv.Must(q.T, err)
	testenv.Must(q.T, core.NewPublisher(port, core.PublisherConfig{}).Publish(q.Context(), job))
}

func TestPublisherOfATopicCreatesOnlyThatTopic(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	d, passive := q.NewDriver(), eventsOf(q, kafka.Options{Declare: kafka.DeclarePassive, Partitions: 8})
	if _, err := d.OpenPublisher(t.Context(), passive); !strings.Contains(fmt.Sprint(err), "does not exist") {
		t.Errorf("a passive publisher gets %v", err)
	}
	port := openPort(q, eventsOf(q, kafka.Options{Partitions: 2}))
	publishEnvelope(q, port, "a", "{}")
	if errs := port.Publish(t.Context(), []core.Message{{Body: []byte("{}"), Delay: time.Second}}); !strings.Contains(fmt.Sprint(errs), "cannot delay") {
		t.Errorf("a delayed event gets %v", errs)
	}
	all, err := q.Admin.ListTopics(t.Context())
	testenv.Must(t, err)
	created := slices.DeleteFunc(all.Names(), func(name string) bool { return !strings.HasPrefix(name, passive.Queue) })
	if len(created) != 1 || len(all[passive.Queue].Partitions) != 2 {
		t.Errorf("the topics are %v, and the first has %d partitions", created, len(all[passive.Queue].Partitions))
	}

	command := "--alter --topic " + passive.Queue + " --partitions 8"
	openPort(q, passive)
	shortfalls, shortErr := d.Shortfalls(t.Context(), passive)
	findings, doctorErr := d.Diagnose(t.Context(), passive)
	objects, diffErr := d.DiffTopology(t.Context(), passive)
	testenv.Must(t, errors.Join(shortErr, doctorErr, diffErr, d.ApplyTopology(t.Context(), passive)))
	for where, text := range map[string]string{"log": q.Logs.String(), "status": fmt.Sprint(shortfalls), "doctor": fmt.Sprint(findings)} {
		if !strings.Contains(text, command) {
			t.Errorf("the %s lacks the command: %s", where, text)
		}
	}
	if len(objects) != 1 || objects[0].State != transport.ObjectDifferent || objects[0].Detail != "has 2 partitions, not 8" {
		t.Errorf("the topology is %+v", objects)
	}
}

func TestProcessReportsATopicWithTooFewPartitions(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{Partitions: 2})
	q.Open()
	shortfalls, err := q.LastDriver.Shortfalls(t.Context(), q.Binding())
	if command := "--topic " + q.Topic + " --partitions 2"; err != nil || len(shortfalls) != 1 || !q.Logs.Has(command) {
		t.Errorf("got %v, %v and the log %s", shortfalls, err, q.Logs)
	}
}

func TestSubscriberGetsEventsAndItsOwnJobsInEachFormat(t *testing.T) {
	t.Parallel()
	for _, f := range []eventformat.Format{{}, {Name: eventformat.Raw}, {Name: eventformat.CloudEvents, Source: "/shop"}} {
		t.Run(f.Name, func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, kafka.Options{})
			publishEnvelope(q, q.Publisher(), "backlog", `{"workflowId":"w"}`)
			events := eventsOf(q, kafka.Options{Partitions: 3})
			q.Decoder = f.Decoder()
			q.Subscribed = []core.Binding{events}
			publishEnvelope(q, q.Publisher(), "alone", "{}") // It creates the topic of events.
			publishEnvelope(q, f.Port(openPort(q, events)), "event", `{"partitionKey":"7","tenant":"a","empty":""}`)

			d := q.NewDriver()
			peeked, peekErr := d.Peek(t.Context(), q.Binding(), 10)
			stats, statsErr := d.Inspect(t.Context(), q.Binding())
			ends, endsErr := q.Admin.ListEndOffsets(t.Context(), events.Queue)
			testenv.Must(t, errors.Join(peekErr, statsErr, endsErr))
			records := ends[events.Queue][0].Offset + ends[events.Queue][1].Offset + ends[events.Queue][2].Offset
			if len(peeked) != 3 || *stats.Ready != 3 || stats.Partitions != 3 || records != 1 {
				t.Errorf("peek shows %d jobs, %d are ready, and the topic has %d records in %d partitions", len(peeked), *stats.Ready, records, stats.Partitions)
			}
			s, _, _ := q.Open()
			var got []string
			for _, delivery := range q.Receive(s, 3) {
				job, err := core.Parser{Decoder: q.Decoder}.Parse(t.Context(), delivery)
				testenv.Must(t, err)
				got = append(got, job.ID+":"+job.Meta.Text("workflowId")+job.OrderingKey()+job.Meta.Text("tenant")+string(job.Meta.Get("empty")))
			}
			slices.Sort(got)
			if fmt.Sprint(got) != `[alone: backlog:w event:7a""]` || q.Logs.Has("does not exist") {
				t.Errorf("the subscriber has %v, and logs %s", got, q.Logs)
			}
		})
	}
}

func TestJobOfASubscriberWhoseQueueIsTheTopicGoesToItAlone(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Subscribed = []core.Binding{{IsTopic: true, Queue: q.Topic}}
	publishEnvelope(q, q.Publisher(), "alone", "{}")
	s, _, _ := q.Open()
	if d := q.Expect(s, "alone")[0]; !strings.HasPrefix(d.Ref, q.Topics().Due()) {
		t.Errorf("the job is at %s", d.Ref)
	}
}

func TestLaterEventsOfAKeyWaitForARetryInAnyFormat(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	f, events := eventformat.Format{Name: eventformat.Raw}, eventsOf(q, kafka.Options{Partitions: 1})
	q.Decoder = f.Decoder()
	q.Subscribed = []core.Binding{events}
	q.Ordering = core.OrderingKey
	q.RetryOrderIsAssumed = true
	port := f.Port(openPort(q, events))
	publishEnvelope(q, port, "first", `{"partitionKey":"7"}`)
	publishEnvelope(q, port, "second", `{"partitionKey":"7"}`)
	succeeded := make(chan string, 2)
	q.StartWorker(func(_ context.Context, job *core.Job) error {
		if job.ID == "first" && job.Attempt == 1 {
			return errors.New("busy")
		}
		succeeded <- job.ID
		return nil
	}, func(c *core.EngineConfig) { c.Decoder = q.Decoder })
	testqueue.Eventually(t, "both events have succeeded", func() bool { return len(succeeded) == 2 })
	if id := <-succeeded; id != "first" {
		t.Errorf("%s has overtaken the retry", id)
	}
}

func TestSubscriberWithANewNameAndQueueIsRefused(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	events := eventsOf(q, kafka.Options{})
	q.Subscribed = []core.Binding{events}
	q.Subscriber = core.Subscriber{MayBeRenamed: true, Handlers: []string{q.Topic}}
	publishEnvelope(q, openPort(q, events), "a", "{}")
	s, _, _ := q.Open()
	q.Done(s, q.Expect(s, "a")...)
	q.Close(s)

	renamed := q.Binding()
	renamed.Process = q.Options.Group + "2"
	renamed.Queue = q.Topic + "2"
	renamed.Options = kafka.Options{}
	rename, err := q.NewDriver().FindRename(t.Context(), renamed)
	if err != nil || rename == nil || !strings.Contains(rename.Choices, q.Options.Group+`" to resume`) {
		t.Errorf("got %+v, %v", rename, err)
	}
}

func TestSubscriberWithTheNameOfAnotherTeamsIsRefused(t *testing.T) {
	t.Parallel()
	first, second := testqueue.New(t, 1, kafka.Options{}), testqueue.New(t, 1, kafka.Options{})
	events, name := eventsOf(first, kafka.Options{}), first.Options.Group
	open := func(q *testqueue.Queue, group string) (core.Source, error) {
		q.Options.Group = group
		b := bindingWithOptions(q)
		b.Process = name
		b.Topics = []core.Binding{events}
		b.Subscriber = core.Subscriber{MayBeRenamed: true}
		return q.NewDriver().OpenSource(t.Context(), b, &testqueue.Notices{})
	}
	wantRefusal := func(when string) {
		if _, err := open(second, ""); !setuperr.Is(err) || !strings.Contains(err.Error(), "set kafka.group to a new name") {
			t.Fatalf("%s, the second gets %v", when, err)
		}
	}
	publishEnvelope(first, openPort(first, events), "a", "{}")
	s, err := open(first, "")
	testenv.Must(t, err)
	first.Done(s, first.Receive(s, 1)...)
	wantRefusal("while the first runs")
	first.Close(s)
	wantRefusal("while the first is down")

	s, err = open(second, name+"-theirs")
	testenv.Must(t, err)
	second.Receive(s, 1)
	second.Close(s)
	for _, start := range []struct {
		what  string
		queue *testqueue.Queue
		group string
	}{{"a restart", first, ""}, {"a new queue", second, name}, {"its restart without the key", second, ""}, {"a rollback", first, ""}} {
		s, err := open(start.queue, start.group)
		if err != nil {
			t.Fatalf("%s: %v", start.what, err)
		}
		publishEnvelope(first, openPort(first, events), start.what, "{}")
		start.queue.Done(s, start.queue.Receive(s, 1)...)
		start.queue.Close(s)
	}
	if warning := "also has the workers of another queue"; first.Logs.Has(warning) || !second.Logs.Has(warning) {
		t.Errorf("only the start with a new queue should warn: the first logs %s, and the second %s", first.Logs, second.Logs)
	}
}

func TestSubscriberInTheGroupOfAnotherIsWarned(t *testing.T) {
	t.Parallel()
	const warning = "also has the workers of another queue"
	billing, mail := testqueue.New(t, 1, kafka.Options{}), testqueue.New(t, 1, kafka.Options{})
	billing.Subscribed = []core.Binding{eventsOf(billing, kafka.Options{})}
	mail.Subscribed = billing.Subscribed
	mail.Options.Group = billing.Options.Group
	billing.Open()
	isReported := func(q *testqueue.Queue) bool {
		findings, err := billing.LastDriver.Diagnose(t.Context(), q.Binding())
		testenv.Must(t, err)
		return strings.Contains(fmt.Sprint(findings), warning)
	}
	testqueue.Eventually(t, "the doctor warns", func() bool { return isReported(mail) })
	if isReported(billing) {
		t.Error("the doctor warns of the process's own workers")
	}
	mail.Open()
	if !mail.Logs.Has(warning) {
		t.Errorf("the log is %s", mail.Logs)
	}
}

func TestStoredAddressOfASubscriberKeepsItsTopics(t *testing.T) {
	d, err := kafka.Open("kafka://localhost", kafka.Options{})
	testenv.Must(t, err)
	plain := core.Binding{Process: "billing", Queue: "billing"}
	billing := plain
	billing.Topics = []core.Binding{{IsTopic: true, Queue: "orders"}}
	mail := core.Binding{Process: "mail", Queue: "mail", Topics: billing.Topics}
	at := func(earlier, now core.Binding, isShared bool) core.Binding {
		layout, err := json.Marshal(d.Locate(earlier).Layout)
		testenv.Must(t, err)
		now.Options, err = d.OptionsAt(now, layout, isShared)
		testenv.Must(t, err)
		return now
	}
	if !d.ShareSource(billing, mail) || d.ShareSource(plain, mail) {
		t.Error("only subscribers share a source")
	}
	if !d.ShareSource(at(billing, plain, false), mail) || d.ShareSource(at(plain, billing, false), mail) {
		t.Error("a stored address must keep the topics that it had")
	}
	if left := at(billing, billing, true); d.ShareSource(left, mail) || !d.ShareSource(left, plain) {
		t.Error("an address whose events a new group reads must keep only its own jobs")
	}
}
