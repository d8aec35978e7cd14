package group_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestRetryKeepsKeyHeadersAndOrigin(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{})
	foreign := []kgo.RecordHeader{
		{Key: "traceparent", Value: []byte("00-1-2-03")}, {Key: "twice", Value: []byte{1}}, {Key: "twice", Value: []byte{0xff}}, {Key: "null"},
	}
	created := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	q.Produce(&kgo.Record{Topic: q.Topic, Partition: 1, Key: []byte("k\xff"), Value: []byte(testqueue.Job("a")), Headers: foreign, Timestamp: created})
	s, _, _ := q.Open()
	started := time.Now().Truncate(time.Millisecond)
	check := func(d *core.Delivery) {
		t.Helper()
		var got []kgo.RecordHeader
		for _, h := range d.Headers {
			got = append(got, kgo.RecordHeader{Key: h.Name, Value: h.Value.([]byte)})
		}
		same := func(a, b kgo.RecordHeader) bool {
			return a.Key == b.Key && bytes.Equal(a.Value, b.Value) && (a.Value == nil) == (b.Value == nil)
		}
		if !slices.EqualFunc(got, foreign, same) || d.Key != "k\xff" {
			t.Errorf("key %q, headers %v, want k\\xff and %v", d.Key, got, foreign)
		}
	}
	d := q.Receive(s, 1)[0]
	for range 2 {
		check(d)
		q.MustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: []byte(testqueue.Job("a")), Delay: 30 * time.Millisecond})
		d = q.Receive(s, 1)[0]
	}
	check(d)
	q.MustSettle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: jobrun.ReasonFailed, Error: "no", At: time.Now(), Source: d.Ref}})
	for _, topic := range []string{q.Topics().Due(), q.Topics().Dead()} {
		for _, r := range q.Server.Records(t, topic) {
			if r.Timestamp.Before(started) {
				t.Errorf("%s has the timestamp %s of the job, from which retention would count", message.Ref(r), r.Timestamp)
			}
			if got := message.IntHeader(r, message.HeaderTimestamp); got != created.UnixMilli() {
				t.Errorf("%s has original timestamp %d, want %d", message.Ref(r), got, created.UnixMilli())
			}
			if got, want := message.Origin(r), q.Topic+"/1/0"; got != want {
				t.Errorf("%s has origin %s, want %s", message.Ref(r), got, want)
			}
		}
	}
}

func TestOversizedRetryFailsAlone(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Server.AddTopic(t, q.Topics().Due(), 1, "max.message.bytes=2000", "retention.ms=-1")
	q.Push(0, testqueue.Jobs(3)...)
	s, _, _ := q.Open()
	ds := q.Receive(s, 3)
	errs := q.Settle(s,
		core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: []byte(testqueue.Job(testqueue.RandomHex(4000)))},
		core.Settlement{D: ds[1], Verdict: core.VerdictDone},
		core.Settlement{D: ds[2], Verdict: core.VerdictRetry, Next: ds[2].Body, Delay: time.Hour},
	)
	if !errors.Is(errs[0], core.ErrTooLarge) || errs[1] != nil || errs[2] != nil {
		t.Errorf("got %v, want ErrTooLarge, nil, nil", errs)
	}
	if got, _ := q.Committed(q.Topic, 0); got.Base != 0 || !slices.Equal(got.Finished, []offsets.Range{{From: 1, To: 3}}) {
		t.Errorf("committed %+v, want 0 and 1 to 3", got)
	}
	q.Done(s, ds[0])
}

// compressibleJob exceeds every topic's size limit unless it is compressed.
func compressibleJob() string { return testqueue.Job(strings.Repeat("a", 3<<20)) }

func TestSizeLimitsApplyAfterCompression(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	if err := testqueue.LargeBatchClient(t, q.Server).ProduceSync(t.Context(), testqueue.Record(q.Topic, []byte(compressibleJob()))).FirstErr(); err != nil {
		t.Fatal(err)
	}
	s, n, _ := q.Open()
	d := q.Receive(s, 1)[0]
	q.MustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: d.Body})
	again := q.Receive(s, 1)[0]
	q.MustSettle(s, core.Settlement{D: again, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: jobrun.ReasonTooLarge, At: time.Now()}})
	dead := q.Server.Records(t, q.Topics().Dead())
	if len(dead) != 1 || string(dead[0].Value) != compressibleJob() {
		t.Errorf("%d dead letters, want one with the original body", len(dead))
	}
	p, err := q.LastDriver.OpenPublisher(t.Context(), q.Binding())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close(context.Background())
	if errs := p.Publish(t.Context(), []core.Message{{Body: []byte(compressibleJob())}, {Body: []byte(compressibleJob()), Delay: time.Millisecond}}); errs != nil {
		t.Errorf("publish: %v", errs)
	}
	q.Done(s, q.Receive(s, 2)...)
	if status := n.Status(); !status.Ready {
		t.Errorf("the source is not ready: %s", status.Reason)
	}
}

func TestGroupsOnOneTopicAreIndependent(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{})
	q.Push(0, testqueue.Job("a"))
	q.Push(1, testqueue.Job("b"))
	s, _, _ := q.Open()
	other := *q
	other.Options.Group = "other-" + q.Options.Group[max(len(q.Options.Group)-40, 0):]
	o, _, _ := other.Open()
	ds, theirs := q.Receive(s, 2), other.Receive(o, 2)
	q.MustSettle(s,
		core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: ds[0].Body},
		core.Settlement{D: ds[1], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: jobrun.ReasonFailed, At: time.Now()}},
	)
	other.Done(o, theirs...)
	q.Done(s, q.Receive(s, 1)...)
	other.ReceiveNothing(o, 300*time.Millisecond)
	if n := len(q.Server.Records(t, other.Topics().Dead())); n != 0 {
		t.Errorf("the other group has %d dead letters", n)
	}
}
