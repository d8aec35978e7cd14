package workflow

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
	"github.com/goconsumer/consumer/tracking"
)

func fanOut(n int) (steps []Step) {
	last := newStep("last")
	for i := range n {
		steps, last.Needs = append(steps, newStep(strconv.Itoa(i))), append(last.Needs, strconv.Itoa(i))
	}
	return append(steps, last)
}

// succeedAll records a result for each job.
func succeedAll(t *testing.T, w *Workflows, bodies [][]byte, result func(i int) string) {
	var events []model.Event
	for i, body := range bodies {
		job, err := core.Decode(body)
		testenv.Must(t, err)
		events = append(events, model.Event{JobRef: jobRefOf(job), Kind: model.EventSucceeded, Value: result(i)})
	}
	testenv.Must(t, w.driver.record(t.Context(), "p", events))
}

func eventually(t *testing.T, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out")
		}
	}
}

func TestLargeWorkflowIsStoredReadAndDeletedInParts(t *testing.T) {
	t.Parallel()
	t.Run("redis", func(t *testing.T) {
		server := testredis.Start(t).Client()
		playLargeWorkflow(t, redisstate.New(server, "test", false), func() int { return int(server.DBSize(t.Context()).Val()) })
	})
	t.Run("memory", func(t *testing.T) {
		db := new(table.Memory)
		playLargeWorkflow(t, state.OnTables(db), func() int { return len(db.Snapshot()) })
	})
}

func playLargeWorkflow(t *testing.T, backend state.Backend, stored func() int) {
	const n, large = 2600, 12
	w, broker := open(t, backend)
	id, _, err := w.Submitter.Submit(t.Context(), Definition{Steps: fanOut(n), Retention: time.Millisecond})
	testenv.Must(t, err)
	eventually(t, func() bool { return len(broker.Held("p").Ready) == n })
	result := func(i int) string {
		if i < large {
			return `"` + strings.Repeat("x", MaxResultSize-2) + `"`
		}
		return "1"
	}
	succeedAll(t, w, broker.Held("p").Ready, result)
	eventually(t, func() bool { return len(broker.Held("p").Ready) == n+1 })

	last, err := core.Decode(broker.Held("p").Ready[n])
	testenv.Must(t, err)
	described, err := (&Run{workflows: w, JobRef: jobRefOf(last), job: last}).Describe(t.Context(), last)
	testenv.Must(t, err)
	inline := rawjson.MemberMap(described.Meta.Get(needsMember))
	count, size := len(inline), len(inline)*MaxResultSize
	for cursor := described.Meta.String(needsNextMember); cursor != ""; {
		page, err := w.Read.Steps(t.Context(), id, model.StepQuery{NeededBy: "last", Results: true, Limit: maxPage, Cursor: cursor})
		testenv.Must(t, err)
		for _, step := range page.Steps {
			count, size = count+1, size+len(step.Result)
		}
		cursor = page.Next
	}
	if count != n || size != large*MaxResultSize+n-large {
		t.Errorf("read %d results with %d bytes", count, size)
	}

	succeedAll(t, w, broker.Held("p").Ready[n:], result)
	w.driver.spawn(func() { _ = w.poller.poll(t.Context(), true) })
	eventually(t, func() bool { return stored() == 0 })
}

func TestListPagesAndMetrics(t *testing.T) {
	t.Parallel()
	teststate.EachBackend(t, testListPagesAndMetrics)
}

func testListPagesAndMetrics(t *testing.T, backend state.Backend) {
	w, _ := open(t, backend)
	for i := range 5 {
		_, _, err := w.Submitter.Submit(t.Context(), Definition{ID: strconv.Itoa(i), Steps: fanOut(0)[:i%2]})
		testenv.Must(t, err)
	}
	testenv.Must(t, w.Cancel(t.Context(), "3", false))
	for state, want := range map[model.State]string{"": "4 3 2 1 0", model.Succeeded: "4 2 0", model.Running: "1", model.Cancelled: "3", model.Failed: ""} {
		var ids []string
		for q := (model.Query{State: state, Limit: 2}); ; {
			page, err := w.Read.List(t.Context(), q)
			testenv.Must(t, err)
			for _, status := range page.Workflows {
				ids = append(ids, status.ID)
			}
			q.Cursor = page.Next
			if page.Next == "" {
				break
			}
		}
		if !slices.Equal(ids, strings.Fields(want)) {
			t.Errorf("%q: got %v, want %s", state, ids, want)
		}
	}
	if err := w.Cancel(t.Context(), "0", false); !errors.Is(err, tracking.ErrWrongState) {
		t.Errorf("cancelling a finished workflow: %v", err)
	}
	w.driver.spawn(func() { _ = w.poller.poll(t.Context(), true) })
	eventually(t, func() bool { return w.poller.metrics.latest.Load() != nil })
	var got []string
	for _, m := range w.poller.metrics.read() {
		got = append(got, fmt.Sprint(m.Name, " ", cmp.Or(m.Labels["state"], m.Labels["process"], "stalled"), "=", m.Value))
	}
	slices.Sort(got)
	for i, line := range got {
		_, got[i], _ = strings.Cut(line, " ")
	}
	if want := "cancelled=1 failed=0 running=1 succeeded=3 cancelled=1 failed=0 succeeded=3 stalled=0"; !strings.HasPrefix(got[0], "p=") || strings.Join(got[1:], " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestFullStoreRefusesSubmissionsAndFinishesWorkflows(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t).Client()
	w, broker := open(t, redisstate.New(server, "test", true))
	id, _, err := w.Submitter.Submit(t.Context(), Definition{Steps: fanOut(1)})
	testenv.Must(t, err)
	testenv.Must(t, server.ConfigSet(t.Context(), "maxmemory", "1").Err())
	if _, _, err := w.Submitter.Submit(t.Context(), Definition{Steps: fanOut(1)}); !errors.Is(err, core.ErrUnavailable) || !strings.Contains(err.Error(), "OOM") {
		t.Errorf("got %v", err)
	}
	for i := range 2 {
		eventually(t, func() bool { return len(broker.Held("p").Ready) == i+1 })
		succeedAll(t, w, broker.Held("p").Ready[i:], strconv.Itoa)
	}
	if status, err := w.Read.Get(t.Context(), id); err != nil || status.State != model.Succeeded {
		t.Errorf("got %+v, %v", status, err)
	}
}

func TestAnotherFormatVersionIsRefused(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t).Client()
	w, _ := open(t, redisstate.New(server, "test", false))
	id, _, err := w.Submitter.Submit(t.Context(), Definition{Steps: fanOut(1)})
	testenv.Must(t, err)
	run := server.HGet(t.Context(), "test:v1:{workflows}:ids", id).Val()
	testenv.Must(t, server.HSet(t.Context(), "test:v1:{workflows}:run:"+run, "version", 4).Err())
	_, err = w.Read.Get(t.Context(), id)
	for _, err := range []error{err, w.Cancel(t.Context(), id, true)} {
		if err == nil || !strings.Contains(err.Error(), "format version 4") {
			t.Errorf("got %v", err)
		}
	}
}
