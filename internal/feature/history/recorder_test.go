package history

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

var discard = slog.New(slog.DiscardHandler)

type closableRecorder struct {
	*recorder
	close func(context.Context) error
}

func recorderOn(t *testing.T, shared *state.Store) closableRecorder {
	w := writer.New()
	t.Cleanup(func() { w.Close(context.Background()) })
	return closableRecorder{newRecorder(w, func() (store, bool, error) { return storeOn(shared), true, nil }, discard), w.Close}
}

func readRange(t *testing.T, store *state.Store, resolution int, q Query, processes ...string) Timeline {
	t.Helper()
	timeline, err := read(t.Context(), storeOn(store), resolutions[resolution], processes, q)
	if err != nil {
		t.Fatal(err)
	}
	return timeline
}

// newStore returns a store in memory, and the backend that injects its faults.
func newStore() (*sim.Store, *state.Store) {
	backend := sim.NewStore()
	return backend, state.New(backend, discard)
}

func TestWritersAreMergedOnEveryBackend(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		const process, rounds, types = "}odd{ name", 12, 8
		for _, writer := range []string{"a", "b"} {
			var b buffer
			for round := range rounds {
				c := newCounter()
				c.listen(finished("common", core.OutcomeRequeued))
				for i := range types {
					c.listen(finished("rare "+strconv.Itoa(round*types+i), core.OutcomeSuccess))
				}
				b.push(time.Now().Add(-10*time.Second), c.take())
			}
			for w, ok := b.next(); ok; w, ok = b.next() {
				if err := errors.Join(storeOn(store).add(t.Context(), process, writer, w), storeOn(store).add(t.Context(), process, writer, w)); err != nil {
					t.Fatal(err)
				}
				b.confirm()
			}
		}
		sample := Backlog{Ready: new(int64(7)), DeadLetters: new(int64(0))}
		_, unclaimed := storeOn(store).claimSamples(t.Context(), []string{process, "idle"})
		testenv.Must(t, unclaimed)
		testenv.Must(t, storeOn(store).addSamples(t.Context(), map[string]Backlog{process: sample, "idle": sample}))
		for i := range resolutions {
			got := readRange(t, store, i, Query{ByType: true}, process, "idle")
			var byType int64
			for _, row := range got.Types {
				byType += row.Completed
			}
			if got.Total.Completed != 2*rounds*types || byType != got.Total.Completed || got.Total.Failed != 2*rounds || *got.Total.WaitSeconds != 1 {
				t.Errorf("%s: total %+v, %d by type", got.Range, got.Total, byType)
			}
			if one := readRange(t, store, i, Query{Type: "common"}, process); one.Total.Failed != 2*rounds || one.Total.Completed != 0 {
				t.Errorf("%s: one type has %+v", got.Range, one.Total)
			}
		}
		var ready int64
		for _, p := range readRange(t, store, 1, Query{}, process, "idle").Points {
			if p.Ready != nil && p.Delayed == nil && p.DeadLetters != nil {
				ready = max(ready, *p.Ready)
			}
		}
		if ready != 7 && ready != 14 { // a minute can end between the two samples
			t.Errorf("ready is %d", ready)
		}
		live, err := readLive(t.Context(), storeOn(store), []string{"idle", "unreported"})
		if _, ok := live["idle"]; err != nil || !ok || len(live) != 1 {
			t.Errorf("live figures %v, error %v", live, err)
		}
	})
}

func TestLiveRateCoversAllHosts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend, store := newStore()
		hosts := []closableRecorder{recorderOn(t, store), recorderOn(t, store)}
		for i := range 100 {
			for _, r := range hosts {
				r.counter("p").listen(finished("a", core.OutcomeSuccess))
			}
			time.Sleep(100 * time.Millisecond)
			if i == 0 {
				time.Sleep(time.Millisecond) // out of step with the flushes
			}
		}
		if live, err := readLive(t.Context(), storeOn(store), []string{"p"}); err != nil || live["p"].Rate != 20 || *live["p"].RunSeconds != 0.01 {
			t.Errorf("live figures %+v, error %v", live, err)
		}
		time.Sleep(5 * time.Second)
		before := backend.Calls.Load()
		time.Sleep(time.Minute)
		if backend.Calls.Load() != before {
			t.Error("idle hosts call the store")
		}
	})
}

func TestOutageKeepsCountsAndTheirTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend, store := newStore()
		r := recorderOn(t, store)
		const jobs = 2 * maxBatchesPerProcess
		backend.LosesReplies.Store(true)
		for i := range jobs {
			r.counter("p").listen(finished("a", core.OutcomeSuccess))
			time.Sleep(time.Second)
			synctest.Wait()
			backend.Down.Store(i > 3)
		}
		if n := len(r.all()[0].buffer.batches); n > maxBatchesPerProcess {
			t.Errorf("%d batches wait", n)
		}
		backend.Down.Store(false)
		backend.LosesReplies.Store(false)
		time.Sleep(10 * time.Second)
		got := readRange(t, store, 1, Query{}, "p")
		if got.Total.Completed != jobs {
			t.Errorf("%d of %d jobs", got.Total.Completed, jobs)
		}
		for _, p := range got.Points[len(got.Points)-1-jobs/60 : len(got.Points)-1] {
			if p.Completed < 50 || p.Completed > 70 {
				t.Errorf("%d jobs in the minute from %s", p.Completed, p.At)
			}
		}
	})
}

func TestCloseWritesTheRestOrLogsIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend, store := newStore()
		var log strings.Builder
		for _, down := range []bool{true, false} {
			r := recorderOn(t, store)
			r.log = slog.New(slog.NewTextHandler(&log, nil))
			r.counter("p").listen(finished("a", core.OutcomeSuccess))
			backend.Down.Store(down)
			r.close(t.Context())
		}
		if n := readRange(t, store, 1, Query{}, "p").Total.Completed; n != 1 || strings.Count(log.String(), "history.dropped process=p count=1") != 1 {
			t.Errorf("%d jobs, log %q", n, log.String())
		}
	})
}

// onVirtualClock runs a test on the scripts and on the tables.
func onVirtualClock(t *testing.T, test func(*testing.T, *sim.Store, *state.Store)) {
	t.Parallel()
	for name, open := range map[string]func() *sim.Store{"scripts": sim.NewScriptStore, "tables": sim.NewTableStore} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				backend := open()
				test(t, backend, state.New(backend, discard))
			})
		})
	}
}

func TestStorageIsBoundedAndExpires(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, backend *sim.Store, store *state.Store) {
		for i := range 300 {
			w := write{sequence: 1, at: time.Now(), total: "0:1,", types: []string{"type " + strconv.Itoa(i), "0:1,"}}
			if err := storeOn(store).add(t.Context(), "p", strconv.Itoa(i), w); err != nil {
				t.Fatal(err)
			}
		}
		if rows := readRange(t, store, 1, Query{ByType: true}, "p").Types; len(rows) != maxTypes+1 {
			t.Errorf("a bucket has %d types", len(rows))
		}
		for key, value := range backend.Snapshot() {
			if !store.HasTables() && (!strings.HasPrefix(key, "history:{p}:") || strings.Count(value, "0:1,") > maxTypes+50) {
				t.Errorf("%s holds %s", key, value)
			}
		}
		for i, r := range resolutions {
			time.Sleep(time.Until(time.Date(2000, 1, 1, 0, 0, int(r.span), 0, time.UTC)))
			if n := readRange(t, store, i, Query{}, "p").Total.Completed; n != 300 {
				t.Errorf("at the end of %s: %d jobs", r.name, n)
			}
		}
		time.Sleep(4 * time.Hour)
		if len(backend.Snapshot()) > 0 {
			t.Errorf("after a week: %v", backend.Snapshot())
		}
	})
}

func TestBacklogIsThePeakOfItsStep(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, store := newStore()
		for _, ready := range []int64{98, 99, 97} {
			time.Sleep(sampleInterval)
			testenv.Must(t, storeOn(store).addSamples(t.Context(), map[string]Backlog{"p": {Ready: &ready}}))
			time.Sleep(sampleInterval)
		}
		hour, minutes := readRange(t, store, 1, Query{}, "p").Points, readRange(t, store, 0, Query{}, "p").Points
		if peak, last := *hour[len(hour)-2].Ready, *minutes[len(minutes)-1].Ready; peak != 99 || last != 97 {
			t.Errorf("the peak is %d, and the last sample %d", peak, last)
		}
		time.Sleep(time.Minute)
		if points := readRange(t, store, 0, Query{}, "p").Points; points[len(points)-1].Ready != nil {
			t.Error("an old sample is shown as current")
		}
	})
}
