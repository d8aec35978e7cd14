package kafka

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport"
)

// drainJobs drains the queue and returns its jobs.
func (w *world) drainJobs(limit int) []transport.StoredJob {
	w.Helper()
	var batches [][]transport.StoredJob
	err := w.driver().Drain(w.Context(), w.binding(), limit, func(batch []transport.StoredJob) error {
		batches = append(batches, batch)
		return nil
	})
	if err != nil {
		w.Fatal(err)
	}
	return slices.Concat(batches...)
}

func TestDrainMovesExactlyTheUnfinishedJobs(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{"relaxed": {}, "strict": {RetryOrder: RetryStrict, Protocol: ProtocolNext}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1, o)
			w.order = core.OrderingKey
			w.pushKeyed("a", "b", "c")
			s, _, _ := w.open()
			ds, due := w.expect(s, "a", "b", "c"), time.Now().Add(time.Hour)
			w.done(s, ds[1])
			w.mustSettle(s, retried(t, ds[2], 2, time.Hour))
			reject := func([]transport.StoredJob) error { return core.ErrTooLarge }
			if err := w.driver().Drain(t.Context(), w.binding(), 0, reject); err == nil || !strings.Contains(err.Error(), "stop its workers") {
				t.Fatalf("with a running worker: %v", err)
			}
			w.close(s)
			if err := w.driver().Drain(t.Context(), w.binding(), 0, reject); !errors.Is(err, core.ErrTooLarge) {
				t.Fatalf("with a failing target: %v", err)
			}
			if got := w.drainJobs(1); len(got) != 1 || string(got[0].Body) != job("a") || got[0].Key != "a" || !got[0].Due.IsZero() {
				t.Fatalf("with limit 1: %s", got)
			}
			got := w.drainJobs(0)
			if len(got) != 1 || got[0].Key != "c" || !strings.Contains(string(got[0].Body), `"attempt":2`) || got[0].Due.Before(due) {
				t.Fatalf("the retry: %s", got)
			}
			w.push(0, jobs(2500)...)
			if n := len(w.drainJobs(0)); n != 2500 {
				t.Errorf("moved %d of 2500 jobs", n)
			}
			if stats, err := w.driver().Inspect(t.Context(), w.binding()); err != nil || *stats.Ready != 0 || *stats.Delayed != 0 {
				t.Errorf("jobs are left: %v", err)
			}
		})
	}
}

func TestImportedDeadLettersKeepTheirDetails(t *testing.T) {
	t.Parallel()
	store, err := driverAt(t, "kafka://"+fake(t), Options{}).OpenDeadLetters(t.Context(), ordersBinding())
	if err != nil {
		t.Fatal(err)
	}
	large, _ := core.Decode([]byte(job("a")))
	records := []*core.DeadRecord{
		{Job: large, Reason: core.ReasonTooLarge, Error: "e", At: time.Unix(1720764000, 0), Source: "old/0/7"},
		{Raw: []byte("not json"), Reason: core.ReasonMalformed, At: time.Unix(1720764001, 0)},
	}
	if errs := store.(core.DeadSink).Store(t.Context(), records); errs != nil {
		t.Fatal(errs)
	}
	var got []byte
	err = deadletter.Select(t.Context(), store, deadletter.Filter{}, func(e *deadletter.Entry) error {
		got = append(got, e.Stored...)
		return nil
	})
	if want := deadletter.Append(deadletter.Append(nil, records[0]), records[1]); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
