package format_test

import (
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/format/celery"
	"github.com/goconsumer/consumer/internal/testenv/testformat"
)

func TestAHeaderInJSONQuotesLosesThemExceptInAStoredKey(t *testing.T) {
	t.Parallel()
	mapping := format.Mapping{Type: "header.h", ID: "header.h", Meta: map[string]string{"idempotencyKey": "header.h", "m": "header.h"}}
	decoder := decoderOf(t, mapping, nil, "")
	for header, want := range map[string]string{
		`"paid"`: `paid "paid" {} {"idempotencyKey":"\"paid\"","m":"paid"}`,
		`"paid`:  `"paid "paid {} {"idempotencyKey":"\"paid","m":"\"paid"}`,
	} {
		testformat.Want(t, decoder, core.Delivery{Body: []byte("{}"), Headers: testformat.Headers("h", []byte(header))}, want)
	}
}

func TestAProducerCanLimitTheRetries(t *testing.T) {
	t.Parallel()
	decoder := decoderOf(t, format.Mapping{Retries: "body.retry"}, nil, "t")
	for retry, attempts := range map[string]int{"false": 1, "0": 1, "4": 5, `"2"`: 3, "true": 0, "null": 0, "-1": 0, "1e99": 0} {
		job, err := testformat.Parse(t, decoder, core.Delivery{Body: []byte(`{"retry":` + retry + "}")})
		if err != nil || job.MaxAttempts != attempts {
			t.Errorf("retry %s gives %d attempts, want %d: %v", retry, job.MaxAttempts, attempts, err)
		}
	}
}

func TestAMappedContentTypeDecidesWhatIsJSON(t *testing.T) {
	t.Parallel()
	decoder := decoderOf(t, format.Mapping{ContentType: "header.content-type"}, nil, "t")
	for _, c := range []struct{ contentType, body, want string }{
		{"application/json", `{"a":1}`, `t derived {"a":1} {}`},
		{"application/ld+json; charset=utf-8", `7`, `t derived {"value":7} {}`},
		{"application/json", `{"a":`, `error: not valid JSON, but has the content type "application/json"`},
		{"application/octet-stream", `[1]`, `t derived {"value":"[1]","base64":"WzFd"} {}`},
		{"", `[1]`, `t derived [1] {}`},
	} {
		testformat.Want(t, decoder, core.Delivery{Body: []byte(c.body), Headers: testformat.Headers("content-type", c.contentType)}, c.want)
	}
	_, err := format.Mapping{ContentType: "header.content-type"}.Decoder(celery.Decoder(), "")
	if err == nil {
		t.Error("a format that knows its content type takes another")
	}
}

func TestATombstoneIsSkippedUnlessItHasAHandler(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]string{"meta.schema.name": "tombstone", "route": "queue"} {
		job, err := testformat.Parse(t, decoderOf(t, format.Mapping{Type: source}, nil, ""), core.Delivery{})
		if err != nil || job.Type != want || !job.Optional {
			t.Errorf("with the type from %s, got %+v, %v", source, job, err)
		}
	}
	job, err := testformat.Parse(t, decoderOf(t, format.Mapping{}, nil, "t"), core.Delivery{Body: []byte{}})
	if err != nil || job.Optional {
		t.Errorf("an empty body is optional: %v", err)
	}
}
