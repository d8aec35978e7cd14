package group_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestStaticMemberRejoinsWithoutARebalance(t *testing.T) {
	t.Parallel()
	for _, protocol := range []kafka.Protocol{kafka.ProtocolClassic, kafka.ProtocolNext} {
		t.Run(string(protocol), func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 2, kafka.Options{StaticID: "first", Protocol: protocol})
			if protocol == kafka.ProtocolNext {
				testqueue.FastHeartbeats(t, q.Client, q.Options.Group)
			}
			s, _, proxy := q.Open()
			other := *q
			other.Options.StaticID = "second"
			o, n, _ := other.Open()
			testqueue.Eventually(t, "each owns a partition", func() bool { return len(s.Assigned(q.Topic)) == 1 && len(o.Assigned(q.Topic)) == 1 })
			mine, revoked := s.Assigned(q.Topic), len(n.Revoked())
			q.Push(mine[0], testqueue.Jobs(3)...)
			held := q.Receive(s, 3)
			q.Done(s, held[1])
			again := func(how string, crashes int) {
				t.Helper()
				s, _, proxy = q.Open()
				ds := q.Receive(s, 2)
				if !slices.Equal(s.Assigned(q.Topic), mine) || ds[0].Ref != held[0].Ref || ds[1].Ref != held[2].Ref || ds[0].Found.N != crashes {
					t.Errorf("after %s the member owns %v and receives %s and %s with crash count %d; want %v, %s, %s, %d",
						how, s.Assigned(q.Topic), ds[0].Ref, ds[1].Ref, ds[0].Found.N, mine, held[0].Ref, held[2].Ref, crashes)
				}
				if len(n.Revoked()) != revoked {
					t.Errorf("after %s the other member had %v revoked", how, n.Revoked()[revoked:])
				}
			}
			q.Close(s)
			again("a restart", 0)
			if protocol == kafka.ProtocolClassic {
				testqueue.Crash(proxy)
				again("a crash", 1)
			}
		})
	}
}

func TestCrashedStaticMemberOfProtocolNextRejoinsAfterItsSession(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{StaticID: "only", Protocol: kafka.ProtocolNext, SessionTimeout: testqueue.ShortSession})
	testqueue.ShortSessions(t, q.Client, q.Options.Group)
	q.Push(0, testqueue.Jobs(2)...)
	s, _, proxy := q.Open()
	q.Receive(s, 1)
	testqueue.Crash(proxy)
	s, _, _ = q.Open()
	ds := q.Receive(s, 2)
	if ds[0].Found.N != 1 {
		t.Errorf("crash count = %d, want 1", ds[0].Found.N)
	}
	q.Done(s, ds...)
}

func TestDuplicateStaticIDLogsWhyItWaits(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{StaticID: "only", Protocol: kafka.ProtocolNext})
	q.Open()
	second := *q
	second.Logs = &testqueue.Log{}
	d := q.NewDriver()
	ctx, cancel := context.WithCancel(t.Context())
	over := make(chan struct{})
	go func() {
		defer close(over)
		if s, err := d.OpenSource(ctx, second.Binding(), &testqueue.Notices{}); err == nil {
			second.Close(s)
		}
	}()
	testqueue.Eventually(t, "the warning is logged", func() bool { return second.Logs.Has("level=WARN", "kafka.join", "static_id") })
	cancel()
	<-over
}

func TestCloseReturnsWhileListOffsetsFails(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	made, _, _ := q.Open() // creates the topics
	q.Close(made)
	q.Push(0, testqueue.Job("a"))
	d, proxy := testqueue.NewDriver(q, q.Server, q.Options)
	var asked atomic.Int64
	proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if m.Request != kmsg.ListOffsets {
			return testproxy.Pass
		}
		asked.Add(1)
		return testproxy.Cut
	})
	opened, err := d.OpenSource(t.Context(), q.Binding(), &testqueue.Notices{})
	if err != nil {
		t.Fatal(err)
	}
	testqueue.Eventually(t, "ListOffsets is retried", func() bool { return asked.Load() > 2 })
	started := time.Now()
	q.Close(opened)
	if took := time.Since(started); took > 4*time.Second {
		t.Errorf("Close took %s", took)
	}
	if n := asked.Load(); n > 100 {
		t.Errorf("%d ListOffsets requests", n)
	}
}

func TestCloseReturnsWhileNoBrokerResponds(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	q.Push(0, testqueue.Job("a"))
	s, _, proxy := q.Open()
	q.Receive(s, 1)
	proxy.Stall(testproxy.ToClient)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	started := time.Now()
	if err := s.Close(ctx); err == nil {
		t.Error("Close returned nil without a final commit")
	}
	if took := time.Since(started); took > 4*time.Second {
		t.Errorf("Close took %s", took)
	}
}
