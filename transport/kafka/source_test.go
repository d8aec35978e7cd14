package kafka_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/share"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestStartLatestLogsTheSkippedRecords(t *testing.T) {
	t.Parallel()
	for _, mode := range []kafka.Mode{kafka.ModeGroup, kafka.ModeShare} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 2, kafka.Options{Start: kafka.StartLatest, Mode: mode})
			if mode == kafka.ModeShare {
				testqueue.RequireShareGroups(t, q.Client)
			}
			q.Push(0, testqueue.Jobs(3)...)
			q.Push(1, testqueue.Jobs(4)...)
			q.OpenSource(&testqueue.Notices{})
			if !q.Logs.Has("WARN", "kafka.skipped", "skipped=7 ") {
				t.Error("no warning about 7 skipped records")
			}
		})
	}
}

func TestUnappliedSessionTimeoutOfProtocolNextIsLogged(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]kafka.Options{
		"too short":       {SessionTimeout: 500 * time.Millisecond}, // below the broker's minimum
		"declare passive": {Declare: kafka.DeclarePassive},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o.Protocol = kafka.ProtocolNext
			q := testqueue.New(t, 1, o)
			d := q.NewDriver()
			if err := group.SetSessionTimeout(t.Context(), d.ConfigOf(t, q.Binding())); err != nil {
				t.Fatal(err)
			}
			if !q.Logs.Has("level=WARN", "kafka.session", "consumer.session.timeout.ms", "kafka-configs.sh") {
				t.Errorf("no warning was logged: %s", q.Logs)
			}
		})
	}
}

func TestInvalidSessionTimeoutIsReportedOnce(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{SessionTimeout: 500 * time.Millisecond})
	d := q.NewDriver()
	_, err := d.OpenSource(t.Context(), q.Binding(), &testqueue.Notices{})
	if !setuperr.Is(err) || strings.Count(err.Error(), "session_timeout") != 1 {
		t.Errorf("the error is %v, want one sentence on session_timeout", err)
	}
}

func TestNewShareGroupReadsWaitingJobsBeforeItsConfigApplies(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{Mode: kafka.ModeShare})
	q.Push(0, testqueue.Job("waiting"))
	if err := share.Prepare(t.Context(), q.NewDriver().ConfigOf(t, q.Binding())); err != nil {
		t.Fatal(err)
	}
	testqueue.SetGroupConfig(t, q.Client, q.Options.Group, "share.auto.offset.reset", "latest") // as a lagging broker sees it
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	member := q.Server.Client(t, kgo.ShareGroup(q.Options.Group), kgo.ConsumeTopics(q.Topic))
	for member.PollFetches(ctx).NumRecords() == 0 {
		if ctx.Err() != nil {
			t.Fatal("the waiting job was skipped")
		}
	}
}
