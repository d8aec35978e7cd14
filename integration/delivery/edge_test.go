package delivery

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// TestAFullDiskUnderTheLogLosesNoJob: what happened to a job is not decided by
// whether it could be logged.
func TestAFullDiskUnderTheLogLosesNoJob(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skipf("this system has no /dev/full: %v", err)
	}
	defer full.Close()
	l := e2e.NewRedisPlay(t, "1")
	published := l.Push("play", "play.job", 0, 200, func(i int) string {
		return [...]string{`{"ms":5}`, `{"do":["RETRY","SUCCESS"]}`, `{"do":["FAIL"]}`, `{"do":["DISCARD"]}`}[i%4]
	})
	path, err := e2e.Worker()
	if err != nil {
		t.Fatal(err)
	}
	p := exec.Command(path, "--config", l.ConfigFile, "--log-level=debug", "run", "--process=play")
	p.Env = []string{"LEDGER=" + l.LedgerFile, "PATH=" + os.Getenv("PATH"), e2e.StateEnv()}
	p.Stdout, p.Stderr = full, full
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- p.Wait() }()
	t.Cleanup(func() { _ = p.Process.Kill() })
	l.AwaitEmpty("play", 20*time.Second)
	if duplicates := e2e.Conserve(t, published, l.Contents("play"), l.ReadLedger); duplicates > 0 {
		t.Errorf("%d duplicates", duplicates)
	}
	if n := len(l.Contents("play").Dead); n != 50 {
		t.Errorf("%d dead letters, want 50", n)
	}
	_ = p.Process.Signal(syscall.SIGTERM)
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("the worker ended with %v", err)
		}
	case <-time.After(10 * time.Second):
		t.Error("the worker did not end")
	}
}

// TestAJobIsNotRemovedWithAnotherOfTheSameID: an id is the producer's word; two
// messages are two jobs, also while one of them runs.
func TestAJobIsNotRemovedWithAnotherOfTheSameID(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	p := l.StartPlay()
	const ready = "dq:ready:{play}"
	for range 2 { // one byte for byte like the running one, one with another payload
		l.Client.LPush(t.Context(), ready, e2e.Envelope("twin", "play.job", `{"ms":600}`))
		runs := len(l.ReadLedger())
		e2e.Eventually(t, 10*time.Second, "the first runs", func() bool { return l.Client.LLen(t.Context(), ready).Val() == 0 })
		l.Client.LPush(t.Context(), ready, e2e.Envelope("twin", "play.job", `{"ms":600}`), e2e.Envelope("twin", "play.job", `{"ms":300}`))
		e2e.Eventually(t, 10*time.Second, "all three have run", func() bool { return len(l.ReadLedger()) == runs+3 })
	}
	l.AwaitEmpty("play", 10*time.Second)
	p.Stop(10 * time.Second)
	if got := e2e.Results(l.ReadLedger(), "SUCCESS")["twin"]; got != 6 {
		t.Errorf("%d runs, want 6", got)
	}
}
