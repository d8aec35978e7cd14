package amqp

import (
	"strings"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
)

func TestDeadLetterOfAFullHeaderFrameKeepsTheConnection(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	s, _ := w.open()
	long := strings.Repeat("p", 255)
	w.push(amqp091.Publishing{
		Body: []byte(job("a")), Headers: amqp091.Table{"large": strings.Repeat("h", 128<<10-1900), "small": "kept"},
		ContentType: long, ContentEncoding: long, CorrelationId: long, ReplyTo: long, MessageId: long, Type: long, AppId: long,
	})
	d := w.receive(s, 1)[0]
	connections := w.proxy.Connections()
	r := &core.DeadRecord{Error: "why", Reason: "failed", At: unix(1720764000), Queue: queue, Process: "job", Transport: "rabbit"}
	for i, err := range w.settle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: r}) {
		if err != nil {
			t.Fatalf("item %d: %v", i, err)
		}
	}
	if n := w.proxy.Connections() - connections; n > 0 {
		t.Errorf("%d connections were lost", n)
	}
	all := w.drain(queue + ".dead")
	if len(all) != 1 || all[0].Headers["small"] != "kept" || all[0].CorrelationId != long {
		t.Errorf("the dead letter is %d messages", len(all))
	}
}

func TestDeadLetterHeadersAreAtMost4KiB(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"e", "é", "日", "\U0001f600"} {
		r := &core.DeadRecord{Error: strings.Repeat(text, 5000), Reason: "failed", At: unix(1720764000), Queue: queue, Process: "job", Transport: "rabbit"}
		p := message.DeadLetter(&core.Delivery{}, &amqp091.Delivery{Body: []byte("x")}, r, 0)
		size := 0
		for name, value := range p.Headers {
			switch v := value.(type) {
			case string:
				size += len(v)
			case int64:
				size += len("1720764000")
			default:
				t.Errorf("%s is a %T", name, value)
			}
		}
		if size > 4<<10 || size < 4<<10-100 {
			t.Errorf("the notes have %d bytes", size)
		}
	}
}

func TestHeadersFitFrameMax(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{Config: &amqp091.Config{FrameSize: 8192}})
	s, _ := w.open()
	w.push(amqp091.Publishing{
		Body: []byte(job("a")), MessageId: "a", Type: "t",
		Headers: amqp091.Table{"large": strings.Repeat("h", 5000), "small": "kept"},
	}, amqp091.Publishing{
		Body: []byte(job("b")), MessageId: "b", Type: "t", Headers: amqp091.Table{"large": strings.Repeat("h", 7900)},
	})
	ds := w.receive(s, 2)
	connections := w.proxy.Connections()
	r := &core.DeadRecord{Error: strings.Repeat("why ", 1000), Reason: "failed", At: unix(1720764000), Queue: queue, Process: "job", Transport: "rabbit"}
	for i, err := range w.settle(s, core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: r}, core.Settlement{D: ds[1], Verdict: core.VerdictDead, Dead: r}) {
		if err != nil {
			t.Errorf("item %d: %v", i, err)
		}
	}
	if n := w.proxy.Connections() - connections; n > 0 {
		t.Errorf("%d connections were lost", n)
	}
	all := w.drain(queue + ".dead")
	if len(all) != 2 {
		t.Fatalf("%d dead letters, want 2", len(all))
	}
	if all[0].Headers["small"] != "kept" || all[0].Headers["large"] == nil {
		t.Errorf("headers that fit are not kept: %v", all[0].Headers["small"])
	}
	for _, m := range all {
		if text, _ := m.Headers[message.HeaderError].(string); len(text) < message.MinErrorBytes || m.Headers[message.HeaderReason] != "failed" {
			t.Errorf("the dead letter of %s says %q, %v", m.MessageId, m.Headers[message.HeaderReason], len(text))
		}
	}
}
