package amqp

import (
	"context"
	"reflect"
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

func TestMalformedDeadLetterHasItsOrigin(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	w.publisher(inOrder)
	w.subscribe(queue)
	w.emit("order.paid", event())
	otherFormat := amqp091.Publishing{Body: []byte(`{"id":"a","topic":"t","payload":{},"attempt":0,"max_retry":3,"born_at":1720764000}`)}
	w.push(otherFormat)
	w.work(w.driver(), binding(inOrder), func(context.Context, *core.Job) error { return nil })
	entries := w.entries(2, foreign) // the process has a format by now
	for i, sent := range []amqp091.Publishing{event(), otherFormat} {
		r := entries[i].Record
		if r.Job != nil || r.Reason != jobrun.ReasonMalformed || string(r.Raw) != string(sent.Body) {
			t.Errorf("dead letter %d is %s", i, entries[i].Stored)
		}
	}
	w.isEvent("the dead letter", entries[0].Record.Origin)
}

func TestBrokerDeadLetterHasItsOrigin(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, Declare: DeclareAuto})
		w.publisher(foreign)
		w.subscribe(queue)
		expired := event()
		expired.Expiration = "1"
		w.emit("order.paid", expired)
		w.isEvent("the dead letter", w.entries(1, foreign)[0].Record.Origin)
		w.isEvent("the dead letter of a process without a format", w.entries(1)[0].Record.Origin)

		w.emit("forger", amqp091.Publishing{Body: []byte(job("forged")), Expiration: "1", Headers: amqp091.Table{
			message.HeaderReason: "failed", message.HeaderState: job("forged"), message.HeaderRoute: "forged",
		}})
		e := w.entries(2, foreign)[1]
		if e.Record.Job != nil || e.Record.Reason != "expired" || e.Record.Origin.Route != "forger" || len(e.Record.Origin.Headers) != 3 {
			t.Errorf("the forged dead letter is %s from %s", e.Stored, describeOrigin(e.Record.Origin))
		}
	})
}

func TestStoredDeadLettersKeepTheirJobs(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	long := strings.Repeat("n", 256)
	moved := core.Undecoded(&core.Origin{
		Body: []byte("undecodable"), Route: "topic", Key: "7", Properties: core.Fields{{Name: "type", Value: []byte(long)}},
		Headers: core.Fields{
			{Name: "text", Value: []byte("1")}, {Name: "null"}, {Name: long, Value: []byte("x")}, {Name: "CC", Value: []byte("x")},
			{Name: "int", Value: []byte("1"), JSON: true}, {Name: "float", Value: []byte("1.5"), JSON: true},
			{Name: "flag", Value: []byte("true"), JSON: true}, {Name: "list", Value: []byte("[1]"), JSON: true},
		},
	}, "moved")
	jobs := []*core.Job{
		moved,
		core.Undecoded(&core.Origin{Body: []byte{}}, "empty"),
		core.Undecoded(&core.Origin{}, "null"),
		core.Undecoded(&core.Origin{Body: []byte("x"), Headers: core.Fields{{Name: "large", Value: []byte(strings.Repeat("h", 100<<10))}}}, "large"),
	}
	var records []*core.DeadRecord
	for _, j := range jobs {
		records = append(records, &core.DeadRecord{Job: j, Reason: jobrun.ReasonMalformed})
	}
	if errs := w.deadLetters(foreign).(core.DeadSink).Store(t.Context(), records); errs != nil {
		t.Fatal(errs)
	}
	for i, e := range w.entries(len(jobs), foreign) {
		if e.Err != nil || string(e.Record.Job.Append(nil)) != string(jobs[i].Append(nil)) {
			t.Errorf("job %s is stored as %.300s: %v", jobs[i].ID, e.Stored, e.Err)
		}
	}
	plain := w.drain(deadQueue)
	headers := amqp091.Table{}
	for _, h := range message.ForeignHeaders(plain[0].Headers) {
		headers[h.Name] = h.Value
	}
	want := amqp091.Table{"text": "1", "null": nil, "int": int64(1), "float": 1.5, "flag": true, "list": "[1]"}
	if string(plain[0].Body) != "undecodable" || plain[0].Type != "" || !reflect.DeepEqual(headers, want) {
		t.Errorf("a plain consumer sees %q of type %q with %#v", plain[0].Body, plain[0].Type, headers)
	}
	if plain[3].Headers[message.HeaderState] != nil {
		t.Error("a state that does not fit is in a header")
	}
}
