package features

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
)

// addTarget adds the process other, on the Redis of the stores.
func (l *lab) addTarget(keys string) {
	l.Edit("processes:\n", "processes:\n  other: {transport: store, queue: other"+keys+"}\n")
}

func TestMoveAfterACrashResumesFromTheCheckpoint(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b)
		l.addTarget("")
		l.Publish("import", endlessImport)
		worker := l.StartPlay()
		e2e.Eventually(t, limit, "the store has a checkpoint", func() bool { return l.storedRow("import") > 0 })
		worker.Kill()
		stored, written := l.storedRow("import"), len(l.Imported("import"))
		// The broker keeps the job for the dead host until its lease or session ends.
		e2e.Eventually(t, 2*limit, "the move", func() bool {
			_, stdout, _ := l.Run(e2e.Worker, "move", "--from=play", "--to=other")
			return strings.Contains(stdout, "moved 1 job")
		})
		l.Start(e2e.Worker, nil, "run", "--process=other")
		l.AwaitRows("import", written+1)
		resumed := l.Imported("import")[written].Row
		if resumed < stored {
			t.Errorf("the import resumed at row %d, want %d", resumed, stored)
		}
	})
}

func TestPauseMakesTheImportOfAnHTTPHandlerYield(t *testing.T) {
	onEveryKindOfQueue(t, func(t *testing.T, b e2e.Broker) {
		var calls atomic.Int64
		handler := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var job struct{ Checkpoint, Attempt int64 }
			err := json.NewDecoder(r.Body).Decode(&job)
			if err == nil && (job.Checkpoint != calls.Add(1)-1 || job.Attempt != 1) {
				t.Errorf("call %d has %+v", calls.Load(), job)
			}
			time.Sleep(10 * time.Millisecond)
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"status":"RETRY","continue":true,"checkpoint":%d}`, job.Checkpoint+1)
		}))
		t.Cleanup(handler.Close)
		l := newLab(t, e2e.LongSessions(b))
		l.addSections("handlers: {play.job: {http: {url: '" + handler.URL + "'}}}")
		l.Publish("import", `{}`)
		l.Start(e2e.Stock, nil, "run", "--process=play")
		l.AwaitState("import", tracking.StateActive)
		l.command("pause", "--all-hosts", "--process=play")
		l.AwaitState("import", tracking.StateInactive)
		paused := calls.Load()
		l.command("resume", "--all-hosts", "--process=play")
		e2e.Eventually(t, limit, "the import goes on", func() bool { return calls.Load() > paused })
	})
}

// onBlockedKey runs a test while the job a waits an hour for its second attempt, and b and c wait behind it.
func onBlockedKey(t *testing.T, test func(t *testing.T, l *lab, worker *e2e.Program)) {
	testenv.Full(t)
	t.Parallel()
	onBroker := func(t *testing.T, b e2e.Broker) {
		l := newLab(t, e2e.LongSessions(b), "ordering: key", "retry_order: strict")
		l.Edit("base_delay: 100ms", "base_delay: 1h, max_delay: 1h")
		l.addTarget(", ordering: key, retry_order: strict")
		l.Publish("a", `{"do":["RETRY","SUCCESS"]}`, consumer.Key("k"))
		l.Publish("b", `{}`, consumer.Key("k"))
		l.Publish("c", `{}`, consumer.Key("k"))
		worker := l.StartPlay()
		e2e.AwaitLog(l.T, limit, worker, "job.retry")
		test(t, l, worker)
	}
	e2e.EachKeyed(t, onBroker)
	e2e.On(t, onBroker, "Kafka")
}

func (l *lab) wantRunOrder(ids ...string) {
	l.T.Helper()
	l.awaitRuns(len(ids))
	if !slices.Equal(l.RunIDs(), ids) {
		l.T.Errorf("the runs are %v, want %v", l.RunIDs(), ids)
	}
}

func (l *lab) wantRefusal(reason string, args ...string) {
	l.T.Helper()
	code, stdout, stderr := l.Run(e2e.Worker, args...)
	if code == 0 || !strings.Contains(stderr, reason) {
		l.T.Errorf("%v: exit code %d, want a refusal with %q\n%s%s", args, code, reason, stdout, stderr)
	}
}

func TestMoveKeepsABlockingJobFirst(t *testing.T) {
	onBlockedKey(t, func(_ *testing.T, l *lab, worker *e2e.Program) {
		l.wantRefusal("workers", "move", "--from=play", "--to=other")
		worker.Stop(limit)
		l.command("move", "--from=play", "--to=other")
		l.Start(e2e.Worker, nil, "run", "--process=other")
		l.wantRunOrder("a", "a", "b", "c")
		l.Publish("d", `{}`, consumer.Key("k"))
		l.StartPlay()
		l.AwaitState("d", tracking.StateComplete)
	})
}

func TestRefusedMoveLeavesAKeyBlocked(t *testing.T) {
	onBlockedKey(t, func(t *testing.T, l *lab, worker *e2e.Program) {
		worker.Stop(limit)
		full := testredis.Start(t, "--maxmemory", "1")
		l.Edit("transports:\n", "transports:\n  full: {url: '"+full.URL()+"'}\n", "other: {transport: store", "other: {transport: full")
		l.wantRefusal("memory", "move", "--from=play", "--to=other")
		l.StartPlay()
		l.Publish("free", `{}`, consumer.Key("another"))
		l.AwaitState("free", tracking.StateComplete)
		l.command("jobs", "rm", "a")
		l.wantRunOrder("a", "free", "b", "c")
	})
}

func TestEmptyingABlockingJobFreesItsKey(t *testing.T) {
	onBlockedKey(t, func(_ *testing.T, l *lab, worker *e2e.Program) {
		worker.Stop(limit)
		l.command("empty", "--process=play", "--limit=1", "--yes")
		l.StartPlay()
		l.wantRunOrder("a", "b", "c")
	})
}

func TestJobsBehindABlockedKeyKeepTheirPlacesThroughActions(t *testing.T) {
	onBlockedKey(t, func(_ *testing.T, l *lab, _ *e2e.Program) {
		l.wantRefusal("already ready", "jobs", "retry", "b")
		l.wantRefusal("lose its place", "jobs", "reschedule", "b", "--in=0s")
		l.command("pause", "--all-hosts", "--process=play")
		l.Publish("d", `{}`, consumer.Key("k"))
		l.command("jobs", "rm", "c")
		l.command("resume", "--all-hosts", "--process=play")
		l.Publish("free", `{}`, consumer.Key("another"))
		l.AwaitState("free", tracking.StateComplete)
		l.command("jobs", "rm", "a")
		l.wantRunOrder("a", "free", "b", "d")
	})
}

func TestActionsOnJobsThatWaitForALimit(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, e2e.LongSessions(b), "concurrency_limit: {limit: 1, by: type}")
		l.Publish("import", endlessImport)
		l.work()
		l.AwaitRows("import", 1)
		for _, id := range []string{"kept", "later", "now", "cancelled", "removed"} {
			l.Publish(id, `{}`)
		}
		e2e.Eventually(t, limit, "the job waits for the limit", func() bool { return l.Job("kept").Reason != "" })
		l.wantRefusal("concurrency limit", "jobs", "retry", "kept")
		l.command("jobs", "reschedule", "later", "--in=1h")
		l.command("jobs", "reschedule", "now", "--in=0s")
		l.command("jobs", "cancel", "cancelled")
		l.command("jobs", "rm", "removed")
		l.Mark("end")
		l.AwaitCount("", tracking.StateComplete, 3)
		e2e.SameIDs(t, "runs", slices.Sorted(slices.Values(l.RunIDs())), []string{"import", "kept", "now"})
		l.AwaitState("later", tracking.StateDelayed)
	})
}

// onYieldedImport leaves an import with the idempotency key k at the broker, behind the jobs that meanwhile publishes.
func onYieldedImport(t *testing.T, meanwhile, test func(*lab)) {
	testenv.Full(t)
	t.Parallel()
	for name, open := range map[string]func(*testing.T) e2e.Broker{"Kafka": newKafka, "RabbitMQ": func(t *testing.T) e2e.Broker { return newRabbitMQ(t) }} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, open(t), "idempotency: {ttl: 1h}")
			l.command("concurrency", "set", "1", "--process=play")
			l.Publish("import", endlessImport, consumer.Meta("idempotencyKey", "k"))
			worker := l.work()
			l.AwaitRows("import", 5)
			meanwhile(l)
			worker.Stop(limit)
			l.Mark("end")
			test(l)
		})
	}
}

func (l *lab) publishDuplicate() { l.Publish("duplicate", `{}`, consumer.Meta("idempotencyKey", "k")) }

func TestDuplicateWaitsForAYieldedJobBehindABacklog(t *testing.T) {
	onYieldedImport(t, func(l *lab) {
		l.publishDuplicate()
		for i := range 20 {
			l.Publish(strconv.Itoa(i), `{"ms":200}`)
		}
	}, func(l *lab) {
		time.Sleep(state.LeaseTime)
		l.work()
		l.AwaitState("import", tracking.StateComplete)
		l.AwaitState("duplicate", tracking.StateDiscarded)
		l.WantEachRowOnce("import")
	})
}

func TestYieldedJobThatIsPurgedHoldsUpNothing(t *testing.T) {
	onYieldedImport(t, func(*lab) {}, func(l *lab) {
		// Without these keys, the command tells no store, just as the broker's own tools.
		whole := l.ReadConfig()
		l.Edit("idempotency: {ttl: 1h}", "", "tracking: {transport: store}", "")
		l.command("empty", "--process=play", "--yes")
		l.Configure(whole)
		l.publishDuplicate()
		l.work()
		e2e.Eventually(l.T, 3*time.Minute, "the duplicate runs, and the record of the import ends", func() bool {
			return l.Job("duplicate").State == tracking.StateComplete && l.Job("import").Reason == jobrecord.ReasonLost
		})
	})
}

func TestUnderOnOutageRunAStoppingHostWaitsToRecordAFinishedJob(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t))
	l.Configure(regexp.MustCompile(`shutdown_timeout: \w+`).ReplaceAllString(l.ReadConfig(), "shutdown_timeout: 1m"))
	l.Edit("tracking: {transport: store}", "tracking: {transport: store, on_outage: run}")
	l.Publish("import", endlessImport)
	worker := l.work()
	l.AwaitRows("import", 1)
	l.Store.Pause()
	l.Mark("end")
	l.AwaitEmpty("play", limit)
	worker.Signal(syscall.SIGTERM)
	e2e.AwaitLog(l.T, limit, worker, "tracking.awaited")
	l.Store.Resume()
	worker.Wait(limit)
	l.AwaitState("import", tracking.StateComplete)
}
