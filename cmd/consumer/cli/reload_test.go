package cli_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
)

// slowStart is a log that sends SIGHUP at the line host.start, and holds the host up before it starts its processes.
type slowStart struct {
	lockedBuffer
	signals chan<- os.Signal
}

func (s *slowStart) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`"host.start"`)) {
		s.signals <- syscall.SIGHUP
		time.Sleep(300 * time.Millisecond)
	}
	return s.lockedBuffer.Write(line)
}

func TestASIGHUPDuringTheStartIsApplied(t *testing.T) {
	t.Parallel()
	path := writeConfig(t, embeddedProcess)
	signals := make(chan os.Signal, 1)
	stderr := &slowStart{signals: signals}
	done := make(chan int, 1)
	go func() {
		done <- cli.Execute(context.Background(), cli.Options{}, cli.Process{
			Args: []string{"run", "--all", "--config", path}, Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: stderr, Signals: signals,
		})
	}()
	hasLogged := func(msg string) bool { return strings.Contains(stderr.String(), msg) }
	eventually(t, func() bool { return hasLogged("config.reloaded") || hasLogged("config.refused") })
	signals <- syscall.SIGTERM
	if code := <-done; code != 0 || hasLogged("config.refused") {
		t.Errorf("exit code %d:\n%s", code, stderr.String())
	}
}
