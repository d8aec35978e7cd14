package schedule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

var testShard = shard{Queue: `a "queue" {x}`}

// addOverdue stores a schedule with one missed tick, at the epoch's first multiple of 50 years.
func addOverdue(t *testing.T, c catalog, name string) {
	t.Helper()
	r, err := newRecord(schedule.Schedule{Name: name, Every: 50 * 365 * 24 * time.Hour, Process: "p", Type: "t", Payload: json.RawMessage(`{"n":12345678901234567890,"s":"<é>"}`)})
	testenv.Must(t, err)
	r.Shard = testShard
	testenv.Must(t, c.save(t.Context(), nil, &r))
}

func edit(t *testing.T, c catalog, name string, change func(*record)) {
	t.Helper()
	testenv.Must(t, c.modify(t.Context(), name, func(old *record, _ time.Time) error {
		r := *old
		change(&r)
		return c.save(t.Context(), old, &r)
	}))
}

func TestChangesDuringAPublishAreKeptAndRepeatNoTick(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		c, ctx := catalog{store: storeOn(store)}, t.Context()
		for _, name := range []string{"changed", "deleted", "paused", "same"} {
			addOverdue(t, c, name)
		}
		var published []string
		d := &dispatcher{catalog: c, shard: testShard.String(), shadowed: func(string) bool { return false }, log: slog.New(slog.DiscardHandler)}
		d.checkPause = func(context.Context) (time.Time, error) { return time.Time{}, nil }
		d.publish = func(_ context.Context, jobs []core.Outgoing) []error {
			for _, out := range jobs {
				published = append(published, out.Job.ID+string(out.Job.Payload))
			}
			edit(t, c, "changed", func(r *record) { r.Type = "new" })
			edit(t, c, "paused", func(r *record) { r.Paused = true })
			testenv.Must(t, c.modify(ctx, "deleted", func(old *record, _ time.Time) error { return c.delete(ctx, old) }))
			return nil
		}
		d.drain(ctx)
		d.drain(ctx)
		if len(published) != 4 || published[0] != `sched_changed_20191220T000000Z{"n":12345678901234567890,"s":"<é>"}` {
			t.Errorf("published %v", published)
		}
		left, _, err := c.store.load(ctx, "changed", "deleted", "paused", "same")
		if err != nil || len(left) != 3 || left[0].Type != "new" || !left[1].Paused || slices.ContainsFunc(left, func(r record) bool { return r.lastRun == 0 }) {
			t.Errorf("left %+v, %v", left, err)
		}
		if due, err := c.store.poll(ctx, time.Second); err != nil || len(due.shards) > 0 {
			t.Errorf("still due: %v, %v", due, err)
		}
	})
}

func TestLeaseExcludesOthersUntilItExpires(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		c, ctx := catalog{store: storeOn(store)}, t.Context()
		take := func(owner string) int {
			found, _, err := c.store.lease(ctx, lease{shard: testShard.String(), owner: owner}, 10)
			testenv.Must(t, err)
			return len(found)
		}
		addOverdue(t, c, "s")
		due, err := c.store.poll(ctx, 0)
		if err != nil || len(due.shards) != 1 || due.shards[0].name != testShard.String() || due.shards[0].wait >= 0 {
			t.Fatalf("poll: %v, %v", due, err)
		}
		if take("crashed") != 1 || take("second") != 1 {
			t.Fatal("an expired lease was not taken over")
		}
		testenv.Must(t, c.store.renew(ctx, lease{shard: testShard.String(), owner: "second", duration: 10 * time.Minute}, []string{"s"}))
		testenv.Must(t, c.store.finish(ctx, lease{shard: testShard.String(), owner: "crashed"}, []outcome{{name: "s", progress: progress{revision: "any"}}}))
		edit(t, c, "s", func(r *record) { r.Type = "new" })
		if take("third") != 0 {
			t.Error("a renewed lease was lost")
		}
	})
}

func TestSaveChecksRevisionAndLimitsAndSurvivesALostReply(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		c := catalog{store: storeOn(store)}
		save := func(name, id, shard string) error {
			return c.afterWrite(c.store.save(t.Context(), revision{name: name, id: id, summary: "{}", content: "{}", shard: shard, maxSchedules: 2, maxShards: 1}))
		}
		testenv.Must(t, save("a", "r1", "shard"))
		testenv.Must(t, save("a", "r1", "shard"))
		if err := save("a", "r2", "shard"); !errors.Is(err, errConflict) {
			t.Errorf("stale revision: %v", err)
		}
		if err := save("b", "r3", "other"); !strings.Contains(fmt.Sprint(err), "queues with active") {
			t.Errorf("second shard: %v", err)
		}
		testenv.Must(t, save("b", "r4", "shard"))
		if err := save("c", "r5", "shard"); !strings.Contains(fmt.Sprint(err), "delete some first") {
			t.Errorf("third schedule: %v", err)
		}
		if listed, err := c.store.scan(t.Context(), 1, 10); !slices.Equal(listed, []listing{{name: "b", number: 2}}) {
			t.Errorf("listed %v, %v", listed, err)
		}
	})
}

func TestDeletingTheLastScheduleLeavesNothing(t *testing.T) {
	t.Parallel()
	for _, backend := range []*sim.Store{sim.NewScriptStore(), sim.NewTableStore()} {
		c := catalog{store: storeOn(state.New(backend, slog.Default()))}
		addOverdue(t, c, "s")
		edit(t, c, "s", func(r *record) { r.Shard.Queue = "other" })
		testenv.Must(t, c.modify(t.Context(), "s", func(old *record, _ time.Time) error { return c.delete(t.Context(), old) }))
		left := backend.Snapshot()
		if len(left) > 0 {
			t.Errorf("left %v", left)
		}
	}
}

func TestPauseOfAConfigSchedule(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		var got []string
		for _, action := range []pauseAction{readPause, endPause, setPause, readPause, endPause, readPause} {
			paused, resumed, err := storeOn(store).pause(t.Context(), "s", action)
			testenv.Must(t, err)
			got = append(got, fmt.Sprint(paused, resumed > 1e12))
		}
		if want := "false false,false false,true false,true false,false true,false true"; strings.Join(got, ",") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	})
}

func FuzzShardNameRoundTrips(f *testing.F) {
	f.Add("", "a b\n\"\xff`", true, false)
	f.Add("p", "", false, false)
	f.Add("p", "q postgres", false, true)
	f.Fuzz(func(t *testing.T, process, queue string, onRedis, onPostgres bool) {
		want := shard{Process: process, Queue: queue, OnRedis: onRedis, OnPostgres: onPostgres}
		if got, err := parseShard(want.String()); got != want || err != nil {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	})
}

func FuzzCursorIsRefusedOrInRange(f *testing.F) {
	for _, seed := range []string{"c", "c-1", "c9007199254740991", "r7", "r1e3", "x1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, cursor string) {
		if index, number, err := checkQuery(schedule.Query{Cursor: cursor}); err == nil && (index < 0 || number < -1) {
			t.Errorf("got %d and %d", index, number)
		}
	})
}
