package core_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
)

// asRaw decodes any message to a job of type raw.
var asRaw = core.DecoderFunc(func(_ context.Context, m *core.Origin) (*core.Job, error) {
	return &core.Job{Type: "raw", Payload: m.Payload()}, nil
})

func mustParse(t testing.TB, p core.Parser, d *core.Delivery) *core.Job {
	t.Helper()
	job, err := p.Parse(context.Background(), d)
	if err != nil {
		t.Fatal(err)
	}
	return job
}

func TestEveryBodyBecomesAPayload(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		body []byte
		want string
	}{
		{nil, `{"value":null,"base64":null}`},
		{[]byte{}, `{"value":"","base64":""}`},
		{[]byte("\ufeff {\"n\": 9007199254740993}\n"), `{"n": 9007199254740993}`},
		{[]byte("[1.0]"), `[1.0]`},
		{[]byte("7"), `{"value":"7","base64":"Nw=="}`},
		{[]byte("{é\t\r\n"), `{"value":"{é\t\r\n","base64":"e8OpCQ0K"}`},
		{[]byte("\x08\x07"), `{"base64":"CAc="}`},
		{[]byte("\xff"), `{"base64":"/w=="}`},
	} {
		if got := (&core.Origin{Body: c.body}).Payload(); string(got) != c.want {
			t.Errorf("%q became %s, want %s", c.body, got, c.want)
		}
	}
}

func TestHeadersOfEveryTypeKeepTheirValue(t *testing.T) {
	t.Parallel()
	d := &core.Delivery{Headers: []core.Header{
		{Name: "text", Value: "first"}, {Name: "text", Value: []byte("<é>")}, {Name: "empty", Value: ""}, {Name: "null", Value: nil},
		{Name: "binary", Value: []byte{0xff}}, {Name: "number", Value: int64(math.MaxInt64)}, {Name: "table", Value: map[string]any{"a": []any{true}}},
		{Name: "time", Value: time.Unix(1, 0)}, {Name: "nan", Value: math.NaN()},
	}}
	headers := d.Origin().Headers
	const want = `{"text":"first","text":"<é>","empty":"","null":null,"binary":{"base64":"/w=="},"number":9223372036854775807,` +
		`"table":{"a":[true]},"time":"1970-01-01T00:00:01Z","nan":"NaN"}`
	if got := headers.AppendJSON(nil); string(got) != want || !reflect.DeepEqual(core.FieldsOf(got), headers) {
		t.Errorf("got %s, which reads as %v", got, core.FieldsOf(got))
	}
	if fields := core.FieldsOf([]byte(`["a":1}`)); fields != nil {
		t.Errorf("a list has the fields %v", fields)
	}
	_, hasEmpty := headers.Find("empty")
	_, hasNull := headers.Find("null")
	if headers.Text("text") != "<é>" || !hasEmpty || hasNull {
		t.Errorf("text is %q, empty is found: %t, null is found: %t", headers.Text("text"), hasEmpty, hasNull)
	}
}

// describeOrigin prints all that a handler can see of an origin.
func describeOrigin(m *core.Origin) string {
	if m == nil {
		return "none"
	}
	return fmt.Sprintf("%q null=%t %q %q %d %s %s", m.Body, m.Body == nil, m.Route, m.Key, m.Timestamp.UnixMilli(), m.Headers.AppendJSON(nil), m.Properties.AppendJSON(nil))
}

// checkOriginSurvives takes a message through an envelope in both formats, and through a dead letter.
func checkOriginSurvives(t *testing.T, d *core.Delivery) {
	t.Helper()
	job, err := core.Parser{Queue: queue, Decoder: asRaw}.Parse(t.Context(), d)
	if err != nil && !strings.Contains(err.Error(), "nested") {
		t.Fatal(err)
	}
	want := describeOrigin(job.Origin())
	for name, read := range map[string]func() (*core.Job, error){
		"envelope": func() (*core.Job, error) { return core.Decode(job.Append(nil)) },
		"delayqueue": func() (*core.Job, error) {
			return core.FormatDelayQueue.Decode(job.As(core.FormatDelayQueue).Append(nil))
		},
		"split": func() (*core.Job, error) { return core.JoinOriginal(job.SplitOriginal()) },
	} {
		got, err := read()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if describeOrigin(got.Origin()) != want || !bytes.Equal(got.Payload, job.Payload) || got.ID != job.ID || got.Edited() {
			t.Errorf("%s:\n got %s %s\nwant %s %s", name, describeOrigin(got.Origin()), got.Payload, want, job.Payload)
		}
	}
}

func TestTheOriginSurvivesEveryEncoding(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(36, 1))
	parts := []string{"", "{}", `{"a": [1]}`, " ", "é", "\xff", "\x00", `"`, `\`, `{"base64":"/w=="}`, `{"jobType":"t","v":1}`}
	text := func() string { return parts[random.IntN(len(parts))] + parts[random.IntN(len(parts))] }
	for range 2000 {
		d := &core.Delivery{Foreign: true, Route: "r" + text(), Key: text(), Headers: []core.Header{{Name: "h", Value: text()}}}
		if random.IntN(8) > 0 {
			d.Body, d.Timestamp = []byte(text()), time.UnixMilli(random.Int64N(2e12))
			d.Properties = []core.Header{{Name: "offset", Value: random.Int64()}}
		}
		checkOriginSurvives(t, d)
	}
}

func FuzzOrigin(f *testing.F) {
	f.Add([]byte(`{"a":1}`), "key", []byte("value"))
	f.Add([]byte(`{"v":1,"jobType":"t","origin":{"route":"r","headers":{},"properties":{},"body":"AA==","sum":1,"decode":true}}`), "", []byte{0xff})
	f.Fuzz(func(t *testing.T, body []byte, key string, header []byte) {
		checkOriginSurvives(t, &core.Delivery{Foreign: true, Body: body, Key: key, Headers: []core.Header{{Name: "h", Value: header}}})
		if job, err := (core.Parser{Decoder: asRaw}).Parse(t.Context(), &core.Delivery{Body: body}); err == nil {
			if _, err := core.Decode(job.Append(nil)); err != nil {
				t.Errorf("%q cannot be stored again: %v", body, err)
			}
		}
	})
}

func TestTheEnvelopeHasTheBodyOnlyOnce(t *testing.T) {
	t.Parallel()
	job := mustParse(t, core.Parser{Decoder: asRaw}, &core.Delivery{
		Body: []byte(`{"n":7}`), ID: "a", Route: "order.paid", Key: "k", Timestamp: time.UnixMilli(1720764000123),
		Headers: []core.Header{{Name: "h", Value: 1}}, Properties: []core.Header{{Name: "type", Value: "t"}},
	})
	const want = `{"v":1,"jobId":"a","jobType":"raw","payload":{"n":7},"meta":{},"attempt":1,"createdAt":1720764000,` +
		`"origin":{"route":"order.paid","key":"k","timestamp":1720764000123,"headers":{"h":1},"properties":{"type":"t"},"sum":3821433659}}`
	if got := job.Append(nil); string(got) != want {
		t.Errorf("got %s", got)
	}
	if state, body := job.SplitOriginal(); bytes.Contains(state, body) {
		t.Errorf("the state repeats the body: %s", state)
	}
}

func TestTheOriginSurvivesAReformattedEnvelope(t *testing.T) {
	t.Parallel()
	job := mustParse(t, core.Parser{Decoder: asRaw}, &core.Delivery{Body: []byte("{\n\t\"n\": 7\n}"), Key: "\xff"})
	var indented bytes.Buffer
	if err := json.Indent(&indented, job.Append(nil), "", " "); err != nil {
		t.Fatal(err)
	}
	got, err := core.Decode(indented.Bytes())
	if err != nil || describeOrigin(got.Origin()) != describeOrigin(job.Origin()) {
		t.Errorf("got %s, %v", describeOrigin(got.Origin()), err)
	}
	lost := &core.Delivery{Body: []byte(envelope("a", core.TypeUndecoded))}
	if job, err := (core.Parser{}).Parse(t.Context(), lost); err == nil {
		t.Errorf("a handler for * would run %s", job.Append(nil))
	}
}

func TestAProducersOwnOriginMemberIsNotAnOrigin(t *testing.T) {
	t.Parallel()
	for _, member := range []string{
		`"web"`, `{"route":"/checkout"}`, `{"route":"a","headers":{}}`, `{"route":"a","headers":{},"properties":{}}`,
		`{"route":"a","headers":{},"properties":{},"sum":1,"body":"not base64"}`, `{"route":"a","headers":{},"properties":{},"sum":1,"body":{}}`,
	} {
		job, err := core.Decode([]byte(`{"jobType":"t","origin":` + member + `}`))
		if err != nil || job.Origin() != nil || !strings.HasSuffix(string(job.Append(nil)), `"origin":`+member+`}`) {
			t.Errorf("%s: %v, then %s", member, err, job.Append(nil))
		}
	}
}

func TestJoinOriginalRejectsPartsThatDoNotFit(t *testing.T) {
	t.Parallel()
	state, _ := mustParse(t, core.Parser{Decoder: asRaw}, &core.Delivery{Body: []byte(`{"n":7}`)}).SplitOriginal()
	for _, c := range [][2]string{{"no envelope", "{}"}, {envelope("a", "t"), "{}"}, {string(state), "{"}, {string(state), "7"}} {
		if job, err := core.JoinOriginal([]byte(c[0]), []byte(c[1])); err == nil {
			t.Errorf("%s with %s gives %s", c[0], c[1], job.Append(nil))
		}
	}
}

func TestMessagesThatDifferInAnyWayGetDifferentIDs(t *testing.T) {
	t.Parallel()
	body := []byte("{}")
	a, b := core.Header{Name: "a", Value: "1"}, core.Header{Name: "b", Value: "2"}
	for _, parser := range []core.Parser{{Queue: queue, Decoder: asRaw}, {Queue: queue, DefaultJobType: "t"}} {
		seen := map[string]int{}
		for i, d := range []*core.Delivery{
			{Body: body}, {Body: []byte{}}, {}, {Body: body, Route: "other"}, {Body: body, Key: "k"}, {Body: body, Timestamp: time.Unix(1, 0)},
			{Body: body, Headers: []core.Header{a}}, {Body: body, Properties: []core.Header{a}}, {Body: body, Headers: []core.Header{a, b}},
			{Body: body, Headers: []core.Header{{Name: "a1", Value: ""}}},
		} {
			id := mustParse(t, parser, d).ID
			if earlier, twice := seen[id]; twice {
				t.Errorf("deliveries %d and %d share an id", earlier, i)
			}
			seen[id] = i
		}
		reordered := mustParse(t, parser, &core.Delivery{Body: body, Headers: []core.Header{b, a}}).ID
		bare := mustParse(t, parser, &core.Delivery{Body: body, Route: queue}).ID
		if seen[reordered] != 8 || bare != jobid.Derive(queue, body) {
			t.Errorf("the order of headers changes the id, or a bare message has a new one: %s", bare)
		}
	}
}

func TestADefaultJobTypeAlsoKeepsTheOriginal(t *testing.T) {
	t.Parallel()
	job := mustParse(t, core.Parser{DefaultJobType: "t"}, &core.Delivery{Body: []byte("text"), Key: "k"})
	_ = job.Meta.Set("partitionKey", "other")
	if origin := job.Origin(); origin == nil || string(origin.Body) != "text" || job.OrderingKey() != "k" {
		t.Errorf("got %s", job.Append(nil))
	}
}

func TestAMessageWithoutATimestampHasNoKnownAge(t *testing.T) {
	t.Parallel()
	job := mustParse(t, core.Parser{Decoder: asRaw}, &core.Delivery{Body: []byte("{}")})
	if _, known := job.Created(); known || job.CreatedAt == 0 {
		t.Errorf("got %s, known: %t", job.Append(nil), known)
	}
}

func TestAJobStaysUneditedThroughSeveralEnvelopes(t *testing.T) {
	t.Parallel()
	job := mustParse(t, core.Parser{Decoder: asRaw}, &core.Delivery{Body: []byte("text")})
	for range 2 {
		job, _ = core.Decode(job.Append(nil))
	}
	if job.Edited() {
		t.Errorf("got %s", job.Append(nil))
	}
}

func TestADecodersJobIsChecked(t *testing.T) {
	t.Parallel()
	nested := func(n int) json.RawMessage { return []byte(strings.Repeat("[", n) + strings.Repeat("]", n)) }
	for want, job := range map[string]*core.Job{
		"":                       {Type: strings.Repeat("t", 1024), Payload: nested(bounds.MaxNesting)},
		"returned no job":        nil,
		"has no job type":        {},
		"no job type":            {Type: core.TypeUndecoded},
		"longer than 1024":       {Type: "t", ID: strings.Repeat("i", 1025)},
		"must be UTF-8":          {Type: "\xff"},
		"not valid JSON":         {Type: "t", Payload: []byte("{")},
		"object or list":         {Type: "t", Payload: []byte("7")},
		"more than 256 levels":   {Type: "t", Payload: nested(bounds.MaxNesting + 1)},
		"4 times max_size":       {Type: "t", Payload: []byte(`["` + strings.Repeat("x", 4100) + `"]`)},
		"the decoder panicked: ": {Type: "panic"},
	} {
		parser := core.Parser{MaxSize: 1000, Decoder: core.DecoderFunc(func(context.Context, *core.Origin) (*core.Job, error) {
			if job != nil && job.Type == "panic" {
				panic("oops")
			}
			return job, nil
		})}
		got, err := parser.Parse(t.Context(), &core.Delivery{Body: []byte("x")})
		if (err == nil) != (want == "") || (err != nil && (!strings.Contains(err.Error(), want) || got.Type != core.TypeUndecoded)) {
			t.Errorf("got a job of type %.20q and %v, want %q", got.Type, err, want)
		}
	}
}

func TestMaxSizeMeasuresTheOriginalOrAnEditedPayload(t *testing.T) {
	t.Parallel()
	job := mustParse(t, core.Parser{Decoder: asRaw}, &core.Delivery{Body: bytes.Repeat([]byte("x"), 1000)})
	plain := envelope("a", "t")
	if original, other := core.Size(job.Append(nil)), core.Size([]byte(plain)); original != 1000 || other != len(plain) {
		t.Errorf("sizes %d and %d", original, other)
	}
	job.Payload = []byte(`["` + strings.Repeat("y", 1996) + `"]`)
	if size := core.Size(job.Append(nil)); size != 2000 {
		t.Errorf("edited: %d", size)
	}
	_ = job.Meta.Set("filler", strings.Repeat("z", 1<<20))
	if size := core.Size(job.Append(nil)); size < 90_000 {
		t.Errorf("a small original hides an envelope of a megabyte: %d", size)
	}
}
