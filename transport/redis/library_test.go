package redis

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/internal/testenv/sdkgen"
	"github.com/goconsumer/consumer/transport/redis/internal/library"
)

// libraryFixture is a queue in which a-0 waits for its retry, b-0 runs, a-1, b-1 and c-0 are ready, and c-1 is delayed.
type libraryFixture struct {
	*fixture
	script  string
	change  func(*core.Binding)
	source  *source
	running *core.Delivery
}

// onEachLayout runs a test with a script in the form that the libraries get.
func onEachLayout(t *testing.T, script string, test func(w libraryFixture)) {
	t.Parallel()
	script = sdkgen.Lua(script)
	for name, change := range map[string]func(*core.Binding){"plain": func(*core.Binding) {}, "fair": fair, "ordered": ordered} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := libraryFixture{fixture: newFixture(t), script: script, change: change}
			w.publishKeyed(change, "a-0")
			w.source, _ = w.open(Options{}, change)
			failed := w.receive(w.source, 1)[0]
			w.settle(w.source, core.Settlement{D: failed, Verdict: core.VerdictRetry, Next: failed.Body, Delay: time.Hour, StaysFirst: name == "ordered"})
			w.publishKeyed(change, "b-0")
			w.running = w.receive(w.source, 1)[0]
			w.publishKeyed(change, "a-1", "b-1", "c-0")
			// Other programs write due times in seconds.
			w.raw.ZAdd(w.Context(), w.keys.Delay, goredis.Z{Member: keyedJob("c-1"), Score: float64(time.Now().Add(time.Hour).Unix())})
			test(w)
		})
	}
}

func (w libraryFixture) call(operation, args string) any {
	w.Helper()
	reply, err := w.raw.Eval(w.Context(), w.script, []string{w.keys.Ready}, "dq", "{"+queue+"}", operation, args).Result()
	if err != nil {
		w.Fatal(err)
	}
	return reply
}

func (w libraryFixture) ids(operation, args string) (ids []string) {
	w.Helper()
	for _, body := range texts(w.call(operation, args).([]any)) {
		ids = append(ids, keyqueue.JobID([]byte(body)))
	}
	return ids
}

// wantJobs compares the library's list and count of one kind, and the driver's count, with sorted ids.
func (w libraryFixture) wantJobs(kind string, want ...string) {
	w.Helper()
	stats, err := w.driver(quick).Inspect(w.Context(), binding(w.change))
	var counts map[string]any
	if err == nil {
		err = json.Unmarshal([]byte(w.call("count", `{"plainLevel":"normal"}`).(string)), &counts)
	}
	if err != nil {
		w.Fatal(err)
	}
	byDriver := map[string]int64{"waiting": *stats.Ready, "delayed": *stats.Delayed, "active": *stats.InFlight}[kind]
	listed := w.ids("list", `{"kind":"`+kind+`"}`)
	slices.Sort(listed)
	if !slices.Equal(listed, want) || counts[kind] != float64(len(want)) || byDriver != int64(len(want)) {
		w.Errorf("%s: the library lists %q and counts %v, and the driver counts %d; want %q", kind, listed, counts[kind], byDriver, want)
	}
}

// wantKeysToGoOn expects that only the running job is left.
func (w libraryFixture) wantKeysToGoOn() {
	w.Helper()
	w.wantJobs("waiting")
	w.wantJobs("delayed")
	w.wantJobs("active", "b-0")
	w.publishKeyed(w.change, "a-9", "b-9")
	w.settleAll(w.source, core.VerdictDone, w.running)
	w.settleAll(w.source, core.VerdictDone, w.receiveIDs(w.source, "a-9", "b-9")...)
	w.wantNoGroups()
}

func TestALibraryCountsListsAndClearsWhatTheDriverHasStored(t *testing.T) {
	onEachLayout(t, library.QueueScript(), func(w libraryFixture) {
		w.wantJobs("waiting", "a-1", "b-1", "c-0")
		w.wantJobs("delayed", "a-0", "c-1")
		w.wantJobs("active", "b-0")
		all := w.ids("list", `{"kind":"waiting","oldestFirst":true}`)
		newest := w.ids("list", `{"kind":"waiting","limit":2}`)
		if !slices.Equal(newest, []string{all[2], all[1]}) {
			w.Errorf("the last two of %q are %q", all, newest)
		}
		fronts := w.ids("fronts", "{}")
		if !slices.Contains(fronts, "a-1") || slices.Contains(fronts, "a-0") {
			w.Errorf("the candidates for the oldest waiting job are %q", fronts)
		}
		queues := slices.Compact(texts(w.call("queues", "{}").([]any)))
		cleared := w.call("clear", "{}")
		if !slices.Equal(queues, []string{queue}) || cleared != int64(5) {
			w.Errorf("found the queues %q, and cleared %d jobs", queues, cleared)
		}
		w.wantKeysToGoOn()
	})
}

func TestALibraryDrainsALargeQueueAndSparesItsRetries(t *testing.T) {
	onEachLayout(t, library.RecordsScript(), func(w libraryFixture) {
		var ids []string
		for i := range 700 {
			ids = append(ids, fmt.Sprint("a-", i+10), fmt.Sprint("key", i, "-0"))
		}
		w.publishKeyed(w.change, ids...)
		w.wantJobs("waiting", slices.Sorted(slices.Values(append(ids, "a-1", "b-1", "c-0")))...)
		w.eventually("the waiting jobs are drained", func() bool { return w.call("drain", "{}") == int64(0) })
		w.wantJobs("waiting")
		w.wantJobs("delayed", "a-0", "c-1")
		w.eventually("the delayed jobs are drained", func() bool { return w.call("drain", `{"delayed":true}`) == int64(0) })
		w.wantKeysToGoOn()
	})
}

func TestAKeyGoesOnAfterALibraryHasErasedItsRetry(t *testing.T) {
	onEachLayout(t, library.RecordsScript(), func(w libraryFixture) {
		args := map[string]any{"tokens": []string{"a-0:", "b-1:", "c-0:", "c-1:"}}
		w.eventually("the search ends", func() bool {
			encoded, _ := json.Marshal(args)
			args["cursor"] = w.call("erase_messages", string(encoded)).([]any)[0]
			return args["cursor"] == nil
		})
		w.settleAll(w.source, core.VerdictDone, w.receiveIDs(w.source, "a-1")...)
		w.wantKeysToGoOn()
	})
}
