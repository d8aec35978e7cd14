package builtin_test

import (
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
)

// startProcess returns the pid of a process that sleeps until it gets the signal.
func startProcess(t *testing.T, signal syscall.Signal) int {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sleep", "600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	if err := cmd.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
	return cmd.Process.Pid
}

func TestStoppedWorkerLosesItsCallsAndItsConnection(t *testing.T) {
	t.Parallel()
	for name, concurrency := range map[string]int{"WithRoom": 2, "Full": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			app := startApplication(t, builtin.WorkerConfig{Concurrency: concurrency})
			pid := startProcess(t, syscall.SIGSTOP)
			w := app.greet(fmt.Sprintf(`"concurrency":2,"heartbeatMs":20,"pid":%d`, pid))
			running := app.beginOn(w)
			_ = w.SetReadDeadline(time.Now().Add(time.Minute))
			if _, err := io.ReadAll(w.lines); err != nil {
				t.Fatalf("the host has kept the connection: %v", err)
			}
			got := core.ResultOf(<-running)
			if got.Status != core.StatusRetry || app.Available() {
				t.Errorf("the call ends with %v, and the pool is available: %v", got.Status, app.Available())
			}
			app.awaitLog(1, "worker.frozen", fmt.Sprint("pid=", pid))
			app.accept()
		})
	}
}

func TestWorkerKeepsItsCallUnlessItIsStoppedAndOwesHeartbeats(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		signal  syscall.Signal
		offered int
	}{
		"BlockedWithoutUsingCPU": {signal: syscall.SIGCONT, offered: 2},
		"StoppedInItsOnlyCall":   {signal: syscall.SIGSTOP, offered: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			app := startApplication(t, builtin.WorkerConfig{Count: 2, Concurrency: 2})
			w := app.greet(fmt.Sprintf(`"concurrency":%d,"heartbeatMs":10,"pid":%d`, c.offered, startProcess(t, c.signal)))
			running := app.beginOn(w)
			// This worker falls silent after 200 ticks of the other.
			app.greet(`"heartbeatMs":500`)
			app.awaitLog(1, "worker.silent", "pid=0")
			w.succeed(running)
		})
	}
}
