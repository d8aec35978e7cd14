//go:build unix

package builtin_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// application has the socket of a pool.
type application struct {
	*testPool
	listener net.Listener
}

func startApplication(t *testing.T, cfg builtin.WorkerConfig) application {
	t.Helper()
	dir, err := os.MkdirTemp("", "app") //nolint:usetesting // The test's name would make the socket's path too long.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	cfg.Socket = filepath.Join(dir, "socket")
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", cfg.Socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return application{attachPool(t, cfg, "exit 1"), listener}
}

// attached is the application's end of a connection.
type attached struct {
	net.Conn
	t     *testing.T
	lines *bufio.Reader
}

func (a application) accept() attached {
	a.t.Helper()
	w := a.greet(`"cancel":true,"pid":4711`)
	a.await("ready")
	return w
}

func (a application) greet(hello string) attached {
	a.t.Helper()
	conn, err := a.listener.Accept()
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	w := attached{conn, a.t, bufio.NewReader(conn)}
	w.send(hello)
	return w
}

func (a application) begin(ctx context.Context) <-chan error {
	result := make(chan error, 1)
	go func() { result <- a.run(ctx, "1") }()
	return result
}

func (w attached) send(members string) {
	_, _ = fmt.Fprintf(w, "{\"consumerProtocol\":3,%s}\n", members)
}

func (w attached) expect(start string) {
	w.t.Helper()
	line, err := w.lines.ReadString('\n')
	if !strings.HasPrefix(line, start) {
		w.t.Fatalf("the worker read %q (%v), want %s", line, err, start)
	}
}

func (w attached) succeed(result <-chan error) {
	w.t.Helper()
	w.send(`"run":1,"status":"SUCCESS"`)
	if err := <-result; err != nil {
		w.t.Error(err)
	}
}

func TestAttachedWorkerIsReplacedByANewConnection(t *testing.T) {
	t.Parallel()
	app := startApplication(t, builtin.WorkerConfig{MaxJobs: 1})
	for range 2 {
		w := app.accept()
		result := app.begin(t.Context())
		w.expect(`{"run":1,"job":`)
		w.succeed(result)
		if rest, err := io.ReadAll(w.lines); err != nil || len(rest) > 0 {
			t.Errorf("after its last job the worker read %q: %v", rest, err)
		}
	}
	app.awaitLog(2, "worker.recycled", "pid=4711")
}

func TestAttachedWorkerIsToldOfATimeoutAndNotKilled(t *testing.T) {
	t.Parallel()
	app := startApplication(t, builtin.WorkerConfig{})
	w := app.accept()
	ctx, cancel := context.WithCancelCause(t.Context())
	result := app.begin(ctx)
	w.expect(`{"run":1,"job":`)
	cancel(jobrun.ErrTimedOut)
	w.expect(`{"run":1,"cancel":"timeout"}`)
	time.Sleep(builtin.KillAfter + time.Second)
	w.succeed(result)
}

func TestLostConnectionUsesAnAttemptAndNamesItsCause(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	app := startApplication(t, builtin.WorkerConfig{ApplicationEnded: ended})
	for i, cause := range []string{"it closed its connection", "the application has ended"} {
		w := app.accept()
		result := app.begin(t.Context())
		w.expect(`{"run":1,"job":`)
		if i == 1 {
			close(ended)
		}
		_ = w.Close()
		got := core.ResultOf(<-result)
		if got.Status != core.StatusRetry || got.Error() != "worker exited: "+cause {
			t.Errorf("got %v: %v", got.Status, got.Err)
		}
	}
}

func TestJobThatAnAttachedWorkerHasNotReadGoesToAnother(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports unread input")
	}
	app := startApplication(t, builtin.WorkerConfig{})
	w := app.accept()
	result := app.begin(t.Context())
	w.expect(`{"run":1,"job":`)
	w.succeed(result)
	result = app.begin(t.Context())
	_, _ = w.Read(make([]byte, 1))
	_ = w.Close()
	w = app.accept()
	w.expect(`{"run":1,"job":`)
	w.succeed(result)
}

func TestPoolWithoutItsApplicationIsUnavailable(t *testing.T) {
	t.Parallel()
	attachPool(t, builtin.WorkerConfig{Socket: filepath.Join(t.TempDir(), "none")}, "exit 1").await("connect to the application")
}
