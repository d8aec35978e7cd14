package kafka_test

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// onAnotherTopic returns a queue with the group of q and a new topic.
func onAnotherTopic(q *testqueue.Queue) *testqueue.Queue {
	next := *q
	next.Topic = q.Server.Topic(q.T, 1)
	return &next
}

func TestAQueueIsDrainedWhileItsGroupReadsAnother(t *testing.T) {
	t.Parallel()
	for _, protocol := range []kafka.Protocol{kafka.ProtocolClassic, kafka.ProtocolNext} {
		t.Run(string(protocol), func(t *testing.T) {
			t.Parallel()
			old := testqueue.New(t, 1, kafka.Options{Protocol: protocol})
			testqueue.FastHeartbeats(t, old.Client, old.Options.Group)
			old.PushKeyed("a", "b", "c")
			s, _, _ := old.Open()
			old.Done(s, old.Expect(s, "a", "b", "c")[1])
			old.Close(s)

			current := onAnotherTopic(old)
			current.PushKeyed("running")
			s, notices, _ := current.Open()
			running := current.Expect(s, "running")
			if got := drainJobs(old, 1); len(got) != 1 || got[0].Key != "a" {
				t.Fatalf("with limit 1: %+v", got)
			}
			if got := drainJobs(old, 0); len(got) != 1 || got[0].Key != "c" {
				t.Fatalf("the rest: %+v", got)
			}
			current.Done(s, running...)
			if at, _ := old.Committed(old.Topic, 0); at.Base != 3 || len(notices.Revoked()) > 0 {
				t.Errorf("offset %d is committed, want 3; the worker has had %v revoked", at.Base, notices.Revoked())
			}
			err := current.NewDriver().CheckDrain(t.Context(), current.Binding())
			if !errors.Is(err, brokerops.ErrQueueInUse) {
				t.Errorf("the queue that the worker reads: %v", err)
			}
		})
	}
}

func TestADrainCommitsAlthoughAHostOfAnotherQueueHasJoinedMeanwhile(t *testing.T) {
	t.Parallel()
	old := testqueue.New(t, 1, kafka.Options{})
	old.PushKeyed("a")
	testenv.Must(t, old.NewDriver().Drain(t.Context(), old.Binding(), 0, func([]transport.StoredJob) error {
		onAnotherTopic(old).Open()
		return nil
	}))
	if at, _ := old.Committed(old.Topic, 0); at.Base != 1 {
		t.Errorf("offset %d is committed, want 1", at.Base)
	}
}

func TestAStaticMemberFollowsItsProcessToAnotherQueue(t *testing.T) {
	t.Parallel()
	first := testqueue.New(t, 1, kafka.Options{StaticID: "first", SessionTimeout: 2 * testqueue.Timeout})
	first.Open() // the leader, which would notice a change of its own topics
	second := *first
	second.Options.StaticID = "second"
	s, _, _ := second.Open()
	second.Close(s)
	changed := onAnotherTopic(&second)
	changed.PushKeyed("a")
	s, _, _ = changed.Open()
	changed.Expect(s, "a")
}

// forget has the effect of an expiry on some partitions of the job topic.
func forget(q *testqueue.Queue, partitions ...int32) {
	q.Helper()
	set := kadm.TopicsSet{}
	set.Add(q.Topic, partitions...)
	deleted, err := q.Admin.DeleteOffsets(q.Context(), q.Options.Group, set)
	testenv.Must(q.T, errors.Join(err, deleted.Error()))
}

func TestRememberedOffsetsReplaceExpiredOnes(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{})
	q.PushKeyed("a", "b", "c")
	s, _, _ := q.Open()
	q.Done(s, q.Expect(s, "a", "b", "c")[1:]...)
	q.Close(s)
	d, b := q.NewDriver(), q.Binding()
	layout, err := json.Marshal(d.Locate(b).Layout)
	testenv.Must(t, err)
	progress, err := d.Progress(t.Context(), b, layout)
	testenv.Must(t, err)

	forget(q, 0)
	q.DeleteTopic(q.Topics().State()) // An earlier release had none.
	unaided, err := d.Progress(t.Context(), b, nil)
	if err != nil || unaided.Doubtful(false) != 3 {
		t.Errorf("without the copy: %+v, %v; want 3 doubtful jobs", unaided, err)
	}
	b.Options, err = d.OptionsAt(b, progress.Layout, false)
	testenv.Must(t, err)
	wantWaiting(t, d, b, "a")
	again, err := d.Progress(t.Context(), b, progress.Layout)
	if err != nil || again.Doubtful(true) != 0 || string(again.Layout) != string(progress.Layout) {
		t.Errorf("with the copy: %d doubtful jobs and the layout %s, want none and %s: %v", again.Doubtful(true), again.Layout, progress.Layout, err)
	}

	q.DeleteTopic(q.Topic)
	q.Server.AddTopic(t, q.Topic, 1)
	for _, name := range []string{"x", "y"} {
		q.ProduceFresh(testqueue.Record(q.Topic, []byte(testqueue.Job(name))))
	}
	wantWaiting(t, q.NewDriver(), b, "x", "y")
}

func wantWaiting(t *testing.T, d *kafka.Driver, b core.Binding, ids ...string) {
	t.Helper()
	stats, err := d.Inspect(t.Context(), b)
	testenv.Must(t, err)
	jobs, err := d.Peek(t.Context(), b, 10)
	testenv.Must(t, err)
	isSame := slices.EqualFunc(jobs, ids, func(job transport.StoredJob, id string) bool { return string(job.Body) == testqueue.Job(id) })
	if *stats.Ready != int64(len(ids)) || !isSame {
		t.Errorf("%d jobs are ready and %d are listed, want %v", *stats.Ready, len(jobs), ids)
	}
}

func TestOnlyOldJobsAreDoubtfulInAQueueWithoutOffsets(t *testing.T) {
	t.Parallel()
	for name, age := range map[string]time.Duration{"new": time.Hour, "old": 8 * 24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 2, kafka.Options{})
			q.Server.SetTopicConfig(t, q.Topic, "retention.ms", "-1")
			for number := range int32(2) {
				record := testqueue.Record(q.Topic, []byte(testqueue.Job("a")))
				record.Partition = number
				record.Timestamp = time.Now().Add(-age)
				q.Produce(record)
			}
			progress, err := q.NewDriver().Progress(t.Context(), q.Binding(), nil)
			if err != nil || progress.Unplaced != 2 || progress.MayHaveExpired != (name == "old") {
				t.Errorf("got %+v, %v", progress, err)
			}
			drainJobs(q, 1)
			progress, err = q.NewDriver().Progress(t.Context(), q.Binding(), nil)
			if err != nil || progress.Unplaced != 0 {
				t.Errorf("after a partial drain: %+v, %v", progress, err)
			}
		})
	}
}
