package breaker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// hangAfter makes jobs fail until the given time. The first job after it runs until release is closed.
func (l *lab) hangAfter(start time.Time) (release chan struct{}) {
	release = make(chan struct{})
	var hung atomic.Bool
	l.handle = func(context.Context, *core.Job) error {
		if time.Now().After(start) && !hung.Swap(true) {
			<-release
		}
		return errDown
	}
	return release
}

func TestOneProbeRunsAtATime(t *testing.T) {
	simulate(t, drivertest.Republishing(), "handler_timeout: 1h, circuit_breaker: {by: type}", func(t *testing.T, l *lab) {
		probing := time.Now().Add(2 * time.Second)
		defer close(l.hangAfter(probing))
		l.start()
		l.start()
		l.trip()
		sim.Advance(longestProbe)
		if n := len(l.since(probing, "call")); n != 1 || !l.wantBreakers("call open failures")[0].Probing {
			t.Errorf("%d probes beside a slow one", n)
		}
		sim.Advance(time.Minute)
		if n := len(l.since(probing, "call")); n < 2 {
			t.Error("no probe has followed the one that never reports")
		}
	})
}

func TestProbeFollowsALostOneWithinALease(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		probing := time.Now().Add(2 * time.Second)
		defer close(l.hangAfter(probing))
		connection, driver := l.State.Connect(), l.broker.Open()
		l.Start(sim.Program{Registry: l.registry, State: connection, Drivers: map[string]core.Driver{"broker": driver}})
		l.trip()
		sim.Advance(interval + time.Second)
		l.start()
		killed := time.Now()
		driver.Crash() // a live host could fetch every job that returns, and leave the other none
		connection.Down.Store(true)
		sim.Advance(state.LeaseTime + time.Second)
		if n := len(l.since(killed, "call")); n == 0 {
			t.Error("no probe has followed")
		}
	})
}

func TestProbeThatALaterStageRefusesIsNotLost(t *testing.T) {
	keys := "circuit_breaker: {by: type, failures: 1}, rate_limit: {limit: 1, per: 12s}"
	simulate(t, drivertest.Republishing(), keys, func(t *testing.T, l *lab) {
		l.start()
		l.start()
		began := time.Now()
		l.trip()
		sim.Advance(time.Minute)
		if n := len(l.since(began, "call")); n < 5 || n > 6 {
			t.Errorf("%d calls in five rounds", n)
		}
		l.down.Store(false)
		l.wantDrained(20*time.Minute, 0)
	})
}

func TestCancelledProbeIsFollowedAtOnce(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		probing := time.Now().Add(2 * time.Second)
		var cancelled atomic.Bool
		l.handle = func(ctx context.Context, _ *core.Job) error {
			if time.Now().After(probing) && !cancelled.Swap(true) {
				jobrun.Cancel(ctx)
			}
			return errDown
		}
		l.start()
		l.trip()
		sim.Advance(interval + time.Second)
		if n := len(l.since(probing, "call")); n != 2 {
			t.Errorf("%d probes, want the cancelled one and another", n)
		}
	})
}

// The first job keeps its idempotency key while it waits with a checkpoint, so its duplicate cannot be a probe.
func TestLastAttemptIsNotKeptForAJobThatWaitsForIt(t *testing.T) {
	keys := "ordering: key, retry_order: relaxed, idempotency: {ttl: 1h}, retry: {type: fixed, max_attempts: 2, base_delay: 10ms}, circuit_breaker: {by: type, failures: 1, grace: 1s}"
	simulate(t, shapes.Lanes(), keys, func(t *testing.T, l *lab) {
		l.Features = append([]sim.Feature{sim.With(idempotency.New, fleet.New, addresses.New, reconcile.New)}, l.Features...)
		l.handle = func(ctx context.Context, job *core.Job) error {
			if job.Type == "other" {
				return nil
			}
			return errors.Join(errDown, jobrun.SaveCheckpoint(ctx, fmt.Append(nil, time.Now().UnixMilli())))
		}
		l.start()
		l.publish("bad", 1, "idempotencyKey", "same", "partitionKey", "a")
		sim.Advance(2*interval + 2*time.Second)
		l.publish("bad", 1, "idempotencyKey", "same", "partitionKey", "b")
		l.flow(time.Minute, "other")
		l.wantDrained(time.Second, 2)
	})
}

func TestBulkCallCountsOnce(t *testing.T) {
	b := newBoard(nil, nil, nil, "id", settings)
	b.running = true
	for range 10 {
		b.ended(core.Run{Job: &core.Job{Attempt: 1}, Bulk: 1, MaxAttempts: 5, Decision: &core.Decision{Verdict: core.VerdictRetry}})
	}
	if r := b.viewLocked(""); r.Failures != 1 || r.State == Open {
		t.Errorf("the record is %+v", r)
	}
}
