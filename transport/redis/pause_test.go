package redis

import (
	"context"
	"testing"

	"github.com/goconsumer/consumer/core"
)

func TestPauseAppliesToCurrentAndLaterWorkers(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var runs runCounter
	note := func(_ context.Context, j *core.Job) error {
		runs.note(j.ID)
		return nil
	}
	workers := []*worker{w.work(Options{}, note), w.work(Options{}, note)} // with 15 s leases, the wake-up comes before a renewal
	driver := w.driver(Options{})
	become := func(what string, paused bool) {
		t.Helper()
		w.eventually(what, func() bool {
			for _, worker := range workers {
				if s := worker.engine.Status(); !s.Ready || s.Paused != paused {
					return false
				}
			}
			return true
		})
	}
	w.blocked(2)
	if err := driver.PauseQueue(t.Context(), binding(), true); err != nil {
		t.Fatal(err)
	}
	become("both are paused", true)
	w.push(jobs(20)...)
	workers = append(workers, w.work(Options{}, note))
	become("one that started later is paused too", true)
	// A BLMOVE that began before the pause can still take a job, which its worker then requeues.
	w.eventually("the queue is paused with all its jobs", func() bool {
		stats, err := driver.Inspect(t.Context(), binding())
		if err != nil {
			t.Fatal(err)
		}
		return stats.Paused != nil && *stats.Paused && *stats.Ready == 20 && *stats.InFlight == 0
	})
	if n := runs.distinct(); n != 0 {
		t.Errorf("%d jobs ran while the queue was paused", n)
	}
	if err := driver.PauseQueue(t.Context(), binding(), false); err != nil {
		t.Fatal(err)
	}
	become("all work again", false)
	w.eventually("all jobs have run", func() bool { return runs.distinct() == 20 })
	if n := w.raw.Exists(t.Context(), "dq:paused:{orders}").Val(); n != 0 {
		t.Error("the key of the pause is still there")
	}
}

func TestASourceIsPausedWhenItOpens(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.Set(t.Context(), w.keys.Paused, "yes", 0)
	for range 10 { // a check in the background would sometimes be quick enough
		_, notices := w.open(Options{})
		status := notices.now()
		if !status.Paused {
			t.Fatalf("the status before the first claim is %+v", status)
		}
	}
}

func TestExternalPauseIsSeenAtTheNextRenewal(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	worker := w.work(quick, func(context.Context, *core.Job) error { return nil })
	w.eventually("it works", func() bool { return worker.engine.Status().Ready })
	w.raw.Set(t.Context(), w.keys.Paused, "yes", 0)
	w.eventually("it is paused", func() bool { return worker.engine.Status().Paused })
	w.raw.Del(t.Context(), w.keys.Paused)
	w.eventually("it works again", func() bool { s := worker.engine.Status(); return s.Ready && !s.Paused })
}
