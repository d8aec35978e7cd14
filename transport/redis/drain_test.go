package redis

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// drainJobs drains the queue and returns its jobs.
func (w *fixture) drainJobs(limit int) (got []transport.StoredJob) {
	w.Helper()
	if err := w.driver(Options{}).Drain(w.Context(), binding(), limit, func(batch []transport.StoredJob) error {
		got = append(got, batch...)
		return nil
	}); err != nil {
		w.Fatal(err)
	}
	return got
}

func TestDrainKeepsOrderPriorityAndDueTimes(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	ready, due := jobs(script.MaxBatch+10), time.Now().Add(time.Hour).Truncate(time.Millisecond)
	w.push(ready...)
	w.pushTo(w.keys.Ready+":high", job("urgent"))
	w.raw.ZAdd(t.Context(), w.keys.Delay, z(float64(due.UnixMilli()), job("later")), z(math.Inf(1), job("never")))
	if got := w.drainJobs(1); len(got) != 1 || !contains(string(got[0].Body), "urgent", `"priority":"high"`) {
		t.Fatalf("with limit 1: %v", got)
	}
	got := w.drainJobs(0)
	if len(got) != len(ready)+2 {
		t.Fatalf("moved %d jobs", len(got))
	}
	for i, want := range ready {
		if string(got[i].Body) != want || !got[i].Due.IsZero() {
			t.Fatalf("job %d is %v", i, got[i])
		}
	}
	if later, never := got[len(ready)].Due, got[len(ready)+1].Due; later.Before(due) || later.Sub(due) > waitTimeout || never.Before(later) {
		t.Errorf("due at %s and %s, want %s and later", later, never, due)
	}
	w.wantKeys()
}

func TestDrainKeepsJobsThatTheTargetRejects(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.push(job("ready"))
	w.raw.ZAdd(t.Context(), w.keys.Delay, z(1e13, job("delayed")))
	for _, id := range []string{"ready", "delayed"} {
		err := w.driver(Options{}).Drain(t.Context(), binding(), 0, func([]transport.StoredJob) error { return core.ErrTooLarge })
		if got := w.drainJobs(1); !errors.Is(err, core.ErrTooLarge) || len(got) != 1 || string(got[0].Body) != job(id) {
			t.Errorf("%s: %v, then %v", id, err, got)
		}
	}
}

func TestDrainTakesOverAnUnfinishedBatch(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.push(jobs(3)...)
	var second []transport.StoredJob
	err := w.driver(Options{Lease: time.Hour}).Drain(t.Context(), binding(), 0, func([]transport.StoredJob) error {
		second = w.drainJobs(0)
		return nil
	})
	if len(second) != 3 || err == nil || !contains(err.Error(), "another move") {
		t.Errorf("the second drain got %d jobs, and the first returned %v", len(second), err)
	}
}

func TestDelayedJobDoesNotFallDueWhileADrainStoresIt(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	due := float64(time.Now().UnixMilli())
	w.raw.ZAdd(t.Context(), w.keys.Delay, z(due, job("due")))
	score := func() float64 { return w.raw.ZScore(t.Context(), w.keys.Delay, job("due")).Val() }
	err := w.driver(Options{}).Drain(t.Context(), binding(), 0, func(batch []transport.StoredJob) error {
		if score() <= float64(time.Now().UnixMilli()) || batch[0].Due.After(time.Now().Add(time.Second)) {
			t.Errorf("workers see the score %f, and the target gets %s", score(), batch[0].Due)
		}
		return core.ErrTooLarge
	})
	if !errors.Is(err, core.ErrTooLarge) || score() != due {
		t.Errorf("after %v the score is %f, want %f", err, score(), due)
	}
}
