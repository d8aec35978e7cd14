//go:build unix

package builtin_test

import (
	"io"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
)

// beatUntil sends heartbeats until a condition holds.
func (w attached) beatUntil(condition func() bool) {
	w.t.Helper()
	waitFor(w.t, func() bool {
		w.send(`"heartbeat":true`)
		return condition()
	})
}

// beginOn starts a call on the pool's only worker. On a busy machine, that can fall silent at any moment.
func (a application) beginOn(w attached) <-chan error {
	a.t.Helper()
	result := a.begin(a.t.Context())
	w.beatUntil(func() bool {
		if len(result) > 0 {
			result = a.begin(a.t.Context())
		}
		_ = w.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
		_, err := w.lines.Peek(1)
		return err == nil
	})
	return result
}

func TestSilentWorkerKeepsItsCallAndGetsNoOtherUntilItReturns(t *testing.T) {
	t.Parallel()
	app := startApplication(t, builtin.WorkerConfig{Concurrency: 2})
	w := app.greet(`"concurrency":2,"heartbeatMs":50`)
	running := app.beginOn(w)
	// Once this line is logged, no heartbeat is still on its way.
	w.send(`"output":"blocking now"`)
	app.awaitLog(1, "blocking now")
	app.await("no heartbeat")
	got := core.ResultOf(app.run(t.Context(), "2"))
	if got.Status != core.StatusDefer || app.TryReserve() != nil {
		t.Errorf("a silent worker has room, and another job ends with %v", got.Status)
	}
	w.succeed(running)
	w.beatUntil(app.Available)
}

func TestJobsGoPastASilentWorkerToOneWithoutHeartbeats(t *testing.T) {
	t.Parallel()
	app := startApplication(t, builtin.WorkerConfig{Count: 2, Concurrency: 2})
	plain := app.greet(`"concurrency":2`)
	app.await("ready")
	app.greet(`"heartbeatMs":10,"pid":7`)
	app.awaitLog(1, "worker.silent", "pid=7")
	first := app.begin(t.Context())
	plain.expect(`{"run":1,"job":`)
	app.begin(t.Context())
	plain.expect(`{"run":2,"job":`)
	plain.send(`"run":2,"status":"SUCCESS"`)
	plain.succeed(first)
}

func TestWorkerWithoutRoomNeedsNoHeartbeats(t *testing.T) {
	t.Parallel()
	app := startApplication(t, builtin.WorkerConfig{Count: 2})
	busy := app.greet(`"heartbeatMs":20`)
	running := app.beginOn(busy)
	busy.send(`"heartbeat":true`)
	// The silence of this worker shows that more than the other's limit has passed.
	app.greet(`"heartbeatMs":100,"pid":7`)
	app.awaitLog(1, "worker.silent", "pid=7")
	if !app.Available() {
		t.Error("a worker that runs its only job counts as silent")
	}
	busy.succeed(running)
}

func TestWorkerThatIsSilentForItsLeaseLosesItsCalls(t *testing.T) {
	t.Parallel()
	const lease = time.Second
	app := startApplication(t, builtin.WorkerConfig{Concurrency: 1})
	w := app.greet(`"concurrency":2,"heartbeatMs":50,"leaseMs":1000`)
	running := app.beginOn(w)
	began := time.Now()
	w.beatUntil(func() bool { return time.Since(began) > 2*lease })
	_ = w.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(w.lines); err != nil {
		t.Fatalf("the host has kept the connection: %v", err)
	}
	got := core.ResultOf(<-running)
	if got.Status != core.StatusRetry || time.Since(began) < 3*lease {
		t.Errorf("the call ends with %v after %s", got.Status, time.Since(began))
	}
	app.awaitLog(1, "worker.frozen")
}
