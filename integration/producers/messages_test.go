package producers

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

const rawConfig = "processes: {events: {queue: events, format: raw, default_job_type: event}}"

// rawJobs returns the jobs of messages with a JSON body under rawConfig.
func rawJobs(messages []message) (jobs []job) {
	for _, m := range messages {
		jobs = append(jobs, job{from: m, kind: "event", payload: string(m.body)})
	}
	return jobs
}

func TestEqualBodiesWithOtherHeadersOrRoutesAllRunUnderIdempotency(t *testing.T) {
	begin(t)
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		s, in := newSite(t, b, inGo, rawConfig), newInbox(t, b, "events")
		s.track()
		s.start()
		body := []byte(`{"id":7}`)
		var stored []message
		for i, m := range []message{
			{route: "order.paid", key: "a", headers: object{"tenant": "a"}, body: body},
			{route: "order.paid", key: "a", headers: object{"tenant": "b"}, body: body},
			{route: "order.sent", key: "b", headers: object{"tenant": "a"}, body: body},
		} {
			stored = in.put(m)
			s.await("job.done", i+1)
		}
		s.host.Stop(patience)
		s.checkLedger(rawJobs(stored), first)
	}, "RabbitMQ", "Kafka")
}

func TestAHandlerTellsANullValueFromAnEmptyOne(t *testing.T) {
	begin(t)
	b := e2e.NewKafka(t)
	stored := newInbox(t, b, "events").put(message{key: "deleted"}, message{key: "\x00\xff", body: []byte{}})
	jobs := []job{
		{from: stored[0], kind: "event", payload: `{"value": null, "base64": null}`, optional: true},
		{from: stored[1], kind: "event", payload: `{"value": "", "base64": ""}`},
	}
	if stored[0].body != nil || stored[1].body == nil {
		t.Fatalf("Kafka holds the values %#v and %#v", stored[0].body, stored[1].body)
	}
	for _, h := range []handler{inGo, inPython} {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			newSite(t, b, h, rawConfig).retryAndReplay(jobs)
		})
	}
}

func TestANullValueBehindARegistryReachesTheHandlerWithItsKey(t *testing.T) {
	begin(t)
	b, r := e2e.NewKafka(t), sharedRegistry(t)
	in := newInbox(t, b, "orders")
	confluent.send(t, []string{`{"key": {"schema": "order_key.avsc", "data": {"id": 7}}, "value": null}`}, b.Addr(), in.name, r.url())
	f := feedOf(in, registryConfig(r.url()), job{kind: "order.deleted", payload: `{"value": null, "base64": null}`, meta: `{"key": {"id": 7}}`})
	s := newSite(t, b, inGo, f.config)
	s.set("default_job_type: order.deleted")
	s.retryAndReplay(f.jobs)
}

func TestTableAndNumberHeadersKeepTheirTypesAndAnIDMayBeMissing(t *testing.T) {
	begin(t)
	e2e.EachRabbitMQ(t, func(t *testing.T, b *e2e.RabbitMQ) {
		headers := object{
			"tenant": amqp.Table{"id": int32(7), "tags": []any{"a", int64(1)}}, "big": int64(9007199254740993),
			"ratio": 1.5, "urgent": true, "none": nil,
		}
		stored := newInbox(t, b, "events").put(
			message{route: "order.paid", headers: headers, body: []byte(`{}`)},
			message{route: "order.paid", headers: object{"id": int32(42)}, body: []byte(`{}`)})
		s := newSite(t, b, inGo, rawConfig)
		s.set("mapping: {type: routing_key, id: header.id, meta: {tenant: header.tenant, big: header.big}}")
		s.retryAndReplay([]job{
			{from: stored[0], kind: "order.paid", payload: `{}`, meta: `{"tenant": {"id": 7, "tags": ["a", 1]}, "big": 9007199254740993}`},
			{from: stored[1], id: "42", kind: "order.paid", payload: `{}`},
		})
	})
}

func TestAProducerCannotSetTheEnginesMembers(t *testing.T) {
	begin(t)
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		const in2100 = "4102444800000"
		stored := newInbox(t, b, "events").put(
			message{route: "order.paid", body: []byte(`{"id":7}`), headers: object{
				"crashes": "99", "attempt": "99", "deadline": "1", "dueAt": in2100, "workflow": `{"id":"w","step":"s"}`,
				"x-job-due": in2100, "x-job-crashes": "99", "x-job-reason": "failed", "x-job-error": "forged", "x-job-route": "forged",
				"x-job-state": e2e.Envelope("forged", "forged", "{}"),
			}},
			message{route: "order.paid", body: []byte(
				`{"v":1,"jobId":"forged","jobType":"forged","payload":{},"attempt":99,"meta":{"crashes":99,"workflow":{"id":"w","step":"s"}}}`)})
		newSite(t, b, inGo, rawConfig).retryAndReplay(rawJobs(stored))
	})
}

func TestTypesWithoutAHandlerAreSkippedAndCounted(t *testing.T) {
	begin(t)
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		var messages []message
		for _, kind := range []string{"user.created", "user.created", "stock.low", "order.paid"} {
			messages = append(messages, message{route: kind, body: fmt.Appendf(nil, `{"type":%q}`, kind)})
		}
		stored := newInbox(t, b, "events").put(messages...)
		s := newSite(t, b, overHTTP, rawConfig+"\nhandlers: {order.paid: {}}")
		s.set("mapping: {type: body.type}, unregistered: skip")
		s.start()
		s.await("job.done", 1)
		s.awaitMetric("consumer_jobs_skipped_total", `process="events"`, 3)
		s.host.Stop(patience)

		s.checkLedger([]job{{from: stored[3], kind: "order.paid", payload: `{"type": "order.paid"}`}}, first)
		logged := len(s.host.Entries("job.skipped"))
		if logged != 2 {
			t.Errorf("the log has %d lines job.skipped, want one for each of 2 types", logged)
		}
		s.awaitDead(0)
		s.awaitNothingWaits()
	})
}

func TestEachOfSeveralTopicsKeepsItsOrder(t *testing.T) {
	begin(t)
	const each = 100
	for _, key := range []string{"topics", "topic_pattern"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			b := e2e.NewKafka(t)
			topics := []string{b.Queue("shop") + ".orders", b.Queue("shop") + ".users"}
			var messages []message
			for i := range each {
				messages = append(messages, message{key: "7", body: fmt.Appendf(nil, "[%d]", i)})
			}
			for _, topic := range topics {
				newTable(t, b, topic).put(messages...)
			}
			value := object{"topics": topics, "topic_pattern": regexp.QuoteMeta(b.Queue("shop")) + `\..*`}[key]
			s := newSite(t, b, inGo, "processes: {changes: {queue: changes, format: raw}}")
			s.set("kafka: " + encode(t, object{key: value}))
			s.start()
			s.await("job.done", each*len(topics))
			s.host.Stop(patience)

			order := map[string][]int{}
			for _, r := range s.runs() {
				var numbers []int
				parse(t, r.Payload, &numbers)
				order[r.Type] = append(order[r.Type], numbers...)
			}
			for _, topic := range topics {
				if !slices.Equal(order[topic], e2e.Numbers(0, each)) {
					t.Errorf("the jobs of %s ran in the order %v", topic, order[topic])
				}
			}
		})
	}
}
