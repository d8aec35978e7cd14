package checkpoint

import (
	"context"
	"log/slog"
	"testing"

	"github.com/goconsumer/consumer/internal/state/writer"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestOutageKeepsEveryRunningCheckpointAndABoundedShareOfTheOthers(t *testing.T) {
	t.Parallel()
	const kept = 100
	value := make([]byte, maxDelayedBytes/kept-entryOverhead)
	var entries []*entry
	for i := range 4 * kept {
		e := &entry{closed: i%2 == 0}
		e.latest.Value = value
		e.latest.Saves = 1
		entries = append(entries, e)
	}
	w := newSaver(closedWriter(t), nil, nil)
	w.requeue(entries)
	byClosed := map[bool]int{}
	for e := range w.pending {
		byClosed[e.closed]++
	}
	if byClosed[false] != 2*kept || byClosed[true] != kept {
		t.Errorf("%d running and %d ended runs are pending, want %d and %d", byClosed[false], byClosed[true], 2*kept, kept)
	}
}

func TestACancelledCallIsNotLoggedAsAnOutage(t *testing.T) {
	t.Parallel()
	var log sim.Log
	w := newSaver(closedWriter(t), func() (store, error) { return nil, context.Canceled }, slog.New(slog.NewTextHandler(&log, nil)))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := w.remove(ctx, nil)
	if err == nil || log.Count("checkpoint.unavailable") != 0 {
		t.Errorf("the error is %v, and the log is:\n%s", err, &log)
	}
}

// closedWriter leaves the writes to the test.
func closedWriter(t *testing.T) *writer.Writer {
	w := writer.New()
	testenv.Must(t, w.Close(t.Context()))
	return w
}
