package group_test

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// The state topic has no copy of the last commits of a worker that has crashed. Its successor has no job in the
// partition, so only a refresh keeps that offset. With protocol classic, the offset would outlast the crash anyway.
func TestOffsetsOfAQuietPartitionOutlastACrash(t *testing.T) {
	t.Parallel()
	server := testkafka.StartSecured(t, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=200").Server
	q := testqueue.NewOn(t, server, 1, kafka.Options{Protocol: kafka.ProtocolNext, SessionTimeout: testqueue.ShortSession})
	testqueue.ShortSessions(t, q.Client, q.Options.Group)
	q.Push(0, testqueue.Job("finished"))
	commitEnd(q, q.Options.Group)
	_, _, proxy := q.Open()
	awaitExpiry(q)
	testqueue.Crash(proxy)
	testqueue.Eventually(t, "the group is empty", func() bool {
		groups, err := q.Admin.ListGroups(t.Context())
		state := groups[q.Options.Group].State
		return err == nil && (state == "Empty" || state == "")
	})
	q.Push(0, testqueue.Job("new"))
	<-time.After(time.Second) // The broker looks for expired offsets meanwhile.
	s, _, _ := q.Open()
	q.Expect(s, "new")
}

// commitEnd marks all jobs as finished for a group, and leaves no copy in the state topic.
func commitEnd(q *testqueue.Queue, group string) {
	ends, err := q.Admin.ListEndOffsets(q.Context(), q.Topic)
	testenv.Must(q.T, err)
	testenv.Must(q.T, q.Admin.CommitAllOffsets(q.Context(), group, ends.Offsets()))
}

// awaitExpiry waits until an offset that is committed now has expired.
func awaitExpiry(q *testqueue.Queue) {
	witness := q.Options.Group + "-witness"
	commitEnd(q, witness)
	<-time.After(time.Minute)
	testqueue.Eventually(q, "an offset has expired", func() bool {
		commits, _ := q.Admin.FetchOffsets(q.Context(), witness)
		return len(commits) == 0
	})
}

func TestARefreshedOffsetCountsNoCrashAgainstWaitingJobs(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{SessionTimeout: testqueue.ShortSession})
	q.Push(0, testqueue.Job("done"), testqueue.Job("waiting"))
	s, _, _ := q.Open()
	q.Done(s, q.Expect(s, "done")...)
	q.Close(s)
	paused, _, proxy := q.Open()
	testqueue.Eventually(t, "the offset is refreshed", func() bool {
		testenv.Must(t, paused.Refresh())
		_, meta := q.Committed(q.Topic, 0)
		return meta.Owner == paused.ID()
	})
	testqueue.Crash(proxy)
	s, _, _ = q.Open()
	if d := q.Expect(s, "waiting")[0]; d.Found.N != 0 {
		t.Errorf("a job that never ran has the crash count %d", d.Found.N)
	}
}

func TestTheRefreshOfADeletedTierIsNoError(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	s, _, _ := q.Open()
	tier := q.Topics().Tier(time.Minute)
	testqueue.Eventually(t, "the tier is committed", func() bool {
		at, _ := q.Committed(tier, 0)
		return at.Base == 0
	})
	q.DeleteTopic(tier)
	testenv.Must(t, s.Refresh())
}
