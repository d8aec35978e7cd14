package eventformat

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/brokerops"
)

var (
	binary     = Format{Name: CloudEvents, Source: "/shop"}
	inBody     = Format{Name: CloudEvents, Source: "/shop", Structured: true}
	raw        = Format{Name: Raw}
	renamedRaw = Format{Name: Raw, TypeHeader: "event-type", IDHeader: "event-id"}
)

// recorder is the port of a topic.
type recorder struct {
	core.PublishPort
	sent []core.Message
}

func (r *recorder) Publish(_ context.Context, msgs []core.Message) []error {
	r.sent = append(r.sent, msgs...)
	return nil
}

func jobWith(t *testing.T, payload, meta string) *core.Job {
	t.Helper()
	job, err := core.Decode(fmt.Appendf(nil, `{"jobId":"e1","jobType":"order.paid","payload":%s,"meta":%s}`, payload, meta))
	if err != nil {
		t.Fatal(err)
	}
	job.SetCreated(time.UnixMicro(1767225600_250000))
	return job
}

func write(t *testing.T, f Format, job *core.Job) core.Message {
	t.Helper()
	topic := &recorder{}
	if err := core.NewPublisher(f.Port(topic), core.PublisherConfig{}).Publish(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	return topic.sent[0]
}

// delivered returns a message as a broker with or without keys delivers it.
func delivered(m core.Message, hasKeys bool) *core.Delivery {
	d := &core.Delivery{Body: m.Body, Foreign: true}
	event, isEvent := m.Native.(*brokerops.Event)
	if !isEvent {
		return d
	}
	d.Headers = []core.Header{{Name: "content-type", Value: event.ContentType}}
	for _, h := range event.Headers {
		d.Headers = append(d.Headers, core.Header{Name: h.Name, Value: h.Value})
	}
	for _, h := range event.Attributes {
		d.Headers = append(d.Headers, core.Header{Name: "ce_" + h.Name, Value: h.Value})
	}
	if hasKeys {
		d.Key = m.Key
	} else if event.KeyHeader != "" {
		d.Headers = append(d.Headers, core.Header{Name: event.KeyHeader, Value: m.Key})
	}
	return d
}

func read(t *testing.T, f Format, d *core.Delivery) (*core.Job, error) {
	t.Helper()
	decoder, err := format.Mapping{}.Decoder(f.Decoder(), "")
	if err != nil {
		t.Fatal(err)
	}
	return core.Parser{Queue: "billing", Decoder: decoder}.Parse(t.Context(), d)
}

func mustRead(t *testing.T, f Format, d *core.Delivery) *core.Job {
	t.Helper()
	job, err := read(t, f, d)
	if err != nil {
		t.Fatal(err)
	}
	return job
}

func membersOf(job *core.Job) map[string]string {
	members := map[string]string{}
	for name := range rawjson.Members(job.Meta.JSON()) {
		members[name] = job.Meta.Text(name)
	}
	delete(members, "cloudevents")
	return members
}

func TestHandlerSeesTheSameJobInEveryFormat(t *testing.T) {
	const user = `"partitionKey":"order:7","traceparent":"00-ab-cd-01","tracestate":"a=b","tenant":"é \"x\"","tenantId":"t1",` +
		`"idempotencyKey":"k","empty":"","lines":"a\nb","subject":"7","x-request-id":"r"`
	const own = `"publishId":"p","schedule":"nightly","scheduledAt":5,"handlerAttempts":3,"uniqueKey":"u","uniqueForMs":9`
	want := membersOf(jobWith(t, "{}", "{"+user+"}"))
	for _, f := range []Format{binary, inBody, raw, renamedRaw} {
		for _, payload := range []string{`{ "n": 9007199254740993, "price": 1.50,"html":"<\u00e9>" }`, `[1, 2]`, `{"jobType":"x","jobId":"y"}`} {
			job := jobWith(t, payload, "{"+user+","+own+"}")
			for kind, d := range map[string]*core.Delivery{
				"with keys":    delivered(write(t, f, job), true),
				"without keys": delivered(write(t, f, job), false),
				"envelope":     delivered(write(t, Format{}, job), true),
			} {
				got := mustRead(t, f, d)
				if got.Type != "order.paid" || got.ID != "e1" || string(got.Payload) != payload || got.OrderingKey() != "order:7" || !maps.Equal(membersOf(got), want) {
					t.Errorf("%+v, %s: the handler gets %s", f, kind, got.Append(nil))
				}
			}
		}
	}
}

func TestWireFormats(t *testing.T) {
	job := jobWith(t, `{"n":1}`, `{"partitionKey":7,"a0z9":"x","tenantId":"t1","traceparent":"00-a","twentycharacterslong":"y","twentyonecharacters21":"z"}`)
	const plain = `[{tenantId t1} {traceparent 00-a} {twentyonecharacters21 z}]`
	for f, want := range map[Format]string{
		binary: `{"n":1} 7 &{application/json ` + plain + ` [{specversion 1.0} {id e1} {source /shop} {type order.paid} {time 2026-01-01T00:00:00.25Z} ` +
			`{partitionkey 7} {a0z9 x} {traceparent 00-a} {twentycharacterslong y}] }`,
		inBody: `{"specversion":"1.0","id":"e1","source":"/shop","type":"order.paid","time":"2026-01-01T00:00:00.25Z","partitionkey":"7","a0z9":"x",` +
			`"traceparent":"00-a","twentycharacterslong":"y","datacontenttype":"application/json","data":{"n":1}} 7 &{application/cloudevents+json ` + plain + ` [] }`,
		raw: `{"n":1} 7 &{application/json [{type order.paid} {id e1} {a0z9 x} {tenantId t1} {traceparent 00-a} {twentycharacterslong y} {twentyonecharacters21 z}] [] key}`,
	} {
		m := write(t, f, job)
		if got := fmt.Sprintf("%s %s %v", m.Body, m.Key, m.Native); got != want {
			t.Errorf("%+v writes\n%s, want\n%s", f, got, want)
		}
	}
}

func TestTimeOfAnEventThatHasWaitedIsThatOfItsCreation(t *testing.T) {
	m := write(t, inBody, jobWith(t, `{}`, `{"dueAt":1767229200000}`))
	const want = `{"specversion":"1.0","id":"e1","source":"/shop","type":"order.paid","time":"2026-01-01T00:00:00Z","datacontenttype":"application/json","data":{}}`
	if string(m.Body) != want {
		t.Errorf("the event is %s", m.Body)
	}
}

func TestFormatRefusesWhatItCannotCarry(t *testing.T) {
	check := func(f Format, job *core.Job, want string) {
		t.Helper()
		if err := f.Check(job); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v, %s: got %v, want %q", f, job.Append(nil), err, want)
		}
		if err := (Format{Name: Job}).Check(job); err != nil {
			t.Errorf("an envelope refuses %s: %v", job.Append(nil), err)
		}
	}
	for _, f := range []Format{binary, raw} {
		for meta, want := range map[string]string{
			`"priority":"high"`: "a priority", `"deadline":1`: "a deadline", `"timeoutMs":5`: "a timeout", `"backoff":{}`: "a backoff",
			`"debounceKey":"k"`: "a debounce", `"uniqueUntil":"finished"`: "unique until", `"removeOnComplete":true`: "removeOnComplete (",
			`"n":7`: "a header is text", `"n":null`: "a header is text", `"a\nb":""`: "control character", `"":""`: "1 to 255",
			`"` + strings.Repeat("n", 256) + `":""`: "1 to 255", `"type":""`: "rename it", `"id":""`: "rename it",
			`"Content-Type":""`: "rename it", `"content-encoding":""`: "rename it", `"CC":""`: "rename it", `"x-job-":""`: "rename it",
		} {
			check(f, jobWith(t, "{}", "{"+meta+"}"), want)
		}
		limited, badID, badType := jobWith(t, "{}", "{}"), jobWith(t, "{}", "{}"), jobWith(t, "{}", "{}")
		limited.MaxAttempts = 2
		badID.ID = "a\x00"
		badType.Type = "a\n"
		check(f, limited, "maxAttempts")
		check(f, badID, "control character")
		check(f, badType, "control character")
		if err := f.Check(jobWith(t, "{}", `{"`+strings.Repeat("n", 255)+`":"","dataschema":"urn:a"}`)); err != nil {
			t.Error(err)
		}
	}
	check(raw, jobWith(t, "{}", `{"key":""}`), "rename it")
	for _, name := range []string{"source", "partitionkey", "cloudevents", "CE_x", "cloudEvents:x"} {
		check(binary, jobWith(t, "{}", `{"`+name+`":""}`), "rename it")
	}
	check(binary, jobWith(t, "{}", `{"dataschema":"/relative"}`), "absolute URI")
	check(binary, jobWith(t, "{}", `{"dataschema":"urn:a b"}`), "absolute URI")
	if err := renamedRaw.Check(jobWith(t, "{}", `{"type":"","source":"","dataschema":""}`)); err != nil {
		t.Error(err)
	}
}

func TestBatchWithARefusedEventIsNotSent(t *testing.T) {
	topic := &recorder{}
	errs := core.NewPublisher(raw.Port(topic), core.PublisherConfig{}).PublishBatch(t.Context(),
		[]core.Outgoing{{Job: jobWith(t, "{}", "{}")}, {Job: jobWith(t, "{}", `{"n":1}`)}})
	if len(topic.sent) > 0 || !errors.Is(errs[0], core.ErrNotSent) || !strings.Contains(errs[1].Error(), "a header is text") {
		t.Errorf("%d were sent, and the errors are %v", len(topic.sent), errs)
	}
}

func TestHeadersSetNoOptionAndNoReservedMember(t *testing.T) {
	headers := []core.Header{{Name: "tenant", Value: "t1"}, {Name: "number", Value: int32(7)}, {Name: "bytes", Value: []byte{0xff}}, {Name: "\xff", Value: "x"}, {Name: "null"}}
	attributes := []core.Header{{Name: "ce_specversion", Value: "1.0"}, {Name: "ce_id", Value: "1"}, {Name: "ce_source", Value: "/a"}, {Name: "ce_type", Value: "t"}}
	for _, name := range []string{"workflowId", "crashes", "dueAt", "publishId", "priority", "deadline", "schedule", "uniqueKey", "x-first-death-queue"} {
		headers = append(headers, core.Header{Name: name, Value: "1"})
		attributes = append(attributes, core.Header{Name: "ce_" + name, Value: "1"})
	}
	if got := mustRead(t, raw, &core.Delivery{Body: []byte("{}"), Headers: headers, Key: "\xff"}); string(got.Meta.JSON()) != `{"tenant":"t1"}` || got.OrderingKey() != "\xff" {
		t.Errorf("a raw event has the meta %s", got.Meta.JSON())
	}
	got := mustRead(t, binary, &core.Delivery{Body: []byte("{}"), Headers: append(headers, attributes...), Key: "k"})
	if got.Meta.String("idempotencyKey") != "/a 1" || got.Meta.String("tenant") != "t1" || got.Meta.PartitionKey() != "k" {
		t.Errorf("a CloudEvent has the meta %s", got.Meta.JSON())
	}
	for name := range membersOf(got) {
		if isInternal(name) || optionOf(name) != "" || isTransportHeader(name) {
			t.Errorf("a CloudEvent has set meta.%s", name)
		}
	}
}

func TestRawEventOfAnotherTeamGetsATypeAndAStableID(t *testing.T) {
	properties := []core.Header{{Name: "type", Value: "by.property"}, {Name: "message_id", Value: "m1"}}
	for want, d := range map[string]core.Delivery{
		"by.header 7":        {Headers: []core.Header{{Name: "type", Value: "by.header"}, {Name: "id", Value: int32(7)}}, Properties: properties},
		"by.property m1":     {Properties: properties},
		"by.property 0001":   {Headers: []core.Header{{Name: "id", Value: []byte{0, 1}}}, Properties: properties},
		"by.property ff":     {Headers: []core.Header{{Name: "id", Value: []byte{0xff}}}, Properties: properties},
		"by.route by-broker": {ID: "by-broker"},
	} {
		d.Body = []byte(`{"jobType":"not an envelope, which has an id"}`)
		d.Route = "by.route"
		if job := mustRead(t, raw, &d); job.Type+" "+job.ID != want {
			t.Errorf("got %s %s, want %s", job.Type, job.ID, want)
		}
	}
}

func TestOtherMessageIsNoCloudEvent(t *testing.T) {
	if _, err := read(t, binary, &core.Delivery{Body: []byte(`{"n":1}`)}); err == nil || !strings.Contains(err.Error(), "not a CloudEvent") {
		t.Errorf("got %v", err)
	}
}

func TestEnvelopeNeedsNoConversion(t *testing.T) {
	topic := &recorder{}
	for _, f := range []Format{{}, {Name: Job}} {
		if f.Decoder() != nil || f.Port(topic) != core.PublishPort(topic) {
			t.Errorf("%+v converts", f)
		}
	}
}

func TestValidate(t *testing.T) {
	for f, want := range map[Format]string{
		{}: "", {Name: Job}: "", binary: "", inBody: "", raw: "", renamedRaw: "", {Name: CloudEvents, Source: "urn:~!"}: "",
		{Name: "avro"}:                             "must be job",
		{Source: "/a"}:                             "need the format cloudevents",
		{Name: Raw, Structured: true}:              "need the format cloudevents",
		{TypeHeader: "t"}:                          "need the format raw",
		{IDHeader: "i"}:                            "need the format raw",
		{Name: CloudEvents}:                        "URI reference",
		{Name: CloudEvents, Source: "/a b"}:        "URI reference",
		{Name: CloudEvents, Source: "/é"}:          "URI reference",
		{Name: CloudEvents, Source: "/{a}"}:        "URI reference",
		{Name: CloudEvents, Source: "/%zz"}:        "URI reference",
		{Name: Raw, TypeHeader: "id"}:              "must differ",
		{Name: Raw, IDHeader: "key"}:               "choose another",
		{Name: Raw, TypeHeader: "traceparent"}:     "choose another",
		{Name: Raw, TypeHeader: "x-job-type"}:      "choose another",
		{Name: Raw, TypeHeader: "with\nlinebreak"}: "choose another",
	} {
		err := f.Validate()
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%+v: got %v, want %q", f, err, want)
		}
	}
}
