package cloudevents_test

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/cloudevents"
	"github.com/goconsumer/consumer/internal/testenv/testformat"
)

const required = `"specversion":"1.0","type":"order.paid","source":"/shop","id":"7"`

func binary(prefix, body string, more ...any) core.Delivery {
	pairs := []any{prefix + "specversion", "1.0", prefix + "type", "order.paid", prefix + "source", "/shop", prefix + "id", "7"}
	return core.Delivery{Body: []byte(body), Headers: testformat.Headers(append(pairs, more...)...)}
}

func structured(members string) core.Delivery {
	return core.Delivery{Body: []byte("{" + required + members + "}")}
}

func job(payload, attributes, meta string) string {
	return "order.paid 7 " + payload + ` {"cloudevents":{` + required + attributes + `},"idempotencyKey":"/shop 7"` + meta + "}"
}

func TestBothModesGiveTheSameJob(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ contentType, body, data, payload string }{
		{"application/json", `{"n": 9007199254740993}`, `"data":{"n": 9007199254740993}`, `{"n": 9007199254740993}`},
		{"application/vnd.shop+JSON; charset=utf-8", `"text"`, `"data":"text"`, `{"value":"text"}`},
		{"application/json", `[1]`, `"data_base64":"WzFd"`, `[1]`},
		{"text/plain", `7`, `"data":"7"`, `{"value":"7","base64":"Nw=="}`},
		{"application/octet-stream", "\x00\xff", `"data_base64":"AP8="`, `{"base64":"AP8="}`},
		{"text/plain", "", `"data":null`, `{}`},
	} {
		attribute := `,"datacontenttype":"` + c.contentType + `"`
		onAMQP := binary("ce-", c.body)
		onAMQP.Properties = testformat.Headers("content_type", c.contentType)
		for _, d := range []core.Delivery{binary("ce_", c.body, "Content-Type", c.contentType), onAMQP, structured(attribute + "," + c.data)} {
			testformat.Want(t, cloudevents.Decoder(), d, job(c.payload, attribute, ""))
		}
	}
	for _, d := range []core.Delivery{binary("cloudEvents_", "7"), binary("cloudEvents:", "7", "ce_", "no name"), structured(`,"data":7`)} {
		testformat.Want(t, cloudevents.Decoder(), d, job(`{"value":7}`, "", ""))
	}
}

func TestExtensionsStayApartFromTheEnginesMembers(t *testing.T) {
	t.Parallel()
	const attributes = `,"crashes":9,"partitionkey":"k","traceparent":"p","tracestate":"s"`
	want := job("{}", attributes, `,"partitionKey":"k","traceparent":"p","tracestate":"s"`)
	testformat.Want(t, cloudevents.Decoder(), structured(attributes), want)
	testformat.Want(t, cloudevents.Decoder(), binary("ce_", "", "ce_crashes", 9, "CE_partitionKey", "k", "ce_traceparent", "p", "ce_tracestate", "s"), want)
}

func TestTheContentTypeMakesAnEventWithHeadersStructured(t *testing.T) {
	t.Parallel()
	d := binary("ce_", string(structured(`,"data":[1]`).Body), "content-type", "application/cloudevents+json; charset=UTF-8")
	testformat.Want(t, cloudevents.Decoder(), d, job("[1]", "", ""))
}

func TestTheEventsTimeStandsInForAMissingTimestamp(t *testing.T) {
	t.Parallel()
	for want, timestamp := range map[int64]time.Time{1720764000: {}, 1800000000: time.Unix(1800000000, 0)} {
		d := structured(`,"time":"2024-07-12T06:00:00.5Z"`)
		d.Timestamp = timestamp
		if job, err := testformat.Parse(t, cloudevents.Decoder(), d); err != nil || job.CreatedAt != want {
			t.Errorf("created at %d, want %d: %v", job.CreatedAt, want, err)
		}
	}
}

func TestOtherMessagesAreErrors(t *testing.T) {
	t.Parallel()
	for want, d := range map[string]core.Delivery{
		"body is not a JSON object": {},
		"not a JSON object":         {Body: []byte("[]")},
		"no attribute specversion":  {Body: []byte(`{"type":"t"}`)},
		"no attribute id":           structured(`,"id":null`),
		"no attribute source":       binary("ce_", "", "ce_source", ""),
		"data_base64 is not base64": structured(`,"data_base64":"!"`),
		"is not base64":             structured(`,"data_base64":{}`),
		"a batch":                   {Body: []byte("[]"), Headers: testformat.Headers("content-type", "application/cloudevents-batch+json")},
	} {
		testformat.Want(t, cloudevents.Decoder(), d, "error: "+want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(structured(`,"data_base64":"AP8="`).Body, "content-type", "text/plain")
	f.Add([]byte("7"), "ce_crashes", "9")
	f.Fuzz(func(t *testing.T, body []byte, name, value string) {
		testformat.CheckAny(t, cloudevents.Decoder(), core.Delivery{Body: body})
		testformat.CheckAny(t, cloudevents.Decoder(), binary("ce_", string(body), name, value))
	})
}
