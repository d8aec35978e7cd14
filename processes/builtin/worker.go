package builtin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/mask"
)

// errNotRead means that a worker exited before it read the job, which therefore has not run.
var errNotRead = errors.New("worker exited before it read the job")

// worker is one resident child process. It runs one job at a time.
//
// The host keeps the read end of the worker's stdin open too. Bytes left in that pipe
// show that a worker has not booted yet, or that it exited without reading its job.
type worker struct {
	logger    *slog.Logger
	stdin     *os.File
	readEnd   *os.File
	terminate context.CancelFunc // TERM, then KILL after KillAfter
	replies   chan error         // cap 1: the current job's result
	pid       atomic.Int64
	jobs      atomic.Int64 // sent to it
	retired   atomic.Bool  // the host asked it to exit

	exited chan struct{} // closed once the two fields below are set
	err    error         // why it exited
	unread int64         // bytes left in stdin

	mu     sync.Mutex
	ctx    context.Context // of the current job; nil when idle
	jobID  string
	recent tail // other output since the last job began
}

// startWorker starts the command in the background; a failure to start closes exited.
func startWorker(commands *Commands, command []string, logger *slog.Logger) (*worker, error) {
	w := &worker{logger: logger, replies: make(chan error, 1), exited: make(chan struct{}), recent: tail{limit: stderrTail}}
	var err error
	if w.readEnd, w.stdin, err = os.Pipe(); err != nil {
		return nil, err
	}
	// The boot probe: JSON parsers skip a space before the first envelope.
	if _, err := w.stdin.WriteString(" "); err != nil {
		return nil, errors.Join(err, w.stdin.Close(), w.readEnd.Close())
	}
	var ctx context.Context
	ctx, w.terminate = context.WithCancel(context.Background())
	go w.execute(commands, exec.CommandContext(ctx, command[0], command[1:]...))
	return w, nil
}

// execute runs the process to its end.
func (w *worker) execute(commands *Commands, cmd *exec.Cmd) {
	defer close(w.exited)
	defer w.terminate()
	stdout, stderr := &scanner{emit: w.onStdout}, &scanner{emit: w.onStderr}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = w.readEnd, stdout, stderr
	if _, w.err = commands.run(cmd, func() { w.pid.Store(int64(cmd.Process.Pid)) }); w.err == nil {
		kill(cmd.Process) // the rest of its group
		stdout.flush()
		stderr.flush()
		w.mu.Lock()
		w.err = errors.New(strings.TrimSuffix(cmd.ProcessState.String()+": "+w.recent.text(), ": "))
		w.mu.Unlock()
	}
	_ = w.stdin.Close() // also interrupts a write
	w.unread, _ = io.Copy(io.Discard, w.readEnd)
	_ = w.readEnd.Close()
}

// awaitBoot waits until the worker reads stdin. After an error the worker has exited.
func (w *worker) awaitBoot(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for w.pid.Load() == 0 || !isDrained(w.readEnd) {
		select {
		case <-w.exited:
			return w.err
		case <-ctx.Done():
			w.terminate()
			<-w.exited
			return fmt.Errorf("it did not read stdin within %v (boot_timeout)", timeout)
		case <-time.After(5 * time.Millisecond):
		}
	}
	return nil
}

// run sends one job and returns its result. When ctx ends, the worker is terminated.
func (w *worker) run(ctx context.Context, job *core.Job) error {
	w.mu.Lock()
	w.ctx, w.jobID, w.recent.bytes = ctx, job.ID, w.recent.bytes[:0]
	w.mu.Unlock()
	w.jobs.Add(1)
	stop := context.AfterFunc(ctx, w.terminate)
	defer func() {
		if !stop() {
			w.retired.Store(true)
		}
	}()
	written, _ := w.stdin.Write(envelopeLine(job)) // fails only when the worker exits
	select {
	case result := <-w.replies:
		return result
	case <-w.exited:
	}
	switch {
	case len(w.replies) > 0:
		return <-w.replies
	case w.unread >= int64(written):
		return errNotRead
	case ctx.Err() != nil:
		return core.Retry(context.Cause(ctx))
	}
	return core.Retry(fmt.Errorf("worker exited: %w", w.err))
}

// lineBreaks are the characters at which line readers split, with their JSON equivalents.
// CR and LF occur only between tokens, and the others only inside strings.
var lineBreaks = [...][2]string{{"\n", " "}, {"\r", " "}, {"\u0085", `\u0085`}, {"\u2028", `\u2028`}, {"\u2029", `\u2029`}}

// envelopeLine encodes a job as one line.
func envelopeLine(job *core.Job) []byte {
	text := job.As(core.FormatJob).Append(nil)
	for _, pair := range lineBreaks {
		if bytes.Contains(text, []byte(pair[0])) {
			text = bytes.ReplaceAll(text, []byte(pair[0]), []byte(pair[1]))
		}
	}
	return append(text, '\n')
}

// retire asks an idle worker to exit by closing its stdin.
func (w *worker) retire() {
	w.retired.Store(true)
	if w.jobs.Load() == 0 { // it would read the boot probe as a last, invalid line
		w.terminate()
		return
	}
	_ = w.stdin.Close()
	time.AfterFunc(KillAfter, w.terminate)
}

func (w *worker) isUsable() bool {
	select {
	case <-w.exited:
		return false
	default:
		return !w.retired.Load()
	}
}

// onStdout accepts a reply only if it names the current job.
func (w *worker) onStdout(l *line) {
	w.mu.Lock()
	defer w.mu.Unlock()
	named := w.ctx != nil && l.jobID == w.jobID
	reported := w.ctx != nil && (named || l.jobID == "") && l.report(w.ctx)
	switch {
	case named && l.isObject && l.hasStatus:
		l.reportResult(w.ctx)
		w.ctx, w.jobID = nil, ""
		w.replies <- l.outcome("worker")
	case l.hasStatus:
		w.logLocked(slog.LevelWarn, "worker.reply_ignored", l, "fix", "reply with one line of JSON that has the current job's jobId")
	case !reported:
		w.logLocked(slog.LevelInfo, "worker.output", l, "stream", "stdout")
	}
}

func (w *worker) onStderr(l *line) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logLocked(slog.LevelWarn, "worker.output", l, "stream", "stderr")
}

func (w *worker) logLocked(level slog.Level, message string, l *line, attrs ...any) {
	text := mask.URL(core.CutText(string(bytes.TrimRight(l.text, "\r")), maxText))
	_, _ = fmt.Fprintln(&w.recent, text) // a tail never fails
	w.logger.Log(context.Background(), level, message, append(attrs, "pid", w.pid.Load(), "jobId", w.jobID, "line", text)...)
}
