package features

import (
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestEachKeySucceedsOnceOnThreeHosts(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, _ := newStateLab(t, b, "idempotency: {ttl: 24h}", "isolation: os")
		var keys, bodies, succeeded []string
		for i := range e2e.Sized(100, 1000) {
			keys = append(keys, strconv.Itoa(i))
			bodies = append(bodies, jobsWithMeta(5, "idempotencyKey", keys[i])...)
		}
		b.Push(t, "play", bodies)
		hosts := startHosts(l, 3)
		e2e.Eventually(t, time.Minute, "every outcome", func() bool { return logged(hosts, "job.discarded")+len(l.ReadLedger()) >= len(bodies) })
		for _, run := range awaitRuns(l, len(keys)) {
			succeeded = append(succeeded, path.Dir(run.ID))
		}
		e2e.SameIDs(t, "keys that ran", succeeded, keys)
		t.Logf("%d jobs, %d runs, %d deferrals", len(bodies), len(succeeded), logged(hosts, "job.deferred"))
	})
}

func TestCrashDoesNotMarkAKeyDone(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, _ := newStateLab(t, e2e.NewPrivateRedis(t), "idempotency: {ttl: 24h}")
	l.Push("play", "play.job", 0, 1, func(int) string { return `{"do":["KILL"]}` })
	startHosts(l, 2)
	if runs := awaitRuns(l, 2); runs[1].Attempt != 1 {
		t.Errorf("waiting for the lease cost attempts: %+v", runs)
	}
}

func TestJobsWaitWhileTheStoreIsDown(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, key := range []string{"idempotency: {ttl: 1h}", "rate_limit: {limit: 100}"} {
		t.Run(key[:10], func(t *testing.T) {
			t.Parallel()
			l, store := newStateLab(t, e2e.NewPrivateRedis(t), key, "handler_timeout: 2s")
			store.Kill()
			l.Broker.Push(t, "play", jobsWithMeta(4, "tenantId", "a"))
			hosts := startHosts(l, 1)
			e2e.Eventually(t, time.Minute, "the process is not ready", func() bool { return logged(hosts, "process.not_ready") > 0 })
			time.Sleep(5 * time.Second) // the wait must not count against handler_timeout or max_defers
			if runs, errors := len(l.ReadLedger()), logged(hosts, "state.unavailable"); runs > 0 || errors != 1 {
				t.Errorf("%d runs and %d logged errors during the outage", runs, errors)
			}
			store.Restart()
			for _, run := range awaitRuns(l, 4) {
				if run.Attempt != 1 {
					t.Errorf("waiting cost an attempt: %+v", run)
				}
			}
		})
	}
}

func TestPublishPrintsTheFirstIDOfADuplicate(t *testing.T) {
	t.Parallel()
	l, store := newStateLab(t, e2e.NewPrivateRedis(t))
	args := []string{"publish", "--process=play", "--type=play.job", "--meta=uniqueKey=k"}
	_, first, _ := l.Run(e2e.Stock, args...)
	if code, second, stderr := l.Run(e2e.Stock, args...); code != 0 || second != first || !strings.Contains(stderr, "duplicate") {
		t.Errorf("exit %d, ids %q and %q: %s", code, first, second, stderr)
	}
	store.Kill()
	if code, _, stderr := l.Run(e2e.Stock, args...); code != 69 || l.Contents("play").Waiting() != 1 {
		t.Errorf("without the store: exit %d, %d jobs: %s", code, l.Contents("play").Waiting(), stderr)
	}
}
