package features

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
)

// untracked is a world in which the process p has no stages but idempotency and the rate limit.
type untracked struct {
	*wired.World
	broker *drivertest.Memory

	mu      sync.Mutex
	started []string
}

func simulateUntracked(t *testing.T, processKeys string, test func(*testing.T, *untracked)) {
	t.Parallel()
	wired.Run(t, func(t *testing.T, w *wired.World) {
		w.Config = "transports: {broker: {url: 'memory://broker'}}\nstate: {store: memory}\n" +
			"processes: {p: {transport: broker, queue: p, concurrency: 4, " + processKeys + "}}"
		w.Features = wired.Named("idempotency", "rate_limit")
		test(t, &untracked{World: w, broker: w.AddBroker("broker", drivertest.Republishing())})
	})
}

// work starts a host whose jobs take a second.
func (u *untracked) work(t *testing.T) *wired.Host {
	registry := core.NewRegistry()
	testenv.Must(t, registry.Handle("t", func(_ context.Context, job *core.Job) error {
		u.mu.Lock()
		u.started = append(u.started, job.ID)
		u.mu.Unlock()
		time.Sleep(time.Second)
		return nil
	}))
	return u.Start(sim.Program{Registry: registry})
}

func (u *untracked) push(id, tenantID string) {
	u.broker.Push("p", fmt.Appendf(nil, `{"jobId":%q,"jobType":"t","meta":{"tenantId":%q}}`, id, tenantID))
}

func (u *untracked) startedAfter(d time.Duration) []string {
	sim.Advance(d)
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.started)
}

func TestIdleProcessIsReadyOnlyWhileItsStoreAnswers(t *testing.T) {
	for _, keys := range []string{"idempotency: {ttl: 1h}", "rate_limit: {limit: 1, per: 1s}"} {
		t.Run(keys, func(t *testing.T) {
			simulateUntracked(t, keys, func(t *testing.T, u *untracked) {
				u.State.Down.Store(true)
				manager := u.work(t).Manager()
				for _, wantReady := range []bool{false, true} {
					sim.Advance(10 * time.Second)
					if status := manager.Status()[0]; status.Ready != wantReady {
						t.Errorf("want ready=%t, got %+v", wantReady, status)
					}
					u.State.Down.Store(false)
				}
			})
		})
	}
}

func TestJobsWithOneIDRunTogetherWithoutIdempotency(t *testing.T) {
	simulateUntracked(t, "", func(t *testing.T, u *untracked) {
		u.push("a", "")
		u.push("a", "")
		u.work(t)
		if started := u.startedAfter(500 * time.Millisecond); len(started) != 2 {
			t.Errorf("started %v", started)
		}
	})
}

func TestThrottledJobGivesUpItsIdempotencyKey(t *testing.T) {
	simulateUntracked(t, "idempotency: {ttl: 1h}, rate_limit: {limit: 1, per: 2s}", func(t *testing.T, u *untracked) {
		u.push("a", "")
		u.push("b", "")
		u.work(t)
		if started := u.startedAfter(3 * time.Second); len(started) != 2 {
			t.Errorf("started %v", started)
		}
	})
}

func TestTenantRunsBehindTheThrottledBacklogOfAnother(t *testing.T) {
	simulateUntracked(t, "rate_limit: {limit: 1, per: 10s, by: meta.tenantId}", func(t *testing.T, u *untracked) {
		for i := range 200 {
			u.push(fmt.Sprint("busy", i), "busy")
		}
		u.push("quiet", "quiet")
		u.work(t)
		if started := u.startedAfter(5 * time.Second); !slices.Equal(started, []string{"busy0", "quiet"}) {
			t.Errorf("started %v", started)
		}
	})
}
