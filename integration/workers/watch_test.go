package workers

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// discardingWorker is a worker that discards every job with a text.
func discardingWorker(text string) string {
	return fmt.Sprintf(`while read -r job; do
	id=${job#*'"jobId":"'}
	echo "$id" >>worker.log
	echo '{"jobId":"'"${id%%%%'"'*}"'","status":"DISCARD","error":"%s"}'
done
`, text)
}

func TestWatchReloadsWorkersWhenTheirFilesChange(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	lab := e2e.NewRedisLab(t, config("", "{worker: {command: [sh, worker.sh], count: 1}}"))
	lab.Dir = t.TempDir()
	source := filepath.Join(lab.Dir, "worker.sh")
	writeFile(t, source, discardingWorker("first"))
	host := lab.Start(e2e.Stock, nil, "run", "--all", "--watch")
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, patience)

	jobs := 0
	awaitCode := func(want string) {
		t.Helper()
		e2e.Eventually(t, patience, "a job runs on the code "+want, func() bool {
			jobs++
			lab.Push("play", "t", jobs, 1, payload(`{}`))
			return await(t, host, "job.discarded", jobs)[jobs-1].Error == want
		})
	}
	awaitCode("first")
	writeFile(t, source, discardingWorker("second"))
	awaitCode("second")

	writeFile(t, source, "exit 1 # does not load\n")
	await(t, host, "config.refused", 1)
	awaitCode("second")
	writeFile(t, source, discardingWorker("the third"))
	awaitCode("the third")

	writeFile(t, filepath.Join(lab.Dir, "worker.txt"), discardingWorker("of the new config"))
	lab.Edit("worker.sh", "worker.txt")
	awaitCode("of the new config")
	host.Stop(patience)
	changes := count(host, "watch.changed")
	if changes != 4 {
		t.Errorf("%d reloads for 4 changes", changes)
	}
}

func TestWatchPathMustExist(t *testing.T) {
	t.Parallel()
	lab := e2e.NewRedisLab(t, config("", "{log: {}}"))
	code, _, stderr := lab.Run(e2e.Stock, "run", "--all", "--watch-path=missing")
	if code != 2 {
		t.Errorf("exit code %d", code)
	}
	contains(t, stderr, "missing: no such file")
}
