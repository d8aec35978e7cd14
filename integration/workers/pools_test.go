package workers

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// poolWorker discards each job with its first argument as the error, after the time in its second.
const poolWorker = `while read -r job; do
	id=${job#*'"jobId":"'}
	sleep "$2"
	echo '{"jobId":"'"${id%%'"'*}"'","status":"DISCARD","error":"'"$1"'"}'
done`

func newPoolLab(t *testing.T, config string) *e2e.Lab {
	t.Parallel()
	l := e2e.NewRedisLab(t, `
transports: {redis: {url: "REDIS"}}
admin: {listen: "127.0.0.1:0"}
defaults: {transport: redis}
`+config)
	l.Dir = t.TempDir()
	writeFile(t, filepath.Join(l.Dir, "worker.sh"), poolWorker)
	return l
}

func TestProcessesShareAPoolInTheirOrder(t *testing.T) {
	l := newPoolLab(t, `
processes: {low: {queue: low}, high: {queue: high}}
handlers:
  "*": {worker: {command: [sh, worker.sh, shared, "0.05"], count: 4, order: [high, low]}}
`)
	const jobs = 60
	l.Push("low", "t", 0, jobs, payload(`{}`))
	l.Push("high", "t", 0, jobs, payload(`{}`))
	ended := await(t, l.Start(e2e.Stock, nil, "run", "--all"), "job.discarded", 2*jobs)
	slices.Reverse(ended)
	lowAfterHigh := slices.IndexFunc(ended, func(line jobLine) bool { return strings.HasPrefix(line.JobID, "high") })
	// Taking turns would leave hardly any.
	if lowAfterHigh < jobs/2 {
		t.Errorf("only %d of %d low jobs have waited for the last high one", lowAfterHigh, jobs)
	}
}

func TestProcessWithItsOwnHandlersHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	for _, isolation := range []string{"goroutine", "os"} {
		t.Run(isolation, func(t *testing.T) {
			l := newPoolLab(t, `
processes:
  mail: {queue: mail}
  video:
    queue: video
    isolation: `+isolation+`
    shutdown_timeout: 1s
    handlers:
      slow: {worker: {command: [sh, worker.sh, slow, "600"], count: 1}}
      "*": {worker: {command: [sh, worker.sh, first, "0"], count: 1}}
handlers:
  "*": {worker: {command: [sh, worker.sh, shared, "0"], count: 1}}
`)
			p := l.Start(e2e.Stock, nil, "run", "--all")
			done := 0
			expect := func(queue, jobType, pool string) {
				t.Helper()
				e2e.AwaitReadiness(t, p.AdminAddr(), http.StatusOK, patience)
				done++
				l.Push(queue, jobType, done, 1, payload(`{}`))
				contains(t, await(t, p, "job.discarded", done)[done-1].Error, pool)
			}
			l.Push("video", "slow", 0, 1, payload(`{}`))
			expect("mail", "slow", "shared")
			expect("video", "t", "first")

			l.Edit("first", "second")
			p.Signal(syscall.SIGHUP)
			await(t, p, "config.reloaded", 1)
			expect("video", "t", "second")
			expect("mail", "t", "shared")
			p.Stop(patience)
		})
	}
}
