package dlq

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

func TestUserHeadersCannotForgeOrDisplaceDeadLetterHeaders(t *testing.T) {
	t.Parallel()
	text := func(n int) []byte { return bytes.Repeat([]byte("x"), n) }
	for name, c := range map[string]struct {
		jobType string
		headers []kgo.RecordHeader
		keeps   []string // user headers of the dead letter
	}{
		"forged headers":   {"t", []kgo.RecordHeader{{Key: message.HeaderOrigin, Value: text(5000)}, {Key: message.HeaderTimestamp, Value: []byte("7")}, {Key: message.HeaderReason, Value: []byte("forged")}}, nil},
		"unreserved names": {"t", []kgo.RecordHeader{{Key: "x-job-tenant", Value: []byte("acme")}, {Key: "x-job-blob", Value: text(5000)}, {Key: "trace", Value: text(5000)}}, []string{"x-job-tenant", "trace"}},
		"a long type":      {string(text(5000)), nil, nil},
	} {
		created := time.UnixMilli(1720764000000)
		r := &kgo.Record{Topic: "orders", Partition: 1, Offset: 7, Timestamp: created, Headers: slices.Clone(c.headers),
			Value: fmt.Appendf(nil, `{"jobType":%q,"payload":{}}`, c.jobType)}
		message.Admit(r, core.ContentEnvelopes)
		if next := message.NextAttempt(r, r.Value); len(c.keeps) > 0 && !slices.EqualFunc(next.Headers[:len(c.headers)], c.headers, func(a, b kgo.RecordHeader) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }) {
			t.Errorf("%s: a retry has the headers %v", name, next.Headers)
		}
		dead := message.DeadLetter(&core.Delivery{}, r, &core.DeadRecord{Job: jobOf(r), Reason: "failed", Error: strings.Repeat("é", 5000), At: created, Queue: "orders", Process: "job", Transport: "kafka"})
		size, keeps := 0, []string(nil)
		for _, h := range dead.Headers {
			if strings.HasPrefix(h.Key, message.HeaderPrefix) {
				size += len(h.Value)
			}
		}
		for _, h := range message.UserHeaders(dead.Headers) {
			keeps = append(keeps, h.Key)
		}
		if !slices.Equal(keeps, c.keeps) || size > message.MaxDeadHeaderBytes {
			t.Errorf("%s: the dead letter keeps %v and has %d bytes of x-job headers, want %v and at most %d", name, keeps, size, c.keeps, message.MaxDeadHeaderBytes)
		}
		e := entryOf(&Letter{Record: dead})
		if e.Record.Source != "orders/1/7" || e.Record.Reason != "failed" || e.Record.Queue != "orders" || len(e.Record.Error) < 255 || message.IntHeader(dead, message.HeaderTimestamp) != created.UnixMilli() {
			t.Errorf("%s: the dead letter says %+v", name, e.Record)
		}
		if e.ID != message.ID(r) || e.Record.Job.Type != c.jobType || string(e.Record.Job.Payload) != "{}" {
			t.Errorf("%s: the job is %s of type %.10s with %s", name, e.ID, e.Record.Job.Type, e.Record.Job.Payload)
		}
	}
}
