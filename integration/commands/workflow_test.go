package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// verb runs the worker's binary, wants an exit code and returns what it printed.
type verb func(want int, args ...string) (stdout, stderr string)

func verbs(l *e2e.Lab) verb {
	return func(want int, args ...string) (stdout, stderr string) {
		l.T.Helper()
		code, stdout, stderr := l.Run(e2e.Worker, args...)
		if code != want {
			l.T.Errorf("%v: exit code %d, want %d: %s", args, code, want, stderr)
		}
		return stdout, stderr
	}
}

// publishMore publishes, beside what is there, the job from-file that fails and three
// that are due in an hour, whose ids it returns. A priority would be ignored.
func publishMore(t *testing.T, run verb) (delayed []string) {
	t.Helper()
	if _, stderr := run(2, "publish", "--process=play", "--type=play.job", "--priority=high"); !strings.Contains(stderr, "priority: none") {
		t.Errorf("a priority that would be ignored: %s", stderr)
	}
	file := filepath.Join(t.TempDir(), "jobs.ndjson")
	if err := os.WriteFile(file, []byte(e2e.Envelope("from-file", "play.job", `{"do":["FAIL"]}`)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run(0, "publish", "--process=play", "--file="+file)
	ids, _ := run(0, "publish", "--process=play", "--type=play.job", "--delay=1h", "--count=3")
	return strings.Fields(ids)
}

// pauseAndReplay pauses and resumes the process p, replays the dead job from-file, which
// fails once more, and purges it once isDead. Only what is delayed is left after that.
func pauseAndReplay(l *e2e.Lab, p *e2e.Program, run verb, isDead func() bool, delayed []string) {
	t := l.T
	t.Helper()
	if stdout, _ := run(0, "pause", "--process=play"); !strings.Contains(stdout, "paused") {
		t.Errorf("pause says %q", stdout)
	}
	run(0, "publish", "--process=play", "--type=play.job")
	if _, body := e2e.Get(p.AdminAddr(), "/readyz"); !strings.Contains(body, "paused") {
		t.Errorf("/readyz of a paused process: %s", body)
	}
	before := len(l.ReadLedger())
	<-time.After(500 * time.Millisecond)
	if now := len(l.ReadLedger()); now != before {
		t.Errorf("%d jobs ran during the pause", now-before)
	}
	run(0, "resume", "--process=play")
	e2e.Eventually(t, 20*time.Second, "the job runs after the pause", func() bool { return len(l.ReadLedger()) == before+1 })

	if stdout, _ := run(0, "dlq", "ls", "--process=play"); !strings.Contains(stdout, "from-file") {
		t.Errorf("dlq ls: %s", stdout)
	}
	run(0, "dlq", "replay", "--process=play", "--id=from-file")
	e2e.Eventually(t, 20*time.Second, "the replayed job has failed again", func() bool { return e2e.Results(l.ReadLedger(), "FAIL")["from-file"] == 2 })
	e2e.Eventually(t, 20*time.Second, "it is dead again", isDead)
	run(0, "dlq", "purge", "--process=play", "--yes")
	p.Stop(10 * time.Second)
	h := l.Contents("play")
	e2e.SameIDs(t, "delayed", h.Delayed, delayed)
	if len(h.Ready)+len(h.Dead) > 0 {
		t.Errorf("left are %d ready and %d dead", len(h.Ready), len(h.Dead))
	}
}
