package builtin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// An attached worker is a connection to the socket of an application. The host connects where it would start a
// process, and disconnects where it would stop one. It sends no signal, because the processes are not its own.

// Libraries tell these two apart by their text, which the next attempt has as its last error.
var (
	errDisconnected     = errors.New("worker exited: it closed its connection")
	errApplicationEnded = errors.New("worker exited: the application has ended")
)

// attachWorker asks the application for one more worker.
func attachWorker(ctx context.Context, cfg WorkerConfig) (*worker, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", cfg.Socket)
	if err != nil {
		return nil, fmt.Errorf("connect to the application: %w", err)
	}
	w := newWorker(cfg, func() { _ = conn.Close() })
	w.isAttached = true
	w.applicationEnded = cfg.ApplicationEnded
	w.jobPipe.write = writeHalf{conn.(*net.UnixConn)}
	close(w.started)
	go w.readSocket(conn, &scanner{emit: w.onReplyPipe, bulk: cfg.Bulk})
	return w, nil
}

// writeHalf ends a worker's input when it is closed, and lets its last messages arrive.
type writeHalf struct{ *net.UnixConn }

func (h writeHalf) Close() error { return h.CloseWrite() }

// readSocket handles the worker's messages until either side closes the connection.
func (w *worker) readSocket(conn net.Conn, lines *scanner) {
	defer close(w.exited)
	_, err := io.Copy(lines, conn)
	w.terminate()
	// Linux reports a reset if the worker has left input unread.
	w.jobPipe.endSocket(errors.Is(err, syscall.ECONNRESET))
	w.err = errDisconnected
}

// disconnectResult is crashResult for an attached worker. The end of the application also stops the host, but
// it uses an attempt. Otherwise a job that crashes its application would do so for ever.
func (w *worker) disconnectResult(ctx context.Context) error {
	stopping := core.Stopping(ctx)
	select {
	case <-stopping:
	case <-ctx.Done():
	case <-time.After(otherExitWait):
	}
	switch {
	case notify.IsClosed(w.applicationEnded):
		return jobresult.Retry(errApplicationEnded)
	case notify.IsClosed(stopping):
		return fmt.Errorf("%w: %w", core.ErrStopping, errDisconnected)
	}
	return jobresult.Retry(errDisconnected)
}
