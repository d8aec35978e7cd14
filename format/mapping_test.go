package format_test

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/format/celery"
	"github.com/goconsumer/consumer/internal/testenv/testformat"
)

const body = `{"eventId":9007199254740993,"tenant":{"id":"é"},"items":[{"sku":"a"}],"a.b":true,"none":null,"empty":""}`

var message = core.Delivery{
	Body: []byte(body), Route: "shop.orders", Key: `{"id":7}`, Timestamp: time.UnixMilli(1720764000123),
	Headers: testformat.Headers("event-type", "order.paid", "a.b[0]", 5, "uuid", []byte{0xff, 0x01}, "zero", []byte{0, 1}, "null", nil,
		"table", map[string]any{"a": 1}, "crashes", 9, "workflowId", "w"),
	Properties: testformat.Headers("type", "Paid"),
}

func decoderOf(t testing.TB, m format.Mapping, inner core.Decoder, defaultType string) core.Decoder {
	t.Helper()
	decoder, err := m.Decoder(inner, defaultType)
	if err != nil {
		t.Fatal(err)
	}
	return decoder
}

func TestEverySourceGivesAnIDAndAMetaMember(t *testing.T) {
	t.Parallel()
	for source, want := range map[string][2]string{
		"header.event-type": {"order.paid", `"order.paid"`},
		"header.a.b[0]":     {"5", `5`},
		"header.uuid":       {"ff01", `{"base64":"/wE="}`},
		"header.zero":       {"0001", `"\u0000\u0001"`},
		"header.table":      {`{"a":1}`, `{"a":1}`},
		"property.type":     {"Paid", `"Paid"`},
		"key":               {`{"id":7}`, `"{\"id\":7}"`},
		"key.id":            {"7", "7"},
		"route":             {"shop.orders", `"shop.orders"`},
		"topic":             {"shop.orders", `"shop.orders"`},
		"routing_key":       {"shop.orders", `"shop.orders"`},
		"timestamp":         {"1720764000123", "1720764000123"},
		"body.eventId":      {"9007199254740993", "9007199254740993"},
		"body.tenant.id":    {"é", `"é"`},
		"body.items.0.sku":  {"a", `"a"`},
		"body.items[0].sku": {"a", `"a"`},
		`body.a\.b`:         {"true", "true"},

		"header.null | body.none | body.empty | body.tenant.id | route": {"é", `"é"`},
	} {
		decoder := decoderOf(t, format.Mapping{ID: source, Meta: map[string]string{"m": source}}, nil, "t")
		testformat.Want(t, decoder, message, "t "+want[0]+" "+body+` {"m":`+want[1]+"}")
	}
}

func TestTheEnginesMembersGetTheirTypes(t *testing.T) {
	t.Parallel()
	decoder := decoderOf(t, format.Mapping{Meta: map[string]string{"partitionKey": "body.0", "timeoutMs": "header.t", "deadline": "header.d"}}, nil, "t")
	for deadline, want := range map[string]string{"1720764000": "1720764000", "2024-07-12T06:00:00Z": `"2024-07-12T06:00:00Z"`} {
		d := core.Delivery{Body: []byte("[7]"), Headers: testformat.Headers("t", []byte("500"), "d", deadline)}
		testformat.Want(t, decoder, d, `t derived [7] {"deadline":`+want+`,"partitionKey":"7","timeoutMs":500}`)
	}
}

func TestASourceWithoutAValueChangesNothing(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"header.x", "header.null", "property.x", "key", "key.id", "timestamp", "body.none", "body.x.y", "meta.x", "body.x | key"} {
		decoder := decoderOf(t, format.Mapping{Type: source, ID: source, Meta: map[string]string{"m": source}}, nil, "default")
		testformat.Want(t, decoder, core.Delivery{Body: message.Body, Headers: message.Headers}, "default derived "+body+" {}")
	}
	keyPath := decoderOf(t, format.Mapping{ID: "key.id"}, nil, "t")
	testformat.Want(t, keyPath, core.Delivery{Body: []byte("{}"), Key: `{"id":7,`}, "t derived {} {}")
}

func TestTheTypeFallsBackInOrder(t *testing.T) {
	t.Parallel()
	typed := core.DecoderFunc(func(context.Context, *core.Origin) (*core.Job, error) { return &core.Job{Type: "own"}, nil })
	d := core.Delivery{Body: []byte("{}"), Route: "route", Headers: testformat.Headers("t", "mapped")}
	for want, decoder := range map[string]core.Decoder{
		"mapped derived {} {}":  decoderOf(t, format.Mapping{Type: "header.t"}, typed, "default"),
		"own derived {} {}":     decoderOf(t, format.Mapping{Type: "header.x"}, typed, "default"),
		"default derived {} {}": decoderOf(t, format.Mapping{}, nil, "default"),
		"route derived {} {}":   decoderOf(t, format.Mapping{}, nil, ""),

		"error: not a Celery task":                                     decoderOf(t, format.Mapping{Type: "header.t"}, celery.Decoder(), ""),
		"error: the message has no header.x, which mapping.type names": decoderOf(t, format.Mapping{Type: "header.x"}, nil, ""),
	} {
		testformat.Want(t, decoder, d, want)
	}
}

func TestSourcesReadTheJobAsItsFormatDecodedIt(t *testing.T) {
	t.Parallel()
	inner := core.DecoderFunc(func(context.Context, *core.Origin) (*core.Job, error) {
		job := &core.Job{Type: "t", ID: "own", Payload: []byte(`{"args":[1],"n":2,"none":null}`)}
		_ = job.Meta.Set("idempotencyKey", "own")
		return job, job.Meta.Set("key", []byte(`{"id":3}`))
	})
	d := core.Delivery{Body: []byte("binary"), Key: "binary"}
	all := format.Mapping{ID: "key.id", Payload: "body.args", Meta: map[string]string{"key": "body.n", "old": "meta.key.id"}}
	testformat.Want(t, decoderOf(t, all, inner, ""), d, `t 3 [1] {"key":2,"old":3}`)
	for source, payload := range map[string]string{"body.n": `{"value":2}`, "body.none": `{"value":null}`, "route": `{"value":"queue"}`} {
		testformat.Want(t, decoderOf(t, format.Mapping{Payload: source}, inner, ""), d, "t own "+payload+` {"idempotencyKey":"own","key":{"id":3}}`)
	}
}

func TestAMissingPayloadIsAnErrorUnlessTheBodyIsNull(t *testing.T) {
	t.Parallel()
	decoder := decoderOf(t, format.Mapping{Payload: "body.data"}, nil, "t")
	testformat.Want(t, decoder, message, "error: the message has no body.data, which mapping.payload names")
	testformat.Want(t, decoder, core.Delivery{}, `t derived {"value":null} {}`)
}

func TestACompressedBodyIsDecompressedBeforeItsFormat(t *testing.T) {
	t.Parallel()
	compress := func(open func(io.Writer) io.WriteCloser) []byte {
		var out bytes.Buffer
		w := open(&out)
		_, _ = w.Write([]byte(`{"id":7}`))
		_ = w.Close()
		return out.Bytes()
	}
	gzipped := compress(func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) })
	deflated := compress(func(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) })
	decoder := decoderOf(t, format.Mapping{ID: "body.id"}, nil, "t")
	for _, d := range []core.Delivery{
		{Body: gzipped, Properties: testformat.Headers("content_encoding", "gzip, UTF-8")},
		{Body: deflated, Headers: testformat.Headers("Content-Encoding", "Deflate")},
		{Body: []byte(`{"id":7}`), Properties: testformat.Headers("content_encoding", "utf-8")},
	} {
		testformat.Want(t, decoder, d, `t 7 {"id":7} {}`)
		if job, _ := testformat.Parse(t, decoder, d); !bytes.Equal(job.Origin().Body, d.Body) {
			t.Errorf("the original is %q", job.Origin().Body)
		}
	}
	labelled := testformat.Headers("content-encoding", "gzip")
	testformat.Want(t, decoder, core.Delivery{Body: deflated, Headers: labelled}, "error: the message has a body that cannot be decompressed")
	testformat.Want(t, decoder, core.Delivery{Headers: labelled}, `t derived {"value":null,"base64":null} {}`)
}

func TestAnEmptyValueCountsOnlyWithoutAlternatives(t *testing.T) {
	t.Parallel()
	decoder := decoderOf(t, format.Mapping{Meta: map[string]string{"a": "body.empty", "b": "body.empty | body.none"}}, nil, "t")
	testformat.Want(t, decoder, message, "t derived "+body+` {"a":""}`)
}

func TestAnInvalidMappingNamesItsField(t *testing.T) {
	t.Parallel()
	for want, m := range map[string]format.Mapping{
		`mapping Type must be header.NAME`: {Type: "$.type"},
		`did you mean "header"?`:           {Type: "headers.type"},
		`mapping ID must name the header`:  {ID: "header"},
		`mapping Payload has an empty`:     {Payload: "body..x"},
		`path after route`:                 {Type: "header.x | route.0"},
		`mapping Meta["a"] must be`:        {Meta: map[string]string{"a": ""}},
		`must not be empty`:                {Meta: map[string]string{"": "key"}},
		`must not be crashes`:              {Meta: map[string]string{"crashes": "header.crashes"}},
		`must not start with workflow`:     {Meta: map[string]string{"workflowId": "key"}},
		`use idempotencyKey`:               {Meta: map[string]string{"uniqueKey": "key"}},
	} {
		if _, err := m.Decoder(nil, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAMappingKeepsTheListsOfItsFormat(t *testing.T) {
	t.Parallel()
	lists := func(inner core.Decoder) []string {
		return core.Parser{Queue: "q", Decoder: decoderOf(t, format.Mapping{}, inner, "")}.Bind(core.Binding{}).LowerQueues
	}
	if got := lists(celery.Decoder()); !slices.Equal(got, []string{"q\x06\x163", "q\x06\x166", "q\x06\x169"}) || lists(nil) != nil {
		t.Errorf("got %q and %q", got, lists(nil))
	}
}

func FuzzMapping(f *testing.F) {
	f.Add("body.items[0].sku | header.h", []byte(body), "")
	f.Add(`key.a\.b`, []byte{0}, `{"a.b":"\ud800"}`)
	f.Fuzz(func(t *testing.T, source string, body []byte, text string) {
		decoder, err := format.Mapping{Type: source, ID: source, Payload: source, Meta: map[string]string{"m": source}}.Decoder(nil, "t")
		if (err == nil) != (format.CheckSource(source) == nil) {
			t.Fatalf("CheckSource disagrees with %v", err)
		}
		if err == nil {
			testformat.CheckAny(t, decoder, core.Delivery{Body: body, Key: text, Headers: testformat.Headers("h", text, text, body)})
		}
	})
}

func BenchmarkMapping(b *testing.B) {
	mapping := format.Mapping{Type: "header.event-type", ID: "body.eventId", Meta: map[string]string{"tenantId": "body.tenant.id"}}
	parser := core.Parser{Decoder: decoderOf(b, mapping, nil, "")}
	d := &core.Delivery{Foreign: true, Body: message.Body, Route: "orders", Timestamp: message.Timestamp, Headers: testformat.Headers("event-type", []byte("a"))}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := parser.Parse(b.Context(), d); err != nil {
			b.Fatal(err)
		}
	}
}
