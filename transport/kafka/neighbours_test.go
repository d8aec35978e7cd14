package kafka_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// findings returns all that Diagnose says.
func findings(q *testqueue.Queue) string {
	q.Helper()
	all, err := q.NewDriver().Diagnose(q.Context(), q.Binding())
	if err != nil {
		q.Fatal(err)
	}
	return fmt.Sprint(all)
}

func TestAnOwnPrefixKeepsEveryTopicAwayFromTheProducers(t *testing.T) {
	t.Parallel()
	q := asForeign(testqueue.NewInAnyTier(t, 1, kafka.Options{}))
	const warning = "lie under the producer's topic"
	if !strings.Contains(findings(q), warning) {
		t.Errorf("without a prefix, doctor says %s", findings(q))
	}
	q.Options.OwnPrefix = "billing"
	q.Options.Group = "com.acme billing/é:" + q.Options.Group
	q.Produce(event(q.Topic, "k", []byte("{}")))
	var runs journal
	q.StartWorker(runs.handler(failUntilReplayed), twoAttempts)
	replayAll(q, 1)
	runs.await(t, 3)
	existing, err := q.Admin.ListTopics(t.Context())
	isUnderProducer := func(name string) bool { return strings.HasPrefix(name, q.Topic+".") }
	isOwn := func(name string) bool { return strings.HasPrefix(name, "billing.from."+q.Topic+".com-acme-billing-") }
	if err != nil || slices.ContainsFunc(existing.Names(), isUnderProducer) || !slices.ContainsFunc(existing.Names(), isOwn) {
		t.Errorf("the topics are %v: %v", existing.Names(), err)
	}
	if strings.Contains(findings(q), warning) {
		t.Errorf("with a prefix, doctor says %s", findings(q))
	}
}

func TestAnotherTeamsTopicWithOneOfOurNamesIsRefused(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{})
	q.Server.AddTopic(t, q.Topics().Dead(), 1)
	_, err := q.NewDriver().OpenSource(t.Context(), q.Binding(), &testqueue.Notices{})
	if !setuperr.Is(err) || !strings.Contains(err.Error(), q.Topics().Dead()+" exists and may belong to somebody else: set own_prefix") {
		t.Errorf("got %v", err)
	}
	if !strings.Contains(findings(q), "may belong to somebody else") {
		t.Errorf("doctor says %s", findings(q))
	}
}

func TestOwnPrefixClaimsOnlyATopicThatNobodyHasWrittenTo(t *testing.T) {
	t.Parallel()
	for name, isUsed := range map[string]bool{"empty": false, "used": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newForeignQueue(t, 1, kafka.Options{})
			q.Options.OwnPrefix = q.Topic
			dead := q.Topics().Dead()
			q.Server.AddTopic(t, dead, 1)
			if isUsed {
				q.Produce(event(dead, "k", []byte("{}")))
			}
			err := q.NewDriver().ApplyTopology(t.Context(), q.Binding())
			isRefused := setuperr.Is(err) && strings.Contains(err.Error(), dead+" exists and may belong to somebody else")
			if (isUsed && !isRefused) || (!isUsed && err != nil) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestAMessageThatCannotBeDecodedNowHoldsOnlyItsPartition(t *testing.T) {
	t.Parallel()
	q := asForeign(testqueue.NewInAnyTier(t, 2, kafka.Options{}))
	var isAllowed atomic.Bool
	q.Decoder = core.DecoderFunc(func(_ context.Context, m *core.Origin) (*core.Job, error) {
		if string(m.Body) == "held" && !isAllowed.Load() {
			return nil, fmt.Errorf("schema 7: %w", core.ErrDecodeLater)
		}
		return &core.Job{ID: string(m.Body), Type: "t"}, nil
	})
	q.Ordering = core.OrderingPartition
	q.Push(0, "held", "behind")
	var runs journal
	w := q.StartWorker(runs.handler(testqueue.Succeed))
	testqueue.Eventually(t, "the status names the partition", func() bool {
		return strings.Contains(w.Engine.Status().Reason, q.Topic+"/0 waits: schema 7")
	})
	healthy := numbered(0, 1500)
	q.Push(1, healthy...)
	if got := idsOf(runs.await(t, len(healthy))); !slices.Equal(got, healthy) {
		t.Fatalf("ran %v", got)
	}
	isAllowed.Store(true)
	last := runs.await(t, len(healthy)+2)[len(healthy):]
	if !slices.Equal(idsOf(last), []string{"held", "behind"}) || last[0].Attempt != 1 || last[0].Meta.Crashes() != 0 {
		t.Errorf("then ran %+v", last)
	}
	testqueue.Eventually(t, "the process is ready", func() bool { return w.Engine.Status().Ready })
}

func TestAnOpenTransactionIsNamedAsTheCauseOfABacklog(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{})
	applyTopology(q)
	producer := q.Server.Client(t, kgo.TransactionalID(q.Topic))
	err := producer.BeginTransaction()
	if err == nil {
		err = producer.ProduceSync(t.Context(), event(q.Topic, "k", nil)).FirstErr()
	}
	if err != nil {
		t.Fatal(err)
	}
	stats, err := q.Inspect()
	want := "open transaction holds back the records of " + q.Topic + "/0 from offset 0"
	if err != nil || !strings.Contains(stats.Blocked, want) || !strings.Contains(findings(q), want) {
		t.Errorf("the statistics say %q and doctor %s: %v", stats.Blocked, findings(q), err)
	}
	err = producer.EndTransaction(t.Context(), kgo.TryCommit)
	if err != nil {
		t.Fatal(err)
	}
	testqueue.Eventually(t, "nothing is held back", func() bool {
		stats, err := q.Inspect()
		return err == nil && stats.Blocked == ""
	})
}
