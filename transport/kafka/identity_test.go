package kafka_test

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// finishNext runs one record with a source of its own, and returns the id that the driver has derived.
func finishNext(q *testqueue.Queue) string {
	q.Helper()
	s, _ := q.OpenSource(&testqueue.Notices{})
	defer q.Close(s)
	d := q.Receive(s, 1)[0]
	id := d.Native.(core.Identifier).JobID()
	q.Done(s, d)
	return id
}

func TestARecreatedTopicGivesItsPositionsNewIDs(t *testing.T) {
	t.Parallel()
	q := asForeign(testqueue.NewInAnyTier(t, 1, kafka.Options{}))
	created := time.Now()
	produce := func() {
		r := event(q.Topic, "k", []byte("{}"))
		r.Timestamp = created
		q.ProduceFresh(r)
	}
	produce()
	before := finishNext(q)
	q.DeleteTopic(q.Topic)
	q.Server.AddTopic(t, q.Topic, 1)
	produce()
	if finishNext(q) == before {
		t.Errorf("two records have the id %s", before)
	}
}

func TestAPartitionThatAnEarlierReleaseHasBegunKeepsItsIDs(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{})
	q.Push(0, "{}", "{}")
	metadata, _ := (&offsets.Metadata{Owner: [8]byte{7}}).Encode(1)
	commits := kadm.Offsets{}
	commits.Add(kadm.Offset{Topic: q.Topic, At: 1, LeaderEpoch: -1, Metadata: metadata})
	testqueue.Eventually(t, "the offset is committed", func() bool {
		return q.Admin.CommitAllOffsets(t.Context(), q.Options.Group, commits) == nil
	})
	for offset := 1; offset <= 2; offset++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s/0/%d", q.Topic, offset))
		got := finishNext(q)
		if want := fmt.Sprintf("job_%x", sum[:12]); got != want {
			t.Errorf("offset %d has the id %s, want %s", offset, got, want)
		}
		q.Push(0, "{}")
	}
}

func TestADerivedIDIsTheSameInPeekInRetriesAndInTheDeadLetter(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{})
	q.Produce(event(q.Topic, "", []byte("{}")))
	stored, err := q.NewDriver().Peek(t.Context(), q.Binding(), 1)
	if err != nil {
		t.Fatal(err)
	}
	peeked, err := core.Parser{Queue: q.Topic, Decoder: q.Decoder}.Parse(t.Context(), stored[0].Delivery())
	if err != nil {
		t.Fatal(err)
	}
	var runs journal
	q.StartWorker(runs.handler(failUntilReplayed), twoAttempts)
	ids := append(idsOf(runs.await(t, 2)), replayAll(q, 1)[0].ID, runs.await(t, 3)[2].ID)
	for _, id := range ids {
		if id != peeked.ID {
			t.Fatalf("peek shows %s, but the job has the ids %v", peeked.ID, ids)
		}
	}
}
