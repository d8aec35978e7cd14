package features

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/transport/redis"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

// eachStrict runs a parallel subtest on each broker that has a strict order.
func eachStrict(t *testing.T, test func(t *testing.T, b e2e.Broker)) {
	t.Helper()
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, test, "Redis", "PostgreSQL", "Kafka")
}

// newStrictLab returns a lab in which no retry or deferral becomes due by itself.
func newStrictLab(t *testing.T, b e2e.Broker, processKeys ...string) *lab {
	l := newLab(t, b, append(processKeys, "ordering: key")...)
	l.Edit("base_delay: 100ms", "base_delay: 5m")
	return l
}

// awaitBlocking waits until a job blocks its key after a number of runs.
func (l *lab) awaitBlocking(id string, runs int, reason string) {
	l.T.Helper()
	e2e.Eventually(l.T, limit, fmt.Sprint(id, " ", reason, " after run ", runs), func() bool {
		job := l.Job(id)
		return job.Reason == reason && len(job.Attempts) == runs
	})
}

func TestLaterJobsStillWaitForABlockingJobThatIsRetriedAndFailsAgain(t *testing.T) {
	eachStrict(t, func(t *testing.T, b e2e.Broker) {
		l := newStrictLab(t, b, "retry_order: strict")
		l.Publish("failing", `{"do":["RETRY","RETRY","SUCCESS"]}`, consumer.Key("k"))
		later := l.PublishMany("later", 3, consumer.Key("k"))
		l.work()
		l.awaitBlocking("failing", 1, jobrecord.ReasonBlocking)
		l.awaitOutput("cannot be rescheduled, because the later jobs of its key wait", "jobs", "reschedule", "failing", "--in=1h")
		l.command("jobs", "retry", "failing")
		l.awaitBlocking("failing", 2, jobrecord.ReasonBlocking)
		l.awaitOutput("with 3 behind it", "stats")
		l.command("jobs", "reschedule", "failing", "--in=0s")
		wantRuns(t, l.awaitRuns(6), slices.Concat([]string{"failing", "failing", "failing"}, later)...)
	})
}

func TestStatusNamesADeferredJobThatHoldsUpOthersAmongManyBlockedKeys(t *testing.T) {
	eachStrict(t, func(t *testing.T, b e2e.Broker) {
		l := newStrictLab(t, b, "retry_order: strict", "unregistered: retry")
		for i := range 10 {
			l.Publish(fmt.Sprint("alone", i), `{"do":["RETRY"]}`, consumer.Key(fmt.Sprint("alone", i)))
		}
		l.work()
		l.AwaitCount("", tracking.StateFailed, 10)
		l.PublishType("unknown", "deferred", `{}`, consumer.Key("k"))
		later := l.PublishMany("later", 2, consumer.Key("k"))
		l.awaitOutput(`by job "deferred", with 2 jobs behind it (10 others are blocked too)`, "status")
		l.awaitOutput(`is blocked by job "deferred"`, "jobs", "show", later[0])
		l.awaitOutput(`is blocked by job \"deferred\"`, "peek", "--process=play", "--limit=20", "-o", "json")
		wantRuns(t, l.ReadLedger()[10:])
		l.Cancel("deferred")
		wantRuns(t, l.awaitRuns(12)[10:], later...)
	})
}

func TestTheJobsAfterManyBlockedKeysHaveAnAge(t *testing.T) {
	eachStrict(t, func(t *testing.T, b e2e.Broker) {
		l := newStrictLab(t, b, "retry_order: strict")
		for i := range 20 {
			l.Publish(fmt.Sprint("failing", i), `{"do":["RETRY"]}`, consumer.Key(fmt.Sprint("failing", i)))
		}
		host := l.work()
		l.AwaitCount("", tracking.StateFailed, 20)
		host.Stop(limit)
		l.Publish("free", `{}`, consumer.Key("free"))
		e2e.Eventually(t, limit, "the job is a second old", func() bool {
			var stats []observe.ProcessStats
			_, stdout, _ := l.Run(e2e.Worker, "stats", "-o", "json")
			testenv.Must(t, json.Unmarshal([]byte(stdout), &stats))
			return stats[0].OldestSeconds != nil && *stats[0].OldestSeconds >= 1
		})
	})
}

func TestAJobThatFailsForGoodHoldsItsKeyUntilItIsRetriedOrCancelled(t *testing.T) {
	eachStrict(t, func(t *testing.T, b e2e.Broker) {
		l := newStrictLab(t, b, "retry_order: hold", "types: [play.old]")
		l.Publish("new", `{}`, consumer.Key("k"))
		l.PublishType("play.old", "bad", `{"do":["FAIL"]}`, consumer.Key("k"))
		l.PublishType("play.old", "last", `{}`, consumer.Key("k"))
		l.PublishType("play.old", "keyless", `{"do":["FAIL"]}`)
		old := l.work()
		e2e.AwaitLog(l.T, limit, old, "job.held")
		l.AwaitState("keyless", tracking.StateDead)
		l.awaitOutput(`by job "new", with 2 jobs behind it; the job has failed for good`, "status")
		old.Kill()

		l.Edit("types: [play.old]", "types: [play.old, play.job]")
		l.work()
		l.command("jobs", "retry", "--state=retrying", "--yes")
		l.awaitBlocking("bad", 1, jobrecord.ReasonHeld)
		l.command("jobs", "retry", "bad")
		l.awaitBlocking("bad", 2, jobrecord.ReasonHeld)
		l.command("jobs", "rm", "bad")
		wantRuns(t, l.awaitRuns(5), "keyless", "new", "bad", "bad", "last")
		l.AwaitEmpty("play", limit)
		if strings.Contains(l.command("stats"), "blocked") {
			t.Error("the key is still shown as blocked")
		}
	})
}

func (l *lab) openTracker() *track.Tracker {
	tracker := track.New(redis.NewTrackingStore(l.Store.Client(), ""), tracking.Options{}, nil)
	l.T.Cleanup(func() { tracker.Drain(context.Background()) })
	return tracker
}

func TestAHeldJobCanBeRetriedWhateverHasBecomeOfItsRecord(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, spoil := range map[string]func(*lab){
		"lost": func(l *lab) { testenv.Must(l.T, l.Store.Client().FlushAll(l.T.Context()).Err()) },
		"moved here late": func(l *lab) {
			tracker := l.openTracker()
			testenv.Must(l.T, tracker.Actions.Moved(l.T.Context(), "play", "other", []string{"bad"}))
			testenv.Must(l.T, tracker.Actions.Moved(l.T.Context(), "other", "play", []string{"bad"}))
		},
		"published again": func(l *lab) { l.Publish("bad", `{}`, consumer.Key("k")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newStrictLab(t, newRedis(t), "retry_order: hold")
			l.Edit("tracking: {", "tracking: {payloads: false, ")
			l.OpenProducer(all.Transports())
			l.Publish("bad", `{"do":["FAIL"]}`, consumer.Key("k"))
			l.work()
			l.awaitBlocking("bad", 1, jobrecord.ReasonHeld)
			spoil(l)
			tracker := l.openTracker()
			e2e.Eventually(t, limit, "the record says that the job blocks its key", func() bool {
				job, err := tracker.Queries.Get(t.Context(), "bad")
				return err == nil && job.BlocksKey()
			})
			l.command("jobs", "retry", "bad")
			l.awaitRuns(2)
			l.awaitOutput(jobrecord.ReasonHeld, "jobs", "show", "bad")
			l.Cancel("bad")
			l.AwaitEmpty("play", limit)
			wantRuns(t, l.ReadLedger(), "bad", "bad")
		})
	}
}

func TestHoldIsRefusedWithoutTracking(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Extend("ordering: key")
	l.Extend("retry_order: hold")
	code, _, stderr := l.Run(e2e.Worker, "run", "--process=play")
	if code != 78 || !strings.Contains(stderr, "retry_order: hold needs tracking") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}

func TestACriticalJobPassesTheBacklogOfItsLimitedTenant(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b, fairByTenant, "priority: levels", "concurrency_limit: {limit: 2, by: meta.tenantId}")
		for i := range 40 {
			l.Publish(fmt.Sprint("low", i), `{"ms":1000}`, tenant("a"), consumer.Meta("priority", "low"))
		}
		l.work()
		l.awaitRuns(2)
		l.Publish("critical", `{}`, tenant("a"), consumer.Meta("priority", "critical"))
		critical := l.AwaitState("critical", tracking.StateComplete)
		passed := 0
		for i := range 40 {
			start := l.Job(fmt.Sprint("low", i)).StartedAt
			if start.After(critical.CreatedAt) && start.Before(critical.StartedAt) {
				passed++
			}
		}
		if passed > 4 {
			t.Errorf("%d low jobs started while the critical one waited, want at most 4", passed)
		}
	}, "Redis", "PostgreSQL")
}
