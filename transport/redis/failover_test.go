package redis

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

type failoverResult struct {
	confirmed, lost int // confirmed publishes, and those that never ran
	settled, back   int // jobs settled before the failover, and those that ran again
	away, ready     time.Duration
}

// failover kills a master under load while its replica lags, and counts lost and repeated jobs.
func failover(t *testing.T, waitReplicas int) failoverResult {
	sentinels := testredis.StartSentinel(t, "--client-output-buffer-limit", "replica 0 0 0")
	o := quick
	o.WaitReplicas = waitReplicas
	w := &fixture{T: t, raw: sentinels.Client(), keys: newKeys(binding(), Options{}.withDefaults()), url: sentinels.URL()}

	var ran runCounter
	var mu sync.Mutex
	settled, before := map[string]bool{}, map[string]bool(nil)
	back := map[string]bool{}
	worker := w.work(o, func(_ context.Context, j *core.Job) error {
		ran.note(j.ID)
		mu.Lock()
		if before[j.ID] {
			back[j.ID] = true
		}
		mu.Unlock()
		<-time.After(2 * time.Millisecond)
		return nil
	}, func(e *core.Event) {
		if e.Kind == eventkind.Finished {
			mu.Lock()
			settled[e.Job.ID] = true
			mu.Unlock()
		}
	})

	// Large bodies overflow the socket buffers, which would still reach the replica after the
	// kill.
	payload := json.RawMessage(`{"x":"` + strings.Repeat("x", 16<<10) + `"}`)
	port, err := w.driver(o).OpenPublisher(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	publisher := core.NewPublisher(port, core.PublisherConfig{})
	var confirmed []string
	var publishers sync.WaitGroup
	var enough atomic.Bool
	for p := range 4 {
		publishers.Go(func() {
			for i := 0; !enough.Load(); i++ {
				j, err := core.NewJob("t", payload)
				if err != nil {
					t.Error(err)
					return
				}
				j.ID = fmt.Sprintf("%d-%06d", p, i)
				if publisher.Publish(t.Context(), j) == nil {
					mu.Lock()
					confirmed = append(confirmed, j.ID)
					mu.Unlock()
				} else {
					<-time.After(20 * time.Millisecond)
				}
			}
		})
	}
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(confirmed)
	}
	w.eventually("jobs are published and settled", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(confirmed) > 500 && len(settled) > 100
	})

	old := sentinels.Master()
	replica := sentinels.Servers[1]
	replica.Pause()
	<-time.After(300 * time.Millisecond)
	mu.Lock()
	old.Kill()
	before = map[string]bool{}
	for id := range settled {
		before[id] = true
	}
	mu.Unlock()
	killed := time.Now()
	replica.Resume()
	result := failoverResult{settled: len(before)}
	w.eventually("the worker is not ready", func() bool { return !worker.engine.Status().Ready })
	sentinels.Replace(old)
	result.away = time.Since(killed)
	w.eventually("the worker is ready again", func() bool {
		if n, err := w.raw.Exists(t.Context(), w.keys.Leases).Result(); err != nil || n == 0 {
			return false
		}
		return worker.engine.Status().Ready || waitReplicas > 0
	})
	result.ready = time.Since(killed)
	if waitReplicas > 0 {
		// The only replica was promoted, so WAIT needs a new one.
		old.Restart()
	}
	after := count()
	w.eventually("publishing goes on", func() bool { return count() > after+50 })
	enough.Store(true)
	publishers.Wait()
	w.eventually("the queue is empty", func() bool {
		return w.raw.LLen(t.Context(), w.keys.Ready).Val() == 0 && len(w.processing()) == 0 && worker.engine.Status().Ready
	})
	if err := worker.end(); err != nil {
		t.Error(err)
	}
	result.confirmed, result.back = len(confirmed), len(back)
	for _, id := range confirmed {
		if ran.note(id) == 1 { // it never ran
			result.lost++
		}
	}
	t.Logf("a failover with wait_replicas: %d and a replica 300 ms behind: of %d confirmed jobs %d were lost, of %d settled ones %d came back; another master after %s, ready after %s",
		waitReplicas, result.confirmed, result.lost, result.settled, result.back, result.away.Round(time.Millisecond), result.ready.Round(time.Millisecond))
	return result
}

func TestFailoverWithWaitReplicasLosesNothing(t *testing.T) {
	t.Parallel()
	if result := failover(t, 1); result.lost > 0 || result.back > 0 {
		t.Errorf("%d confirmed jobs were lost and %d settled ones came back", result.lost, result.back)
	}
}

// The loss depends on the replication lag.
func TestFailoverWithoutWaitReplicasKeepsReplicatedJobs(t *testing.T) {
	t.Parallel()
	result := failover(t, 0)
	if result.lost == result.confirmed || result.back == result.settled {
		t.Errorf("everything was lost: %+v", result)
	}
}
