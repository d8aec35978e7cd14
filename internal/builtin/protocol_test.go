//go:build unix

package builtin_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// multiplexed returns a shell worker of protocol 3 that runs cases on each line of its input.
// They can use $run, "say MEMBERS" and "reply RUN STATUS TEXT". By default it fails the job with its pid.
func multiplexed(cases string) string {
	return `say() { echo '{"consumerProtocol":3,'"$1"'}' >&4; }
	reply() { say '"run":'$1',"status":"'$2'","error":"'"$3"'"'; }
	say '"concurrency":'$CONSUMER_CONCURRENCY',"cancel":true'
	while read -r line <&3; do
		run=${line#*:}; run=${run%%,*}
		case "$line" in ` + cases + `
		*hold*) held="$held $run"; say '"run":'$run',"output":"holding"';;
		*) reply $run FAIL $$;;
		esac
	done`
}

// overStdio moves a worker from the protocol pipes to stdin and stdout.
func overStdio(script string) string { return "exec 3<&0 4>&1; " + script }

func newJob(id, payload string) *core.Job {
	return &core.Job{ID: id, Type: "t", Payload: []byte(payload), Attempt: 1, MaxAttempts: 5}
}

func (p *testPool) start(ctx context.Context, job *core.Job) <-chan error {
	done := make(chan error, 1)
	go func() { done <- p.Handle(ctx, job) }()
	return done
}

// hold starts a job that the worker reads and does not answer.
func (p *testPool) hold(ctx context.Context, job *core.Job) <-chan error {
	p.t.Helper()
	parts := []string{"jobId=" + job.ID + " ", "holding"}
	before := p.log.count(parts...)
	done := p.start(ctx, job)
	p.awaitLog(before+1, parts...)
	return done
}

func TestOneWorkerRunsSeveralJobsAndRepliesInAnyOrder(t *testing.T) {
	t.Parallel()
	script := multiplexed(`*finish*) for r in $run $held; do reply $r FAIL "run $r"; done;;`)
	for name, script := range map[string]string{"pipes": script, "stdio": overStdio(script)} {
		t.Run(name, func(t *testing.T) {
			p := startPool(t, builtin.WorkerConfig{Concurrency: 3}, script)
			first, second := p.hold(t.Context(), newJob("same", `["hold"]`)), p.hold(t.Context(), newJob("same", `["hold"]`))
			room := p.TryReserve()
			if room == nil || p.TryReserve() != nil || p.Size() != 3 {
				t.Fatal("want room for exactly one more job")
			}
			room.Release()
			check(t, p.run(t.Context(), `["finish"]`), outcome{core.StatusFail, policyDelay, "run 3"})
			check(t, <-first, outcome{core.StatusFail, policyDelay, "run 1"})
			check(t, <-second, outcome{core.StatusFail, policyDelay, "run 2"})
		})
	}
}

func TestWorkerOfAnOlderProtocolGetsOneJobAtATime(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{Count: 2, Concurrency: 8}, hello+` >&4; cat <&3`)
	p.awaitLog(2, "worker.started")
	first, second := p.Reserve(t.Context()), p.Reserve(t.Context())
	if first == nil || second == nil || p.TryReserve() != nil {
		t.Error("want room for one job in each worker")
	}
	if n := p.log.count("worker.concurrency_lowered", "configured=8 supported=1"); n != 1 {
		t.Errorf("%d warnings, want 1", n)
	}
}

func TestCancellationReachesOneJobAndSparesItsWorker(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{Concurrency: 3},
		multiplexed(`*'"cancel"'*) why=${line#*'cancel":"'}; reply $run DISCARD ${why%'"}'};;`))
	pid := p.pid("{}")
	reasons := map[error]string{jobrun.ErrTimedOut: "timeout", jobrun.ErrCancelled: "cancelled", core.ErrStopping: "shutdown", jobrun.ErrLost: "shutdown"}
	for cause, reason := range reasons {
		ctx, cancel := context.WithCancelCause(t.Context())
		done := p.hold(ctx, newJob("a", `["hold"]`))
		cancel(cause)
		check(t, <-done, outcome{core.StatusDiscard, policyDelay, reason})
	}
	time.Sleep(builtin.KillAfter + 100*time.Millisecond) // the grace periods end
	if p.pid("{}") != pid {
		t.Error("the worker was replaced")
	}
}

func TestIgnoredCancellationKillsTheWorkerAndCostsOtherJobsNoAttempt(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{Concurrency: 2}, multiplexed(`*'"cancel"'*) ;;`))
	pid := p.pid("{}")
	ctx, cancel := context.WithCancelCause(t.Context())
	stuck, other := p.hold(ctx, newJob("stuck", `["hold"]`)), p.hold(t.Context(), newJob("other", `["hold"]`))
	cancel(jobrun.ErrTimedOut)
	check(t, <-stuck, outcome{core.StatusRetry, policyDelay, jobrun.ErrTimedOut.Error()})
	check(t, <-other, outcome{core.StatusDefer, 0, "the worker was killed to stop another job"})
	if p.pid("{}") == pid || p.log.count("worker.killed", "jobId=stuck") != 1 || p.log.count("worker.exited") > 0 {
		t.Error("want a new worker, and a warning that names the job")
	}
}

func TestLastAttemptThatTimesOutInABlockedWorkerIsRepeatedAlone(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{Concurrency: 2}, multiplexed(`*'"cancel"'*) ;;`))
	last := newJob("last", `["hold"]`)
	last.Attempt = last.MaxAttempts
	ctx, cancel := context.WithCancelCause(t.Context())
	shared, blocker := p.hold(ctx, last), p.hold(t.Context(), newJob("blocker", `["hold"]`))
	cancel(jobrun.ErrTimedOut)
	check(t, <-shared, outcome{core.StatusDefer, 0, ""})
	<-blocker

	ctx, cancel = context.WithCancelCause(t.Context())
	alone := p.hold(ctx, last)
	if p.TryReserve() != nil {
		t.Error("another job may join the repeated attempt")
	}
	cancel(jobrun.ErrTimedOut)
	check(t, <-alone, outcome{core.StatusRetry, policyDelay, jobrun.ErrTimedOut.Error()})
}

func TestWorkerThatOutlastsTheEndOfItsInputIsLogged(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, multiplexed("")+"; sleep 600")
	p.detach()
	if p.log.count("level=WARN", "worker.terminated") != 1 {
		t.Error("want a warning")
	}
}

func TestWorkerWithAStopSignalHasTimeForItsStopHooks(t *testing.T) {
	t.Parallel()
	script := strings.Replace(multiplexed(""), `"cancel":true`, `"stopSignal":true`, 1)
	p := startPool(t, builtin.WorkerConfig{}, script+"; sleep 3; echo flushed >&2")
	p.detach()
	if p.log.count("flushed") != 1 {
		t.Error("the hook has not ended")
	}
}

func TestCrashAmongSeveralJobsRepeatsALastAttemptAlone(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{Concurrency: 3}, multiplexed(`*crash*) exit 3;; *finish*) for r in $run $held; do reply $r SUCCESS; done;;`))
	crashing := newJob("crashing", `["crash"]`)
	crashing.Attempt = 5
	other := p.hold(t.Context(), newJob("other", `["hold"]`))
	check(t, p.Handle(t.Context(), crashing), outcome{core.StatusDefer, 0, ""})
	check(t, <-other, outcome{core.StatusRetry, policyDelay, ""})

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	other = p.hold(ctx, newJob("other", `["hold"]`))
	check(t, p.Handle(t.Context(), crashing), outcome{core.StatusRetry, policyDelay, "worker exited: exit status 3"})
	if len(other) > 0 {
		t.Errorf("the second crash ended another job: %v", <-other)
	}
	cancel()
	<-other
}

func TestOutputIsLoggedWithItsJobAndLevel(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{Concurrency: 2}, multiplexed(`*print*)
		say '"run":'"$held"',"output":"of the held job","level":"error"'
		say '"run":'$run',"output":"of this job","level":"debug"'
		say '"output":"of no job"'
		say '"output":"{\"level\":\"fatal\"}","level":"info"'
		say '"run":99,"jobId":"ended","output":"late"'
		say '"run":99,"status":"SUCCESS"'
		echo ambiguous;;
		*'"cancel"'*) reply $run RETRY;;`))
	ctx, cancel := context.WithCancel(t.Context())
	held, printing := p.hold(ctx, newJob("held", `["hold"]`)), p.start(ctx, newJob("printing", `["print"]`))
	p.awaitLog(1, "level=ERROR", `jobId=held line="of the held job"`)
	p.awaitLog(1, "level=DEBUG", `jobId=printing line="of this job"`)
	p.awaitLog(1, "level=INFO", `jobId="" line="of no job"`)
	p.awaitLog(1, "level=ERROR", "fatal")
	p.awaitLog(1, "jobId=ended line=late")
	p.awaitLog(1, "worker.reply_ignored")
	p.awaitLog(1, `jobId="" line=ambiguous`)
	cancel()
	check(t, <-held, outcome{core.StatusRetry, policyDelay, ""})
	check(t, <-printing, outcome{core.StatusRetry, policyDelay, ""})
}

func TestEveryLineOnStderrHasItsJobAndTheLevelOfItsRecord(t *testing.T) {
	t.Parallel()
	const print = `id=${job#*'"jobId":"'}; id=${id%%'"'*}
		yes "of $id" | head -n 500 >&2
		printf '%s\n' '{"levelname":"INFO"}' '{"level":50}' '{"level":400,"level_name":"CRITICAL"}' >&2
		echo '{"consumerProtocol":2,"jobId":"'$id'","status":"SUCCESS"}'`
	for name, script := range map[string]string{
		"pipes": hello + ` >&4; while read -r job <&3; do ` + print + ` >&4; done`,
		"stdio": `while read -r job; do ` + print + `; done`,
	} {
		t.Run(name, func(t *testing.T) {
			p := startPool(t, builtin.WorkerConfig{}, script)
			for i := range 10 {
				id := fmt.Sprint("job", i)
				check(t, p.Handle(t.Context(), newJob(id, "{}")), outcome{core.StatusSuccess, policyDelay, ""})
				plain := p.log.count("level=WARN", "jobId="+id+` line="of `+id)
				info, severe := p.log.count("level=INFO", "jobId="+id), p.log.count("level=ERROR", "jobId="+id)
				if plain != 500 || info != 1 || severe != 2 {
					t.Fatalf("%s has %d plain lines, %d at info and %d at error", id, plain, info, severe)
				}
			}
		})
	}
}

func TestWorkerWithoutAHandlerReportsAnUnregisteredType(t *testing.T) {
	t.Parallel()
	plain := func(status, text string) string {
		return hello + `; while read -r job; do echo '{"consumerProtocol":2,"jobId":"job_1","status":"` + status + `","error":"` + text + `"}'; done`
	}
	for script, want := range map[string]bool{
		multiplexed(`*job*) reply $run UNREGISTERED;;`):               true,
		plain("UNREGISTERED", "no such class"):                        true,
		plain("FAIL", "the worker has no handler for job type t"):     true,
		plain("FAIL", "the worker has no handler for job type other"): false,
	} {
		err := startPool(t, builtin.WorkerConfig{}, script).run(t.Context(), "{}")
		if errors.Is(err, jobrun.ErrUnregistered) != want {
			t.Errorf("got %v from %s", err, script)
		}
	}
}

func TestRetiredWorkerFinishesItsJobsAndGetsNoMore(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{Concurrency: 3}, multiplexed(`
		*retire*) say '"run":'$run',"status":"SUCCESS","retire":"cache is stale"';;
		*'"cancel"'*) reply $run DISCARD $$;;`))
	pid := p.pid("{}")
	ctx, cancel := context.WithCancel(t.Context())
	held := p.hold(ctx, newJob("held", `["hold"]`))
	check(t, p.run(t.Context(), `["retire"]`), outcome{core.StatusSuccess, policyDelay, ""})
	if p.pid("{}") == pid || p.log.count("worker.retired", "cache is stale") != 1 {
		t.Error("want a new worker, and the reason in the log")
	}
	cancel()
	check(t, <-held, outcome{core.StatusDiscard, policyDelay, fmt.Sprint(pid)})
	waitFor(t, func() bool { return !alive(pid) })
}

func TestWorkerThatRetiresAtOnceCannotStart(t *testing.T) {
	t.Parallel()
	script := strings.Replace(multiplexed(""), "while", `say '"retire":"no licence"'; while`, 1)
	attachPool(t, builtin.WorkerConfig{}, script).await("retired before its first job: no licence")
}

func TestOneWorkerThatRetiresAtOnceIsNoFailure(t *testing.T) {
	t.Parallel()
	once := fmt.Sprintf(`mkdir %q 2>/dev/null && say '"retire":"deploy"'; while`, filepath.Join(t.TempDir(), "retired"))
	p := attachPool(t, builtin.WorkerConfig{}, strings.Replace(multiplexed(""), "while", once, 1))
	waitFor(t, func() bool { return p.log.count("worker.started") == 2 })
	if p.log.count("worker.retired") != 1 || p.log.count("worker.boot_failed") != 0 {
		t.Error("want one retirement, and no failed boot in the log")
	}
}

func TestIdleWorkerMayRetireLater(t *testing.T) {
	t.Parallel()
	script := strings.Replace(multiplexed(""), "while", `sleep 2; say '"retire":"restart"'; while`, 1)
	p := startPool(t, builtin.WorkerConfig{}, script)
	p.awaitLog(2, "worker.started")
	if p.log.count("worker.boot_failed") > 0 {
		t.Error("the retirement counts as a failed start")
	}
}

func TestHelloAfterTheFirstJobCostsNoAttempt(t *testing.T) {
	t.Parallel()
	// The wrapper reads stdin at once, and the worker is slow to start.
	p := startPool(t, builtin.WorkerConfig{}, `cat | { sleep 0.5; `+overStdio(multiplexed(`*'"job":'*) reply $run SUCCESS;;`))+`; }`)
	check(t, p.run(t.Context(), "{}"), outcome{core.StatusSuccess, policyDelay, ""})
}

func TestBulkCallHasOneResultOrOnePerJob(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{Bulk: true}, multiplexed(`
		*'"jobs":[{'*each*) say '"run":'$run',"index":1,"output":"second"'
			say '"run":'$run',"results":[{"status":"SUCCESS","result":"'$(head -c 1100000 /dev/zero | tr '\0' x)'"},{"status":"FAIL","error":"bad"}]';;
		*broken*) say '"run":'$run',"results":7';;
		*split*) say '"run":'$run',"status":"FAIL","error":"one of them","split":true';;
		*crash*) exit 3;;`))
	call := func(payload string) error {
		return p.HandleBulk(t.Context(), []core.BulkJob[[]byte]{{Job: newJob("a", payload)}, {Job: newJob("b", "{}")}})
	}
	each, _ := errors.AsType[core.BulkErrors](call(`["each"]`))
	if len(each) != 2 || each[0] != nil || p.log.count("jobId=b line=second") != 1 {
		t.Fatalf("got %v", each)
	}
	check(t, each[1], outcome{core.StatusFail, policyDelay, "bad"})
	check(t, call(`["broken"]`), outcome{core.StatusRetry, policyDelay, `the worker's "results" are not a JSON array of less than 16 MiB`})
	splitType := fmt.Sprintf("%T", jobrun.Split(errors.New("any")))
	for payload, want := range map[string]bool{`["split"]`: true, `["crash"]`: true, `{}`: false} {
		if err := call(payload); err == nil || fmt.Sprintf("%T", err) == splitType != want {
			t.Errorf("%s: got %T: %v", payload, err, err)
		}
	}
}

func TestBulkNeedsProtocol3(t *testing.T) {
	t.Parallel()
	attachPool(t, builtin.WorkerConfig{Bulk: true}, hello+` >&4; cat <&3`).await("bulk needs worker protocol 3")
	attachPool(t, builtin.WorkerConfig{Bulk: true, BootTimeout: 200 * time.Millisecond}, `cat`).await("no hello of worker protocol 3")
}

func TestSingleJobIsNotMixedUpWithABulkCall(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, multiplexed(`*job*) say '"run":'$run',"results":[{"status":"SUCCESS"}]';;`))
	check(t, p.run(t.Context(), "{}"), outcome{core.StatusRetry, policyDelay, `the worker replied to a single job with "results" instead of a status`})
	err := p.HandleBulk(t.Context(), []core.BulkJob[[]byte]{{Job: newJob("a", "{}")}})
	check(t, err, outcome{core.StatusRetry, policyDelay, "a bulk call needs a worker pool with WorkerConfig.Bulk"})
}

func TestCancelledCallersLeaveThePoolsCapacity(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, multiplexed(""))
	held := p.Reserve(t.Context())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if p.Reserve(ctx) != nil {
		t.Fatal("one worker gave two reservations")
	}
	held.Release()
	if p.Reserve(ctx) == nil {
		t.Fatal("the cancelled caller has kept the worker")
	}
	check(t, p.run(ctx, "{}"), outcome{core.StatusDefer, time.Second, "no free worker: context canceled"})
}

func TestWorkerThatCannotCancelIsTerminated(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, strings.Replace(multiplexed(""), `"cancel":true`, `"cancel":false`, 1))
	pid := p.pid("{}")
	ctx, cancel := context.WithCancelCause(t.Context())
	done := p.hold(ctx, newJob("a", `["hold"]`))
	cancel(jobrun.ErrTimedOut)
	check(t, <-done, outcome{core.StatusRetry, policyDelay, jobrun.ErrTimedOut.Error()})
	if p.pid("{}") == pid || p.log.count("worker.killed") > 0 {
		t.Error("want a new worker, without a grace period")
	}
}

func TestOversizedErrorThatIsNotAStringIsLeftOut(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{},
		multiplexed(`*job*) say '"run":'$run',"status":"FAIL","error":["'$(head -c 1100000 /dev/zero | tr '\0' x)'"]';;`))
	check(t, p.run(t.Context(), "{}"), outcome{core.StatusFail, policyDelay, "replied FAIL (worker)"})
}

func TestForegroundWorkerSeesTheEndOfItsInputAfterItsReply(t *testing.T) {
	t.Parallel()
	var output logBuffer
	terminal := builtin.Terminal{Stdout: &output, Stderr: &output, Logger: slog.New(slog.DiscardHandler)}
	handler := terminal.Worker("/bin/sh", "-c", `while read -r job <&3; do echo '{"jobId":"a","status":"SUCCESS"}' >&4; done; echo cleaned up`)
	check(t, handler(t.Context(), newJob("a", "{}")), outcome{core.StatusSuccess, policyDelay, ""})
	if output.count("cleaned up") != 1 {
		t.Error("the worker was terminated before it could clean up")
	}
}
