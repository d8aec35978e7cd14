package group_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestInPlaceIsolationCountsACrash(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{SessionTimeout: time.Second})
	q.PushKeyed("a1", "a2", "b1")
	s, _, proxy := q.Open()
	ds := q.Expect(s, "a1", "b1")
	q.Done(s, ds[1])
	isolated := strings.Replace(testqueue.Job("a1"), `"meta":{}`, `"meta":{"crashes":1}`, 1)
	alone, err := s.Isolate(t.Context(), ds[0], []byte(isolated))
	if err != nil || alone == nil || string(alone.Body) != isolated {
		t.Fatalf("Isolate: %+v, %v", alone, err)
	}
	testqueue.Crash(proxy)
	s, _, _ = q.Open()
	d := q.Expect(s, "a1")[0]
	if d.Crashes != 1 || d.Attempt != 1 || d.Found.N != 1 {
		t.Errorf("Crashes = %d, Attempt = %d, Found = %d, want 1 each", d.Crashes, d.Attempt, d.Found.N)
	}
	d, err = s.Isolate(t.Context(), d, []byte(strings.Replace(isolated, `:1}`, `:2}`, 1)))
	if err != nil || d.Crashes != 2 {
		t.Fatalf("Isolate: %+v, %v", d, err)
	}
	q.MustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRelease, Next: []byte(isolated)}) // removes the crash that was counted in advance
	d = q.Expect(s, "a1")[0]
	if d.Crashes != 1 {
		t.Errorf("Crashes = %d after the release, want 1", d.Crashes)
	}
	q.ReceiveNothing(s, 200*time.Millisecond)
	q.Done(s, d)
	q.Done(s, q.Expect(s, "a2")...)
}

// The body in the log has none of the counters.
func TestReleasedIsolatedJobKeepsItsCounters(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	q.PushKeyed("a1")
	s, _, _ := q.Open()
	q.MustSettle(s, testqueue.Retry(t, q.Expect(s, "a1")[0], 3, 0))
	q.Close(s)
	s, _, _ = q.Open()
	d := q.Expect(s, "a1")[0]
	isolate := func(d *core.Delivery) *core.Delivery {
		t.Helper()
		isolated := strings.NewReplacer(`"meta":{}`, `"meta":{"crashes":1}`, `"attempt":1`, `"attempt":3`).Replace(testqueue.Job("a1"))
		alone, err := s.Isolate(t.Context(), d, []byte(isolated))
		if err != nil || alone.Attempt != 3 || alone.Crashes != 1 {
			t.Fatalf("Isolate: %+v, %v", alone, err)
		}
		return alone
	}
	q.MustSettle(s, core.Settlement{D: isolate(d), Verdict: core.VerdictRelease, Next: d.Body})
	d = q.Expect(s, "a1")[0]
	if d.Attempt != 3 || d.Crashes != 0 {
		t.Errorf("released as attempt %d with %d crashes, want 3 and 0", d.Attempt, d.Crashes)
	}
	isolate(d)
	q.Close(s)
	s, _, _ = q.Open()
	d = q.Expect(s, "a1")[0]
	if d.Attempt != 3 || d.Crashes != 0 {
		t.Errorf("attempt %d with %d crashes after a graceful shutdown, want 3 and 0", d.Attempt, d.Crashes)
	}
}

func TestIsolatedRawBodyCanBeReleased(t *testing.T) {
	t.Parallel()
	q := newStrictQueue(t, kafka.Options{})
	q.Produce(&kgo.Record{Topic: q.Topic, Key: []byte("a"), Value: []byte("no envelope")})
	s, _, _ := q.Open()
	d := q.Receive(s, 1)[0]
	alone, err := s.Isolate(t.Context(), d, []byte(strings.Replace(testqueue.Job("a"), `"meta":{}`, `"meta":{"crashes":1}`, 1)))
	if err != nil {
		t.Fatal(err)
	}
	q.MustSettle(s, core.Settlement{D: alone, Verdict: core.VerdictRelease, Next: d.Body})
	d = q.Receive(s, 1)[0]
	if d.Crashes != 0 || string(d.Body) != "no envelope" {
		t.Errorf("received %s with %d crashes, want it unchanged", d.Body, d.Crashes)
	}
}

func TestPoisonJobIsDeadLetteredInPlaceAndUnblocksItsKey(t *testing.T) {
	t.Parallel()
	const maxCrashes = 1
	q := newStrictQueue(t, kafka.Options{SessionTimeout: time.Second})
	q.PushKeyed("a0", "k0", "k1", "k2", "a1", "b0", "c0") // k1 is the poison job
	poisoned := make(chan struct{})
	handler := func(ctx context.Context, j *core.Job) error {
		if j.ID != "k1" {
			return nil
		}
		select {
		case poisoned <- struct{}{}:
		case <-ctx.Done():
		}
		<-ctx.Done()
		return context.Cause(ctx)
	}
	var workers []*testqueue.Worker
	for range 2 + maxCrashes + 1 { // twice beside others, then alone
		k := q.StartWorker(handler, func(c *core.EngineConfig) { c.MaxCrashes = maxCrashes })
		workers = append(workers, k)
		select {
		case <-poisoned:
		case <-time.After(testqueue.Timeout):
			t.Fatal("the poison job did not run")
		}
		testqueue.Crash(k.Proxy)
	}
	last := q.StartWorker(handler, func(c *core.EngineConfig) { c.MaxCrashes = maxCrashes })
	testqueue.Eventually(t, "the next job of the key runs", func() bool { return len(last.Runs("k2")) > 0 })
	for _, k := range workers {
		if len(k.Runs("k2")) > 0 {
			t.Error("a later job of the key overtook the poison job")
		}
	}
	if n := len(q.Server.Records(t, q.Topics().Due())); n != 0 {
		t.Errorf("the due topic has %d copies of the poison job", n)
	}
	dead := q.Server.Records(t, q.Topics().Dead())
	if len(dead) != 1 {
		t.Fatalf("%d dead letters, want only the poison job", len(dead))
	}
	if reason, _ := message.Header(dead[0], message.HeaderReason); reason != jobrun.ReasonCrashed || !strings.Contains(string(dead[0].Value), `"crashes":2`) {
		t.Errorf("dead letter with reason %s: %s", reason, dead[0].Value)
	}
}

func TestStallDuringAnIsolationLeavesOneJob(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"job topic", "due topic"} {
		t.Run(topic, func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession})
			q.Push(0, testqueue.Job("poison"))
			s, _, proxy := q.Open()
			d := q.Receive(s, 1)[0]
			if topic == "due topic" {
				q.MustSettle(s, testqueue.Retry(t, d, 1, 0))
				d = q.Receive(s, 1)[0]
			}
			proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
				if m.Request == kmsg.OffsetCommit {
					return testproxy.Cut
				}
				return testproxy.Pass
			})
			counted := []byte(strings.Replace(testqueue.Job("poison"), `"meta":{}`, `"meta":{"crashes":1}`, 1))
			_, err := s.Isolate(t.Context(), d, counted)
			if err == nil {
				t.Fatal("Isolate has succeeded without a commit")
			}
			testqueue.Crash(proxy)
			s, _, _ = q.Open()
			d = q.Receive(s, 1)[0]
			q.Done(s, d)
			q.ReceiveNothing(s, 2*time.Second)
		})
	}
}

func TestIsolatedRetryCountsOnlyRealCrashes(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession})
	q.Push(0, testqueue.Job("a"))
	s, _, proxy := q.Open()
	q.MustSettle(s, testqueue.Retry(t, q.Receive(s, 1)[0], 1, 0))
	isolate := func(found int) *core.Delivery {
		t.Helper()
		d := q.Receive(s, 1)[0]
		counted := strings.Replace(testqueue.Job("a"), `"meta":{}`, fmt.Sprintf(`"meta":{"crashes":%d}`, found+1), 1)
		alone, err := s.Isolate(t.Context(), d, []byte(counted))
		if err != nil || alone == nil || d.Crashes != found {
			t.Fatalf("Isolate: %v, %v after %d crashes, want %d", alone, err, d.Crashes, found)
		}
		return alone
	}
	isolate(0)
	testqueue.Crash(proxy)
	s, _, _ = q.Open()
	q.MustSettle(s, core.Settlement{D: isolate(1), Verdict: core.VerdictRelease, Next: []byte(testqueue.Job("a"))})
	isolate(1)
	q.Close(s)
	s, _, _ = q.Open()
	q.Done(s, isolate(1))
}
