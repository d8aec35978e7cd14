package share_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestGroupReadsCommittedRecordsFromItsStartOffset(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{Start: kafka.StartLatest})
	q.Push(0, testqueue.Job("before"))
	s, _ := q.OpenSource(&testqueue.Notices{})
	q.ReceiveNothing(s, 300*time.Millisecond)
	tx := q.Server.Client(t, kgo.TransactionalID(q.Topic), kgo.DefaultProduceTopic(q.Topic))
	for _, id := range []string{"aborted", "committed"} {
		if err := tx.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := tx.ProduceSync(t.Context(), kgo.SliceRecord([]byte(testqueue.Job(id)))).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := tx.EndTransaction(t.Context(), id == "committed"); err != nil {
			t.Fatal(err)
		}
	}
	ds := q.Receive(s, 1)
	if string(ds[0].Body) != testqueue.Job("committed") {
		t.Errorf("received %s, want the committed record", ds[0].Body)
	}
	q.Done(s, ds...)
	q.ReceiveNothing(s, 300*time.Millisecond)
}

func TestSetupErrorsNameTheFix(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{RebalanceTimeout: time.Second, SessionTimeout: testqueue.ShortSession})
	wantSetupError := func(o kafka.Options, words ...string) {
		t.Helper()
		q.Options = o
		d, _ := testqueue.NewDriver(t, q.Server, o)
		_, err := d.OpenSource(t.Context(), q.Binding(), &testqueue.Notices{})
		for _, word := range words {
			if !setuperr.Is(err) || strings.Count(err.Error(), word) != 1 {
				t.Errorf("%v, want a *core.SetupError with %q, once", err, word)
			}
		}
	}
	groupMode := q.Options
	s, _, _ := q.Open()
	q.Close(s)
	shareMode := groupMode
	shareMode.Mode = kafka.ModeShare
	wantSetupError(shareMode, "not a share group", "set another kafka.group")
	shareMode.Group += "-shared"
	q.Options = shareMode
	other, _ := q.OpenSource(&testqueue.Notices{})
	q.Close(other)
	for _, words := range [][]string{{"kafka.experimental", "mode=share"}, {"kafka.share", "share.delivery.count.limit"}} {
		if !q.Logs.Has(words...) {
			t.Errorf("no line of the log has %q", words)
		}
	}
	testqueue.SetGroupConfig(t, q.Client, shareMode.Group, "share.isolation.level", "read_uncommitted")
	shareMode.Declare = kafka.DeclarePassive
	wantSetupError(shareMode, "share.isolation.level read_uncommitted: set it to read_committed", "kafka.declare: auto")
	testqueue.SetGroupConfig(t, q.Client, shareMode.Group, "share.isolation.level", "read_committed")
	testqueue.SetGroupConfig(t, q.Client, shareMode.Group, "share.auto.offset.reset", "latest")
	testqueue.Eventually(t, "the start offsets are deleted", func() bool {
		_, err := q.Admin.DeleteShareGroupOffsets(t.Context(), shareMode.Group, q.Topic)
		return err == nil
	})
	shareMode.Start = kafka.StartLatest
	wantSetupError(shareMode, "share group "+shareMode.Group+" has no offset for partitions [0]", "--reset-offsets --to-latest", "kafka.declare: auto")
	groupMode.Group = shareMode.Group
	wantSetupError(groupMode, "group "+groupMode.Group+" is a share group", "set another kafka.group", "kafka.mode: share")
	q.DeleteTopic(q.Topic)
	shareMode.Declare = kafka.DeclareNone
	wantSetupError(shareMode, "topic "+q.Topic+" does not exist: create it", "kafka.declare: auto")
}

func TestStartLatestPersistsWithoutAnAck(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "4000", kafka.Options{Start: kafka.StartLatest})
	q.Push(0, testqueue.Job("before"))
	s, _ := q.OpenSource(&testqueue.Notices{})
	q.Close(s)
	q.Push(0, testqueue.Job("a"))
	s, proxy := q.OpenSource(&testqueue.Notices{})
	q.Receive(s, 1)
	testqueue.Crash(proxy)
	q.Push(0, testqueue.Job("b"))
	s, _ = q.OpenSource(&testqueue.Notices{})
	received := map[string]bool{}
	for _, d := range q.Receive(s, 2) {
		received[string(d.Body)] = true
	}
	if !received[testqueue.Job("a")] || !received[testqueue.Job("b")] {
		t.Errorf("received %v, want the jobs published since the first start", received)
	}
}

func TestStartLatestReadsAddedPartitionsFromTheirStart(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{Start: kafka.StartLatest})
	q.Push(0, testqueue.Job("before"))
	s, _ := q.OpenSource(&testqueue.Notices{})
	q.Close(s)
	if _, err := q.Admin.UpdatePartitions(t.Context(), 2, q.Topic); err != nil {
		t.Fatal(err)
	}
	q.PushFresh(1, testqueue.Job("added"))
	s, _ = q.OpenSource(&testqueue.Notices{})
	if d := q.Receive(s, 1)[0]; string(d.Body) != testqueue.Job("added") {
		t.Errorf("received %s, want the job of the added partition", d.Body)
	}
}

func TestStartLatestWarnsAboutForeignMembers(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{Start: kafka.StartLatest})
	testqueue.SetGroupConfig(t, q.Client, q.Options.Group, "share.auto.offset.reset", "latest")
	foreign := q.Server.Client(t, kgo.ShareGroup(q.Options.Group), kgo.ConsumeTopics(q.Topic))
	testqueue.Eventually(t, "another program's member is in the group", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		foreign.PollFetches(ctx)
		groups, err := q.Admin.DescribeShareGroups(t.Context(), q.Options.Group)
		return err == nil && len(groups[q.Options.Group].Members) == 1
	})
	q.OpenSource(&testqueue.Notices{})
	if !q.Logs.Has("kafka.share", "members of another program") {
		t.Error("no warning that jobs may be skipped")
	}
}
