package message

import (
	"context"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

// foreignRecord returns an admitted record of a job topic, and its job.
func foreignRecord(t testing.TB, value []byte, headers ...kgo.RecordHeader) (*kgo.Record, *core.Job) {
	t.Helper()
	r := &kgo.Record{Topic: "shop.orders", Partition: 3, Offset: 4711, Timestamp: time.UnixMilli(1720764000123), Key: []byte("k"), Value: value, Headers: headers}
	Admit(r, core.ContentForeign)
	d := Delivery(r, core.ContentForeign)
	d.Foreign = true
	decode := func(_ context.Context, m *core.Origin) (*core.Job, error) {
		return &core.Job{Type: "t", Payload: m.Payload()}, nil
	}
	job, err := core.Parser{Decoder: core.DecoderFunc(decode)}.Parse(t.Context(), d)
	if err != nil {
		t.Fatal(err)
	}
	return r, job
}

func header(name, value string) kgo.RecordHeader {
	return kgo.RecordHeader{Key: name, Value: []byte(value)}
}

func describe(d *core.Delivery) string {
	m := d.Origin()
	return fmt.Sprintf("%s %s %d %s", m.Route, m.Properties.AppendJSON(nil), max(m.Timestamp.UnixMilli(), 0), m.Headers.AppendJSON(nil))
}

func TestCopiesDescribeTheOriginalAndKeepItsReservedHeaders(t *testing.T) {
	t.Parallel()
	r, _ := foreignRecord(t, nil, header(HeaderDue, "9"), header(HeaderOrigin, "a/1/2"), header(escapePrefix+"a", "b"))
	if !Due(r).IsZero() {
		t.Errorf("the producer has set the due time %v", Due(r))
	}
	c := Forward(Copy(r, nil))
	c.Topic, c.Timestamp = "due", time.Now()
	const want = `shop.orders {"partition":3,"offset":4711} 1720764000123 {"x-job-due":"9","x-job-source":"a/1/2","x-job-original-a":"b"}`
	for _, record := range []*kgo.Record{r, c} {
		got := describe(Delivery(record, core.ContentForeign))
		if got != want {
			t.Errorf("in topic %s: %s, want %s", record.Topic, got, want)
		}
	}
}

func TestOnlyForeignQueuesKeepReservedHeaders(t *testing.T) {
	t.Parallel()
	for content, want := range map[core.Content]string{
		core.ContentEnvelopes: ` {} 0 {"x-job-original-a":"b"}`,
		core.ContentMixed:     `orders {"partition":0,"offset":0} 0 {"x-job-original-a":"b"}`,
	} {
		r := &kgo.Record{Topic: "orders", Timestamp: time.UnixMilli(-1), Headers: []kgo.RecordHeader{header(HeaderState, "{}"), header(escapePrefix+"a", "b")}}
		Admit(r, content)
		d := Delivery(r, content)
		got := describe(d)
		if got != want || len(r.Headers) != 1 || !d.Timestamp.IsZero() {
			t.Errorf("content %d: %s at %v with %d headers, want %s", content, got, d.Timestamp, len(r.Headers), want)
		}
	}
}

func TestReferenceOfAnotherBrokerGivesNoRoute(t *testing.T) {
	t.Parallel()
	for _, ref := range []string{"", "orders", "orders/7", "orders/x/7", "orders/1/2/3"} {
		d := Delivery(&kgo.Record{Topic: "due", Headers: []kgo.RecordHeader{header(HeaderOrigin, ref)}}, core.ContentMixed)
		if d.Route != "" || len(d.Properties) != 0 {
			t.Errorf("%q: %s", ref, describe(d))
		}
	}
}

func TestDeadLetterIsTheOriginalWhereverItsJobHasBeen(t *testing.T) {
	t.Parallel()
	for _, value := range [][]byte{nil, {}, {0xff}, []byte(`{"a": 1}`)} {
		r, job := foreignRecord(t, value, header("trace", "1"), header(HeaderReason, "forged"))
		job.Attempt = 3
		dead := &core.DeadRecord{Job: job, Reason: "failed", Source: Ref(r)}
		for way, letter := range map[string]*kgo.Record{
			"retried":  DeadLetter(&core.Delivery{}, NextAttempt(r, job.Append(nil)), dead),
			"moved":    DeadLetter(&core.Delivery{}, &kgo.Record{Topic: "due", Key: r.Key, Value: job.Append(nil)}, dead),
			"imported": ImportedDeadLetter(dead),
		} {
			reason, _ := Header(letter, HeaderReason)
			if !reflect.DeepEqual(letter.Value, value) || string(letter.Key) != "k" || !reflect.DeepEqual(UserHeaders(letter.Headers), r.Headers) || reason != "failed" {
				t.Errorf("%s %q: the dead letter has key %q, value %#v and headers %q", way, value, letter.Key, letter.Value, letter.Headers)
			}
			got := DecodedJob(letter).Append(nil)
			if string(got) != string(job.Append(nil)) {
				t.Errorf("%s %q: its job is %s", way, value, got)
			}
		}
	}
}

func TestDeadLetterDoesNotGainHeadersFromTheBody(t *testing.T) {
	t.Parallel()
	r, job := foreignRecord(t, []byte("{}"))
	job.Origin().Headers = core.Fields{{Name: "task", Value: []byte("add")}} // as a decoder may
	headers := UserHeaders(DeadLetter(&core.Delivery{}, r, &core.DeadRecord{Job: job}).Headers)
	if len(headers) > 0 {
		t.Errorf("the dead letter has the headers %q", headers)
	}
}

func TestPayloadIsDroppedOnlyIfThatMakesADeadLetterSmaller(t *testing.T) {
	t.Parallel()
	letterOf := func(value string) *kgo.Record {
		r, job := foreignRecord(t, []byte(value))
		return DeadLetter(&core.Delivery{}, r, &core.DeadRecord{Job: job})
	}
	smaller := WithoutPayload(letterOf("text"))
	job := DecodedJob(smaller)
	if job.Type != core.TypeUndecoded || string(job.Origin().Body) != "text" {
		t.Errorf("the job is %s", job.Append(nil))
	}
	for name, letter := range map[string]*kgo.Record{
		"dropped already": smaller, "the payload is the value": letterOf(`{"a":1}`), "an envelope": {Value: []byte("{}")},
		"a producer's header": {Headers: []kgo.RecordHeader{header(HeaderState, "open")}},
	} {
		if WithoutPayload(letter) != nil {
			t.Errorf("%s: got another record", name)
		}
	}
}
