package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/registry/internal/testregistry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The ids of the schemas that every test registry has.
const (
	orderID = iota + 1
	keyID
	stringID
	shopID
	jsonID
)

const (
	guid      = "00112233-4455-6677-8899-aabbccddeeff"
	guidBytes = "\x00\x11\x22\x33\x44\x55\x66\x77\x88\x99\xaa\xbb\xcc\xdd\xee\xff"
	orderData = "\x0e\x04hi"
	orderJSON = `{"id":7,"note":"hi"}`
)

var (
	framed      = testregistry.Frame
	orderSchema = testregistry.Schema{Text: `{"type":"record","name":"shop.Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string"}]}`}
	keySchema   = testregistry.Schema{Text: `{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}]}`}
	shopSchema  = testregistry.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; package shop;
		message Order { int64 id = 1; message Line { string sku = 1; } }
		message Refund { int64 order_id = 1; }`}
)

func newFake() *testregistry.Registry {
	fake := new(testregistry.Registry)
	fake.Add(orderID, orderSchema)
	fake.Add(keyID, keySchema)
	fake.Add(stringID, testregistry.Schema{Text: `"string"`, Type: "AVRO"})
	fake.Add(shopID, shopSchema)
	fake.AddGUID(guid, shopSchema)
	fake.Add(jsonID, testregistry.Schema{
		Type: "JSON", Text: ` {"title":"An \"order\"","required":["id"],"$ref":"other.json"}`,
		References: []testregistry.Reference{{Name: "other.json", Subject: "absent", Version: 1}},
	})
	return fake
}

// start serves a fake registry on loopback, and returns a decoder for it.
func start(t testing.TB, inner core.Decoder) (*testregistry.Registry, core.Decoder) {
	fake := newFake()
	server := httptest.NewServer(fake)
	t.Cleanup(server.Close)
	r, err := New(Options{URL: server.URL + "/"})
	if err != nil {
		t.Fatal(err)
	}
	return fake, r.Decoder(inner)
}

func header(name, value string) core.Fields { return core.Fields{{Name: name, Value: []byte(value)}} }

func mustDecode(t testing.TB, d core.Decoder, m core.Origin) *core.Job {
	t.Helper()
	job, err := d.Decode(t.Context(), &m)
	if err != nil {
		t.Fatal(err)
	}
	return job
}

// wantError decodes a message and checks the error's text, and whether the message waits.
func wantError(t *testing.T, d core.Decoder, m core.Origin, isOutage bool, text string) error {
	t.Helper()
	_, err := d.Decode(t.Context(), &m)
	if err == nil || !strings.Contains(err.Error(), text) || errors.Is(err, core.ErrDecodeLater) != isOutage {
		t.Fatalf("got error %v, want %q with outage=%t", err, text, isOutage)
	}
	return err
}

func TestMessagesBecomePlainJSON(t *testing.T) {
	t.Parallel()
	_, d := start(t, nil)
	const orderMeta = `{"schema":{"id":1,"name":"shop.Order"}`
	for name, c := range map[string]struct {
		message       core.Origin
		payload, meta string
	}{
		"Avro":         {core.Origin{Body: framed(orderID, orderData)}, orderJSON, orderMeta + "}"},
		"a lone value": {core.Origin{Body: framed(stringID, "\x04hi")}, `{"value":"hi"}`, `{"schema":{"id":3,"name":""}}`},
		"a key":        {core.Origin{Body: framed(orderID, orderData), Key: string(framed(keyID, "\x0e"))}, orderJSON, orderMeta + `,"key":{"id":7}}`},
		"a text key":   {core.Origin{Body: framed(orderID, orderData), Key: "customer-7"}, orderJSON, orderMeta + "}"},
		"a tombstone":  {core.Origin{Key: string(framed(stringID, "\x02k"))}, `{"value":null,"base64":null}`, `{"key":"k"}`},
		"ids in headers": {
			core.Origin{
				Body: []byte(orderData), Key: "\x0e",
				Headers: append(header(valueHeader, string(framed(orderID, ""))), header(keyHeader, string(framed(keyID, "")))...),
			},
			orderJSON, orderMeta + `,"key":{"id":7}}`,
		},
		"the first Protobuf message": {
			core.Origin{Body: framed(shopID, "\x00\x08\x07")}, `{"id":7}`, `{"schema":{"id":4,"name":"shop.Order"},"protobufOffset":6}`,
		},
		"a nested Protobuf message": {
			core.Origin{Body: framed(shopID, "\x04\x00\x00")}, `{"sku":""}`, `{"schema":{"id":4,"name":"shop.Order.Line"},"protobufOffset":8}`,
		},
		"a GUID and indexes in a header": {
			core.Origin{Body: []byte("\x08\x07"), Headers: header(valueHeader, "\x01"+guidBytes+"\x02\x02")},
			`{"order_id":7}`, `{"schema":{"id":"` + guid + `","name":"shop.Refund"},"protobufOffset":0}`,
		},
		"JSON, which is not validated": {
			core.Origin{Body: framed(jsonID, " {\"n\": 1.10}\n")}, `{"n": 1.10}`, `{"schema":{"id":5,"name":"An \"order\""}}`,
		},
		"a JSON list": {core.Origin{Body: framed(jsonID, "[1]")}, `[1]`, `{"schema":{"id":5,"name":"An \"order\""}}`},
	} {
		job := mustDecode(t, d, c.message)
		if string(job.Payload) != c.payload || string(job.Meta.JSON()) != c.meta {
			t.Errorf("%s: got %s with meta %s, want %s with %s", name, job.Payload, job.Meta.JSON(), c.payload, c.meta)
		}
	}
}

func TestInnerDecoderGetsAConvertedCopy(t *testing.T) {
	t.Parallel()
	var seen core.Origin
	_, d := start(t, core.DecoderFunc(func(_ context.Context, m *core.Origin) (*core.Job, error) {
		seen = *m
		m.Headers = append(m.Headers, header("added", "yes")...)
		job := &core.Job{Type: "inner"}
		return job, job.Meta.Set("own", 1)
	}))
	body, key := framed(orderID, orderData), string(framed(keyID, "\x0e"))
	m := &core.Origin{Body: body, Key: key, Route: "orders"}
	job, err := d.Decode(t.Context(), m)
	if err != nil || job.Type != "inner" {
		t.Fatalf("got %+v, %v", job, err)
	}
	if string(job.Meta.JSON()) != `{"own":1,"schema":{"id":1,"name":"shop.Order"},"key":{"id":7}}` {
		t.Errorf("got meta %s", job.Meta.JSON())
	}
	if string(seen.Body) != orderJSON || seen.Key != `{"id":7}` || seen.Route != "orders" {
		t.Errorf("inner saw %+v", seen)
	}
	if string(m.Body) != string(framed(orderID, orderData)) || m.Key != key || m.Headers.Text("added") != "yes" {
		t.Errorf("the original became %+v", m)
	}
	mustDecode(t, d, core.Origin{Key: "text"})
	if seen.Body != nil || seen.Key != "text" {
		t.Errorf("for a tombstone with a plain key, inner saw %+v", seen)
	}
}

func TestInnerDecodersErrorIsReturned(t *testing.T) {
	t.Parallel()
	_, d := start(t, core.DecoderFunc(func(context.Context, *core.Origin) (*core.Job, error) {
		return nil, errors.New("not an event")
	}))
	wantError(t, d, core.Origin{Body: framed(orderID, orderData)}, false, "not an event")
}

func TestBadMessagesNameTheirCauseWithoutTheBody(t *testing.T) {
	t.Parallel()
	fake, d := start(t, nil)
	fake.Add(20, testregistry.Schema{Text: `{"type":"record"}`})
	fake.Add(21, testregistry.Schema{Text: `message {`, Type: "PROTOBUF"})
	fake.Add(22, testregistry.Schema{Text: `<schema/>`, Type: "XSD"})
	fake.Add(23, testregistry.Schema{Text: `"` + strings.Repeat("x", maxSourceBytes) + `"`})
	order := framed(orderID, orderData)
	for text, m := range map[string]core.Origin{
		"its first byte is not 0":                     {Body: []byte(`{"secret":1}`)},
		"too short":                                   {Body: []byte{}},
		"too short for a schema id":                   {Body: []byte{0, 0, 0, 1}},
		"__value_schema_id holds no schema id":        {Body: order, Headers: header(valueHeader, "\x01secret")},
		"__key_schema_id holds no schema id":          {Body: order, Key: "k", Headers: header(keyHeader, "\x00")},
		"key: schema 98 is not in the registry":       {Body: order, Key: "k", Headers: header(keyHeader, string(framed(98, "")))},
		"key: decode with schema 2":                   {Body: order, Key: "secret", Headers: header(keyHeader, string(framed(keyID, "")))},
		"schema 99 is not in the registry":            {Body: framed(99, "secret")},
		"schema 1: the data is truncated":             {Body: framed(orderID, "\x0e\x20secret")},
		"continues after its last value":              {Body: framed(orderID, orderData+"secret")},
		"schema 4: the data is truncated":             {Body: framed(shopID, "\x00\x0a\x20secret")},
		"indexes name no message":                     {Body: framed(shopID, "\x02\x08secret")},
		"not JSON":                                    {Body: framed(jsonID, "secret")},
		"more than 256 levels":                        {Body: framed(jsonID, strings.Repeat("[", 257)+strings.Repeat("]", 257))},
		"schema 20 is unusable":                       {Body: framed(20, "secret")},
		"schema 21 is unusable: (schema):1:9":         {Body: framed(21, "secret")},
		`schema 22 is unusable: its type is "XSD"`:    {Body: framed(22, "secret")},
		"schema 23 is unusable: it is larger than 4 ": {Body: framed(23, "secret")},
	} {
		err := wantError(t, d, m, false, text)
		if strings.Contains(err.Error(), "secret") {
			t.Errorf("%q quotes the message", err)
		}
	}
}

func TestIDThatNoRegistryCanHaveIsNotLookedUp(t *testing.T) {
	t.Parallel()
	fake, d := start(t, nil)
	wantError(t, d, core.Origin{Body: framed(1<<31, "")}, false, "schema 2147483648 is not in the registry")
	if fake.Requests.Load() != 0 {
		t.Error("the registry was asked")
	}
}

func avroRecord(name, fieldType string, references ...testregistry.Reference) testregistry.Schema {
	text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"f","type":%s}]}`, name, fieldType)
	return testregistry.Schema{Text: text, References: references}
}

func TestSharedAvroReferenceIsFetchedOnce(t *testing.T) {
	t.Parallel()
	fake, d := start(t, nil)
	base := fake.AddSubject("a/b c", avroRecord("x.Base", `"int"`))
	left := fake.AddSubject("left", avroRecord("x.Left", `"Base"`, base))
	right := fake.AddSubject("right", avroRecord("y.Right", `"x.Base"`, base))
	fake.Add(20, testregistry.Schema{Text: `["x.Left","y.Right"]`, References: []testregistry.Reference{left, right}})
	job := mustDecode(t, d, core.Origin{Body: framed(20, "\x02\x0e")})
	if string(job.Payload) != `{"f":{"f":7}}` || string(job.Meta.Get("schema")) != `{"id":20,"name":"y.Right"}` {
		t.Errorf("got %s with meta %s", job.Payload, job.Meta.JSON())
	}
	if fake.Requests.Load() != 4 {
		t.Errorf("%d requests, want 4", fake.Requests.Load())
	}
}

func TestProtobufReferencesAreImports(t *testing.T) {
	t.Parallel()
	fake, d := start(t, nil)
	money := fake.AddSubject("money", testregistry.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message Money { int64 cents = 1; }`})
	money.Name = "shop/money.proto"
	fake.Add(20, testregistry.Schema{
		Type: "PROTOBUF", References: []testregistry.Reference{money},
		Text: `syntax = "proto3"; import "shop/money.proto"; message Order { Money total = 1; }`,
	})
	job := mustDecode(t, d, core.Origin{Body: framed(20, "\x00\x0a\x02\x08\x05")})
	if string(job.Payload) != `{"total":{"cents":5}}` {
		t.Errorf("got %s", job.Payload)
	}
}

func TestReferencesAreBounded(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		var chain, wide, large []testregistry.Reference
		for i := range maxReferenceDepth + 1 {
			chain = []testregistry.Reference{fake.AddSubject(fmt.Sprint("chain", i), avroRecord(fmt.Sprint("C", i), `"int"`, chain...))}
		}
		for i := range maxReferences + 1 {
			wide = append(wide, fake.AddSubject(fmt.Sprint("wide", i), avroRecord(fmt.Sprint("W", i), `"int"`)))
		}
		for i := range 2 {
			large = append(large, fake.AddSubject(fmt.Sprint("large", i), testregistry.Schema{Text: strings.Repeat(" ", maxSourceBytes/2) + `"int"`}))
		}
		loop := fake.AddSubject("loop", avroRecord("Loop", `"int"`, testregistry.Reference{Subject: "loop", Version: 1}))
		id := 20
		for text, references := range map[string][]testregistry.Reference{
			"its references are more than 32 levels deep": chain,
			"it has more than 256 references":             wide,
			"it is larger than 4 MiB":                     large,
			"its references form a cycle":                 {loop},
			`it refers to version 3 of subject "gone"`:    {{Subject: "gone", Version: 3}},
			"in a reference":                              {fake.AddSubject("broken", testregistry.Schema{Text: "{"})},
		} {
			id++
			fake.Add(id, avroRecord("Root", `"int"`, references...))
			wantError(t, d, core.Origin{Body: framed(uint32(id), "\x00")}, false, "is unusable: "+text)
		}
	})
}

func FuzzDecode(f *testing.F) {
	r := inMemory(f, newFake())
	for _, id := range []uint32{orderID, keyID, stringID, shopID, jsonID} {
		f.Add(framed(id, orderData), string(framed(id, "\x0e")), []byte(nil), []byte(nil))
		f.Add([]byte("\x08\x07"), "{}", framed(id, "\x02\x02"), []byte("\x01"+guidBytes+"\x00"))
	}
	parser := core.Parser{Decoder: r.Decoder(nil), DefaultJobType: "t"}
	f.Fuzz(func(t *testing.T, body []byte, key string, valueID, keyID []byte) {
		d := &core.Delivery{Body: body, Key: key, Foreign: true}
		for name, value := range map[string][]byte{valueHeader: valueID, keyHeader: keyID} {
			if len(value) > 0 {
				d.Headers = append(d.Headers, core.Header{Name: name, Value: value})
			}
		}
		job, err := parser.Parse(t.Context(), d)
		if err != nil && (strings.Contains(err.Error(), "panicked") || strings.Contains(err.Error(), "valid JSON")) {
			t.Fatal(err)
		}
		if _, err := core.DecodeAny(job.Append(nil)); err != nil {
			t.Fatal(err)
		}
	})
}

// BenchmarkParse measures all that a worker does to turn a delivery into a job.
func BenchmarkParse(b *testing.B) {
	fake, d := start(b, nil)
	fake.Add(20, testregistry.Schema{Text: `{"type":"record","name":"shop.Order","fields":[{"name":"id","type":"long"},
		{"name":"customer","type":"string"},{"name":"total","type":"double"},{"name":"note","type":["null","string"]}]}`})
	fake.Add(21, testregistry.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; package shop;
		message Order { int64 id = 1; string customer = 2; double total = 3; optional string note = 4; }`})
	const total = "\x3d\x0a\xd7\xa3\x70\xfd\x33\x40"
	avro := framed(20, "\x80\x89\x7a\x1acustomer-1234"+total+"\x02\x0aquick")
	for _, c := range []struct {
		name string
		body []byte
		key  []byte
	}{
		{"Avro", avro, nil},
		{"AvroWithKey", avro, framed(keyID, "\x80\x89\x7a")},
		{"Protobuf", framed(21, "\x00\x08\xc0\x84\x3d\x12\x0dcustomer-1234\x19"+total+"\x22\x05quick"), nil},
		{"JSON", framed(jsonID, `{"id":1000000,"customer":"customer-1234","total":19.99,"note":"quick"}`), nil},
	} {
		b.Run(c.name, func(b *testing.B) {
			parser := core.Parser{Queue: "orders", Decoder: d, DefaultJobType: "order"}
			delivery := &core.Delivery{ID: "orders-0-1", Body: c.body, Key: string(c.key), Foreign: true}
			b.ReportAllocs()
			for b.Loop() {
				if _, err := parser.Parse(b.Context(), delivery); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
