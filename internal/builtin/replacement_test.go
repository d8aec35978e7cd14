//go:build unix

package builtin_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
)

// gate controls the start of workers.
type gate struct {
	t    *testing.T
	path string
}

func newGate(t *testing.T) gate {
	g := gate{t: t, path: filepath.Join(t.TempDir(), "gate")}
	g.set("open")
	return g
}

// set makes new workers start ("open"), wait ("closed") or exit ("broken").
func (g gate) set(state string) {
	if err := os.WriteFile(g.path, []byte(state), 0o600); err != nil {
		g.t.Fatal(err)
	}
}

func (g gate) before(script string) string {
	return `while :; do case $(cat ` + g.path + `) in open) break;; broken) echo >>` + g.path + `.failed; echo syntax error; exit 1;; esac; sleep 0.01; done; ` + script
}

// failures counts the workers that have found the gate broken.
func (g gate) failures() int {
	lines, _ := os.ReadFile(g.path + ".failed")
	return len(lines)
}

// fragile is a worker of protocol 1. After a job "break" it fails every job, and it always fails a job "bad".
const fragile = `while read -r job; do
	id=${job#*'"jobId":"'}; status=SUCCESS delay=0
	case "$job" in *break*) broken=1;; *bad*) status=RETRY;; *later*) status=RETRY delay=9;; *pid*) status=FAIL;; esac
	[ -z "$broken" ] || status=RETRY
	echo '{"jobId":"'"${id%%'"'*}"'","status":"'$status'","error":"'$$'","retryAfterMs":'$delay'}'
done`

func (p *testPool) attempt(id, payload string, attempt, of int) core.ResultStatus {
	job := newJob(id, payload)
	job.Attempt, job.MaxAttempts = attempt, of
	return core.ResultOf(p.Handle(p.t.Context(), job)).Status
}

func TestWorkerAtMaxJobsWorksUntilItsReplacementIsReady(t *testing.T) {
	t.Parallel()
	g := newGate(t)
	p := startPool(t, builtin.WorkerConfig{MaxJobs: 2}, g.before(multiplexed("")))
	g.set("closed")
	old := p.pid("{}")
	keepsWorking := func() {
		t.Helper()
		for range 5 {
			if pid := p.pid("{}"); pid != old || !p.Available() {
				t.Fatalf("a job ran in process %d, want %d", pid, old)
			}
		}
	}
	keepsWorking()
	g.set("broken")
	waitFor(t, func() bool { return g.failures() >= 3 })
	if n := p.log.count("worker.boot_failed", "syntax error"); n != 1 {
		t.Errorf("the same failure was logged %d times", n)
	}
	keepsWorking()
	g.set("open")
	waitFor(t, func() bool { return !alive(old) })
	if n := p.log.count("worker.recycled"); n != 1 {
		t.Errorf("worker.recycled was logged %d times", n)
	}
}

func TestWorkerThatFailsDifferentJobsInARowIsReplaced(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{MaxFailures: 3}, fragile)
	old := p.pid(`["pid"]`)
	for i := range 4 {
		p.attempt("same", `["bad"]`, 1, 5)
		p.attempt(fmt.Sprint("deliberate", i), `["later"]`, 1, 5)
	}
	p.attempt("good", `{}`, 1, 5)
	p.attempt("a", `["break"]`, 1, 5)
	p.attempt("b", `{}`, 1, 5)
	if p.log.count("worker.suspect") > 0 {
		t.Fatal("replaced before three different jobs had failed in a row")
	}
	p.attempt("c", `{}`, 1, 5)
	waitFor(t, func() bool { return !alive(old) })
	if status := p.attempt("d", `{}`, 1, 5); status != core.StatusSuccess {
		t.Errorf("the next job got %v", status)
	}
}

func TestMaxFailuresOfZeroKeepsAFailingWorker(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, fragile)
	old := p.pid(`["pid"]`)
	for i := range 10 {
		p.attempt(fmt.Sprint(i), `["bad"]`, 2, 2)
	}
	if p.pid(`["pid"]`) != old {
		t.Error("the worker was replaced")
	}
}

func TestOneJobOutlivesAPoolOfBrokenWorkers(t *testing.T) {
	t.Parallel()
	// Every worker of the first start is broken, and most have not shown it by the last attempt.
	marker := filepath.Join(t.TempDir(), "repaired")
	p := startPool(t, builtin.WorkerConfig{Count: 6, MaxFailures: 5}, `[ -e `+marker+` ] || broken=1; `+fragile)
	waitFor(t, func() bool { return p.hasRoomFor(6) })
	gate{t: t, path: marker}.set("")
	for attempt, want := range []core.ResultStatus{core.StatusRetry, core.StatusRetry, core.StatusSuccess} {
		if got := p.attempt("only", `{}`, attempt+1, 3); got != want {
			t.Errorf("attempt %d got %v, want %v", attempt+1, got, want)
		}
	}
}

func TestLastAttemptWaitsForTheReplacementOfAFailingWorker(t *testing.T) {
	t.Parallel()
	g := newGate(t)
	p := startPool(t, builtin.WorkerConfig{MaxFailures: 2}, g.before(fragile))
	g.set("closed")
	p.attempt("a", `["break"]`, 1, 1)
	p.attempt("b", `{}`, 1, 1)
	last := newJob("last", "{}")
	last.MaxAttempts = 1
	waiting := p.start(t.Context(), last)
	if status := p.attempt("has attempts left", `{}`, 1, 5); status != core.StatusRetry {
		t.Errorf("another job got %v", status)
	}
	g.set("broken")
	check(t, <-waiting, outcome{core.StatusDefer, time.Second, ""})
	g.set("open")
	p.awaitLog(2, "worker.started")
	waitFor(t, func() bool { return p.attempt("last", `{}`, 1, 1) == core.StatusSuccess })
}

func TestMaxFailuresOfOneSparesJobsWithASingleAttempt(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{MaxFailures: 1}, fragile)
	p.attempt("a", `["break"]`, 1, 1)
	for i := range 5 {
		if status := p.attempt(fmt.Sprint(i), `{}`, 1, 1); status != core.StatusSuccess {
			t.Errorf("job %d got %v", i, status)
		}
	}
}

func TestBadJobsAreNotHeldUpByReplacementsThatDoNotHelp(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{MaxFailures: 2}, fragile)
	start := time.Now()
	for i := range 300 {
		if status := p.attempt(fmt.Sprint(i), `["bad"]`, 2, 2); status != core.StatusRetry {
			t.Fatalf("job %d got %v", i, status)
		}
	}
	// Three replacements are free, and each further one takes a second or more.
	n := p.log.count("worker.suspect")
	if n < 3 || n > 3+int(time.Since(start).Seconds()) {
		t.Errorf("%d replacements in %v", n, time.Since(start))
	}
	// As a last attempt, it waits for a replacement that the last bad job may have started.
	p.attempt("a retry that succeeds ends the backoff", `{}`, 2, 2)
	p.attempt("a", `["bad"]`, 1, 5)
	p.attempt("b", `["bad"]`, 1, 5)
	if p.log.count("worker.suspect", "replacements=1") != 2 {
		t.Error("the backoff goes on")
	}
}

func TestRolloutSwitchesWorkersOnlyAtCommit(t *testing.T) {
	t.Parallel()
	g := newGate(t)
	p := startPool(t, builtin.WorkerConfig{Concurrency: 2}, g.before(multiplexed(`*'"cancel"'*) reply $run DISCARD $$;; *where*) reply $run FAIL $(pwd -P);;`)))
	old := p.pid("{}")
	ctx, cancel := context.WithCancel(t.Context())
	held := p.hold(ctx, newJob("held", `["hold"]`))

	g.set("broken")
	broken := p.Rollout("")
	if err := broken.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "syntax error") {
		t.Errorf("broken code gave %v", err)
	}
	broken.Close()

	g.set("open")
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	next := p.Rollout(dir)
	if err := next.Wait(t.Context()); err != nil || p.pid("{}") != old {
		t.Fatalf("want the old worker until the commit (error %v)", err)
	}
	next.Commit()
	next.Close()
	check(t, p.run(t.Context(), `["where"]`), outcome{core.StatusFail, policyDelay, dir})
	cancel()
	check(t, <-held, outcome{core.StatusDiscard, policyDelay, fmt.Sprint(old)})
	waitFor(t, func() bool { return !alive(old) })
}

func TestWorkersOfARolloutOutlastARestartOfTheirEngine(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, multiplexed(""))
	next := p.Rollout("")
	if err := next.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	next.Commit()
	pid := p.pid("{}")
	p.detach()
	next.Close()
	detach := p.Attach(func(error) {})
	if p.pid("{}") != pid {
		t.Error("the new engine has another worker")
	}
	detach()
	if alive(pid) {
		t.Error("the worker outlived the last engine")
	}
}

func TestJobsAvoidAFailingWorkerWhileAnotherIsFree(t *testing.T) {
	t.Parallel()
	g := newGate(t)
	p := startPool(t, builtin.WorkerConfig{Count: 2, MaxFailures: 1}, g.before(fragile))
	waitFor(t, func() bool { return p.hasRoomFor(2) })
	g.set("closed")
	p.attempt("a", `["break"]`, 1, 5)
	for i := range 4 {
		if status := p.attempt(fmt.Sprint(i), `{}`, 1, 5); status != core.StatusSuccess {
			t.Errorf("job %d got %v", i, status)
		}
	}
}

func (p *testPool) hasRoomFor(calls int) bool {
	for range calls {
		room := p.TryReserve()
		if room == nil {
			return false
		}
		defer room.Release()
	}
	return true
}

func TestWorkerBelowMaxMemoryIsKept(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{MaxMemory: 1 << 40}, multiplexed(""))
	if first, second := p.pid("{}"), p.pid("{}"); first != second {
		t.Errorf("jobs ran in processes %d and %d", first, second)
	}
}
