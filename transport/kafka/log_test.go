package kafka_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// pushHourly produces one job an hour, the last of them an hour ago. The first letter of an id is its key.
func pushHourly(q *testqueue.Queue, ids string) {
	q.Helper()
	records := jobRecords(q.Topic, 0, ids)
	for i, id := range strings.Fields(ids) {
		records[i].Key = []byte(id[:1])
		records[i].Timestamp = time.Now().Add(time.Duration(i-len(records)) * time.Hour)
	}
	q.Produce(records...)
}

func minutesAgo(n time.Duration) time.Time { return time.Now().Add(-n * time.Minute) }

func TestANewGroupStartsAtATimeOnlyOnce(t *testing.T) {
	t.Parallel()
	for _, start := range []string{"150m", minutesAgo(150).Format(time.RFC3339)} {
		q := testqueue.New(t, 1, kafka.Options{Start: kafka.Start(start)})
		pushHourly(q, "a b c d")
		expectPeek(q, 9, "c d")
		s, _, _ := q.Open()
		q.Done(s, q.Expect(s, "c", "d")[0])
		q.Close(s)
		q.Options.Start = "1m"
		s, _, _ = q.Open()
		q.Expect(s, "d")
	}
}

func TestPeekSinceShowsFinishedRecords(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	pushHourly(q, "a b c d")
	s, _, _ := q.Open()
	q.Done(s, q.Expect(s, "a", "b", "c", "d")...)
	for want, since := range map[string]time.Time{"c d": {}, "b c": minutesAgo(210), "a b": time.Unix(-1, 0), "": minutesAgo(1)} {
		jobs, err := q.NewDriver().PeekSince(t.Context(), q.Binding(), since, 2)
		got := strings.Join(storedIDs(q, jobs), " ")
		if err != nil || got != want {
			t.Errorf("since %s, peek shows %q, want %q: %v", since, got, want, err)
		}
	}
}

func TestARewindRunsFinishedRecordsAgainBeforeAStrictRetryOfTheirKey(t *testing.T) {
	t.Parallel()
	q := testqueue.NewInAnyTier(t, 1, kafka.Options{RetryOrder: core.RetryStrict})
	q.Ordering = core.OrderingKey
	pushHourly(q, "old a1 a2 b")
	s, _, _ := q.Open()
	for range 4 {
		d := q.Receive(s, 1)[0]
		if strings.HasSuffix(d.Ref, "/2") {
			q.MustSettle(s, testqueue.Retry(t, d, 2, time.Hour))
			continue
		}
		q.Done(s, d)
	}
	d := q.NewDriver()
	_, err := d.Rewind(t.Context(), q.Binding(), minutesAgo(210), nil)
	if !errors.Is(err, brokerops.ErrQueueInUse) {
		t.Errorf("beside a worker, a rewind returns %v", err)
	}
	q.Close(s)

	errStore := errors.New("the store is down")
	_, err = d.Rewind(t.Context(), q.Binding(), minutesAgo(210), func([]transport.StoredJob) error { return errStore })
	counted, countErr := d.CountFinished(t.Context(), q.Binding(), minutesAgo(210))
	if !errors.Is(err, errStore) || countErr != nil || counted != 2 {
		t.Fatalf("after %v, %d records are finished: %v", err, counted, countErr)
	}
	var prepared []string
	rewound, err := d.Rewind(t.Context(), q.Binding(), minutesAgo(210), func(jobs []transport.StoredJob) error {
		prepared = append(prepared, storedIDs(q, jobs)...)
		return nil
	})
	if err != nil || rewound != 2 || !slices.Equal(prepared, []string{"a1", "b"}) {
		t.Fatalf("rewound %d records and prepared %v: %v", rewound, prepared, err)
	}
	s, _, _ = q.Open()
	q.Done(s, q.Expect(s, "a1", "b")...)
	q.Expect(s, "a2")
}

func TestARewindNeverSkipsARecord(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	pushHourly(q, "a b c")
	_, err := q.NewDriver().Rewind(t.Context(), q.Binding(), minutesAgo(90), nil)
	if err == nil || !strings.Contains(err.Error(), "set kafka.start") {
		t.Errorf("without offsets, a rewind returns %v", err)
	}
	s, _, _ := q.Open()
	ds := q.Expect(s, "a", "b", "c")
	q.Done(s, ds[0], ds[2])
	q.Close(s)
	for _, c := range []struct {
		to      time.Time
		waiting string
	}{{time.Now().Add(time.Hour), "b"}, {minutesAgo(90), "b c"}} {
		_, err = q.NewDriver().Rewind(t.Context(), q.Binding(), c.to, nil)
		if err != nil {
			t.Fatal(err)
		}
		expectPeek(q, 9, c.waiting)
	}
}
