package producers

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// eventsOn publishes CloudEvents with headers where the broker has them.
func eventsOn(t *testing.T, b e2e.Broker) feed {
	switch b.(type) {
	case e2e.Redis, *e2e.Postgres:
		return structuredEvents(t, b)
	}
	return binaryEvents(t, b)
}

func TestDeadLettersFromBeforeAFormatReplayOnceItIsSet(t *testing.T) {
	begin(t)
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		s := newSite(t, b, inGo, "processes: {events: {queue: events}}")
		in, mode := inbox{t, b, b.Queue("events")}, "binary"
		switch b := b.(type) {
		case e2e.Redis:
			mode = "structured"
			s.set("redis: {keys: {ready: events}}")
		case *e2e.Postgres:
			mode = "structured"
		case *e2e.RabbitMQ: // a process without a format declares its queue itself
			s.set(`amqp: {bindings: [{exchange: amq.topic, key: "#"}]}`)
			subscribe(t, b, witness, "amq.topic", "#")
		}
		s.start()
		s.awaitReady()
		s.host.Stop(patience)
		f := cloudEventsFeed(in, mode)
		if _, ok := b.(*e2e.Postgres); ok { // such a dead letter keeps only the body of its row
			for i := range f.jobs {
				f.jobs[i].from.timestamp = 0
			}
		}
		s.start()
		s.await("job.dead", len(f.jobs))
		for _, letter := range s.awaitDead(len(f.jobs)) {
			original := string(s.original(letter.ID))
			if !slices.ContainsFunc(f.jobs, func(j job) bool { return string(j.from.body) == original }) {
				t.Errorf("the original of %s is %q", letter.ID, original)
			}
		}

		s.set("format: cloudevents")
		s.reload()
		s.replay()
		s.await("job.done", len(f.jobs))
		s.host.Stop(patience)
		s.checkLedger(f.jobs, decodedByReplay(1))
		s.awaitDead(0)
		in.checkNothingAdded(len(f.jobs))
	})
}

func TestEventsOfTwoSourcesWithOneIDHaveARecordEach(t *testing.T) {
	begin(t)
	b := openBroker(t, "Redis").(e2e.Redis)
	s := newSite(t, b, inGo, "processes: {events: {queue: events, format: cloudevents}}")
	s.add(fmt.Sprintf("{transports: {store: {url: %q}}, tracking: {transport: store}}", b.URL()))
	send := func(source string) {
		request := fmt.Sprintf(`{"mode": "structured", "attributes": {"specversion": "1.0", "source": %q, "id": "1001", "type": "order.paid"}, "data": {}}`, source)
		cloudEvents.send(t, []string{request}, b.URL(), b.Queue("events"))
	}
	s.fail(true)
	s.start()
	send("/shop")
	s.await("job.dead", 1)
	s.fail(false)
	send("/market")
	s.await("job.done", 1)
	e2e.Eventually(t, patience, "both jobs are listed", func() bool { return len(s.Tracked("complete")) == 1 && len(s.Tracked("dead")) == 1 })
	s.replay()
	e2e.Eventually(t, patience, "both jobs are complete", func() bool { return len(s.Tracked("complete")) == 2 })
}

func TestMovedJobsKeepTheirOriginOnAnotherBroker(t *testing.T) {
	begin(t)
	for _, c := range []struct {
		producer, from, to string
		publish            func(*testing.T, e2e.Broker) feed
	}{
		{"Celery", "Redis", "Kafka", celeryFeed},
		{"CloudEvents", "RabbitMQ", "Redis", binaryEvents},
		{"Avro", "Kafka", "RabbitMQ", avroFeed},
	} {
		t.Run(c.producer+"From"+c.from+"To"+c.to, func(t *testing.T) {
			t.Parallel()
			b := openBroker(t, c.from)
			f := c.publish(t, b)
			s := newSite(t, b, inGo, f.config)
			s.add("processes: {target: {queue: target}}") // it has no format
			s.connect("target", openBroker(t, c.to))
			s.Command("move", "--from="+s.name, "--to=target")
			s.awaitNothingWaits()
			s.name = "target"
			s.retryAndReplay(f.jobs)
		})
	}
}

// peeked is an entry of peek's output.
type peeked struct {
	Route               string
	Headers, Properties json.RawMessage
	Body                []byte
	Action              string
	Job                 struct {
		ID, Type      string
		Payload, Meta json.RawMessage
	}
}

func (s *site) peek() (messages []peeked) {
	s.T.Helper()
	s.Decode(&messages, "peek", "--process="+s.name)
	return messages
}

// awaitNothingWaits waits until the process has no message left to read.
func (s *site) awaitNothingWaits() {
	s.T.Helper()
	e2e.Eventually(s.T, patience, "no message waits", func() bool { return len(s.peek()) == 0 })
}

func TestPeekShowsTheJobsThatLaterRun(t *testing.T) {
	begin(t)
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		f := eventsOn(t, b)
		s := newSite(t, b, inGo, f.config)
		for range 2 {
			var shown []peeked
			e2e.Eventually(t, patience, "peek shows every message", func() bool { // RabbitMQ requeues in the background
				shown = s.peek()
				return len(shown) == len(f.jobs)
			})
			for i, j := range f.jobs {
				want := peeked{Route: j.from.route, Body: j.from.body, Action: "run"}
				want.Headers, want.Properties = []byte(encode(t, j.from.headers)), []byte(encode(t, j.from.properties))
				want.Job.ID, want.Job.Type = j.id, j.kind
				want.Job.Payload, want.Job.Meta = []byte(j.payload), []byte(cmp.Or(j.meta, "{}"))
				if !s.sameJSON(encode(t, shown[i]), encode(t, want)) {
					t.Errorf("peek shows\n%s\nwant\n%s", encode(t, shown[i]), encode(t, want))
				}
			}
		}
		s.start()
		s.await("job.done", len(f.jobs))
		s.host.Stop(patience)
		s.checkLedger(f.jobs, first)
	})
}

func TestAReloadRestartsAProcessOnlyIfItsMappingChanged(t *testing.T) {
	begin(t)
	b, r := e2e.NewKafka(t), sharedRegistry(t)
	in := newInbox(t, b, "orders")
	s := newSite(t, b, inGo, registryConfig(r.url()))
	s.set("mapping: {meta: {a: body.id, b: header.event-type | key}}")
	s.start()
	send := func() {
		before := len(s.runs())
		confluent.send(t, []string{`{"headers": {"event-type": "order.paid"}, "value": {"schema": "order_key.avsc", "data": {"id": 7}}}`},
			b.Addr(), in.name, r.url())
		s.await("job.done", before+1)
	}
	send()
	restarted := s.reload()
	if len(restarted) != 0 {
		t.Errorf("an unchanged config restarts %v", restarted)
	}
	s.set("mapping: {type: header.event-type}")
	restarted = s.reload()
	if !slices.Equal(restarted, []string{"orders"}) {
		t.Errorf("a changed mapping restarts %v", restarted)
	}
	send()
	s.host.Stop(patience)

	stored := in.read()
	meta := encode(t, object{"a": 7, "b": "order.paid", "schema": object{"id": r.schemaID(t, in.name+"-value"), "name": "shop.OrderKey"}})
	s.checkLedger([]job{
		{from: stored[0], kind: "shop.OrderKey", payload: `{"id": 7}`, meta: meta},
		{from: stored[1], kind: "order.paid", payload: `{"id": 7}`, meta: meta},
	}, first)
}
