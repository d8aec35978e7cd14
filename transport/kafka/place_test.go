package kafka

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// cut tells a source what the client says when a log was cut.
func (w *world) cut(s *source, at int64) {
	s.jobs.hearError(w.topic, 0, &kgo.ErrDataLoss{Topic: w.topic, Partition: 0, ConsumedTo: at + 1, ResetTo: at})
}

func refs(ds []*core.Delivery) []string {
	out := make([]string, len(ds))
	for i, d := range ds {
		out[i] = d.Ref
	}
	return out
}

func TestWhatIsUnfinishedBelowACutRunsAndWhatIsThereFromTheCutOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, jobs(10)...)
	s, n, _ := w.open()
	ds := w.receive(s, 10)
	w.done(s, ds[0], ds[2], ds[5], ds[8])
	w.cut(s, 6)
	again := w.receive(s, 7)
	if got, want := refs(again), refs([]*core.Delivery{ds[1], ds[3], ds[4], ds[6], ds[7], ds[8], ds[9]}); !slices.Equal(got, want) {
		t.Errorf("after the cut %v came, want %v", got, want)
	}
	for _, d := range again {
		if d.Found.N != 0 {
			t.Errorf("%s was found %d times, want none: nobody vanished", d.Ref, d.Found.N)
		}
	}
	if errs := w.settle(s, finished(ds[1])...); !errors.Is(errs[0], core.ErrStale) {
		t.Errorf("the answer to what was handed out before is %v, want ErrStale", errs[0])
	}
	if !w.log.has("level=ERROR", "kafka.offset", "partition=0", "cut at offset 6", "goes_on_at=1") {
		t.Errorf("no error tells of the cut: %s", &w.log.text)
	}
	w.done(s, again...)
	w.push(0, job("later"))
	w.done(s, w.receive(s, 1)...)
	if got, _ := w.committed(w.topic, 0); got.Base != 11 || len(got.Runs) != 0 {
		t.Errorf("committed is %+v, want 11", got)
	}
	eventually(t, "the source is ready", func() bool { return n.now().Ready })
}

func TestWhatIsHeldBelowACutKeepsItsPlaceAndItsAttempt(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{RetryOrder: RetryStrict})
	w.order = core.OrderingPartition
	w.push(0, jobs(3)...)
	s, _, _ := w.open()
	first := w.receive(s, 1)[0]
	next, err := core.Decode(first.Body)
	if err != nil {
		t.Fatal(err)
	}
	next.Attempt = 3
	w.mustSettle(s, core.Settlement{D: first, Verdict: core.VerdictRetry, Next: next.Append(nil), Delay: 500 * time.Millisecond})
	w.cut(s, 2)
	ds := w.receive(s, 1)
	if ds[0].Ref != first.Ref || ds[0].Attempt != 3 {
		t.Errorf("%s came first, in attempt %d; want %s in attempt 3", ds[0].Ref, ds[0].Attempt, first.Ref)
	}
	for offset := range 3 {
		if ds[0].Ref != message.Ref(&kgo.Record{Topic: w.topic, Offset: int64(offset)}) {
			t.Errorf("%s came as number %d", ds[0].Ref, offset)
		}
		if w.done(s, ds...); offset < 2 {
			ds = w.receive(s, 1)
		}
	}
}

func TestALeaderThatDoesNotKnowThePlaceForAMomentLosesNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, jobs(4)...)
	s, n, _ := w.open()
	ds := w.receive(s, 4)
	w.done(s, ds[1])
	s.jobs.hearError(w.topic, 0, kerr.OffsetOutOfRange)
	eventually(t, "the place is found", func() bool { return w.log.has("kafka.offset", "goes_on_at=4") })
	w.push(0, job("later"))
	later := w.receive(s, 1)
	if got, _ := w.committed(w.topic, 0); got.Base != 0 || !slices.Equal(got.Runs, []offsets.Range{{From: 1, To: 2}}) {
		t.Errorf("committed is %+v, want 0 and 1", got)
	}
	w.done(s, ds[0], ds[2], ds[3], later[0])
	if got, _ := w.committed(w.topic, 0); got.Base != 5 {
		t.Errorf("committed is %+v, want 5", got)
	}
	eventually(t, "the source is ready", func() bool { return n.now().Ready })
}
