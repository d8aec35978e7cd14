package builtin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/procfs"
)

// minWorkerLife is the time after its hello from which a worker may retire without having run a job.
const minWorkerLife = time.Second

var errRetiredEarly = errors.New("retired before its first job")

// worker is one resident child process, or one connection to an application.
//
// Jobs go to stdin and replies come from stdout, until the worker writes a message to
// replyPipe. From then on the protocol uses jobPipe and replyPipe only.
//
// Locks are taken in this order: replyPipe, stdout, stderr, mu, an input pipe.
type worker struct {
	stdin, jobPipe            inputPipe
	stdout, stderr, replyPipe outputPipe
	switched                  chan struct{} // closed at the first message on replyPipe
	started                   chan struct{} // closed once the process has started and pid is set
	changed                   chan struct{} // capacity 1: the result of capacity or isUsable has changed, or a silence has ended

	isAttached       bool
	applicationEnded <-chan struct{}

	logger       *slog.Logger
	requests     Requests
	startedAt    time.Time
	bootTimeout  time.Duration
	concurrency  int                // the number of calls at once that the host offers
	terminate    context.CancelFunc // SIGTERM, then SIGKILL after KillAfter
	process      *os.Process        // set before started is closed
	pid          atomic.Int64
	hello        atomic.Pointer[hello] // nil for protocol 1
	helloWasLate atomic.Bool
	jobs         atomic.Int64           // number of jobs sent to it
	quietTicks   atomic.Int64           // heartbeat ticks since its latest message
	stuckTicks   atomic.Int64           // heartbeat ticks for which it has looked frozen
	activity     procfs.Activity        // the sample of the latest tick, which only generation.watch uses
	retiredEarly atomic.Bool            // set before retirement is
	retirement   atomic.Pointer[string] // the reason, if it has asked to be replaced
	exitExpected atomic.Bool            // the host has ended it, or it has retired
	stopOnce     sync.Once

	exited chan struct{} // closed once the pipes are closed and the fields below are set
	err    error         // why it exited
	state  *os.ProcessState

	mu       sync.Mutex
	calls    map[int64]*call // the running calls, by run number
	lastRun  int64
	firstEnd int64   // offset in the input of the end of the first call
	killed   bool    // the host has killed it to end a cancelled call
	recent   excerpt // other output since it was last idle
}

// hello is what a worker has announced in its first message.
type hello struct {
	attempts    int  // see WorkerPool.DefaultAttempts
	multiplexed bool // protocol 3
	concurrency int
	offered     int // its own concurrency, which may exceed that of the pool
	cancels     bool
	stopSignal  bool
	heartbeat   time.Duration // the interval that an attached worker offers, or 0
	lease       time.Duration // the silence after which it wants to lose its calls, or 0
	at          time.Time
}

func newWorker(cfg WorkerConfig, terminate context.CancelFunc) *worker {
	return &worker{
		logger: cfg.Logger, concurrency: cfg.Concurrency, terminate: terminate, calls: map[int64]*call{},
		requests: cfg.Requests, startedAt: time.Now(), bootTimeout: cfg.BootTimeout,
		started: make(chan struct{}), exited: make(chan struct{}), switched: make(chan struct{}), changed: make(chan struct{}, 1),
	}
}

// startWorker starts the command in the background; a failure to start closes exited.
func startWorker(commands *Commands, cfg WorkerConfig, dir string) (*worker, error) {
	ctx, terminate := context.WithCancel(context.Background())
	w := newWorker(cfg, terminate)
	w.stdout.lines = scanner{emit: w.onStdout, bulk: cfg.Bulk}
	w.replyPipe.lines = scanner{emit: w.onReplyPipe, bulk: cfg.Bulk}
	w.stderr.lines = scanner{emit: w.onStderr}
	cmd := exec.CommandContext(ctx, cfg.Command[0], cfg.Command[1:]...)
	cmd.Dir = existingDir(dir)
	cmd.Env = append(os.Environ(), "CONSUMER_PROTOCOL=3", checkpointsVariable, "CONSUMER_CONCURRENCY="+strconv.Itoa(cfg.Concurrency))
	err := errors.Join(w.stdin.open(), w.connect(cmd))
	if err == nil {
		// The boot probe: JSON parsers skip a space before the first envelope.
		_, err = w.stdin.write.Write([]byte(" "))
	}
	if err != nil {
		w.close()
		return nil, err
	}
	go w.execute(commands, cmd)
	return w, nil
}

// existingDir returns "" for a release that a deploy has deleted. A command with an absolute path can still start.
func existingDir(dir string) string {
	_, err := os.Stat(dir)
	if err != nil {
		return ""
	}
	return dir
}

// execute runs the process until it exits.
func (w *worker) execute(commands *Commands, cmd *exec.Cmd) {
	defer close(w.exited)
	cmd.Stdin = w.stdin.read
	_, w.err = commands.run(cmd, func() {
		w.process = cmd.Process
		w.pid.Store(int64(cmd.Process.Pid))
		close(w.started)
	})
	if w.err != nil {
		w.close()
		return
	}
	killGroup(cmd.Process)
	w.close()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = cmd.ProcessState
	w.err = errors.New(strings.TrimSuffix(w.state.String()+": "+w.recent.String(), ": "))
}

// close reads the remaining output and frees the worker's resources.
func (w *worker) close() {
	w.replyPipe.close()
	w.stdout.close()
	w.stderr.close()
	w.stdin.close()
	w.jobPipe.close()
	w.terminate()
}

func (w *worker) usesPipes() bool { return notify.IsClosed(w.switched) }

// input returns the pipe from which the worker reads its jobs.
func (w *worker) input() *inputPipe {
	if w.usesPipes() {
		return &w.jobPipe
	}
	return &w.stdin
}

func (w *worker) isMultiplexed() bool {
	h := w.hello.Load()
	return h != nil && h.multiplexed
}

// capacity is the number of calls that the worker runs at once.
func (w *worker) capacity() int {
	if h := w.hello.Load(); h != nil {
		return h.concurrency
	}
	return 1
}

// awaitBoot waits until the worker has switched to the protocol pipes or read stdin. With
// needHello, reading stdin is not enough. After an error the worker has exited.
func (w *worker) awaitBoot(ctx context.Context, timeout time.Duration, needHello bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for !w.hasBooted(needHello) {
		select {
		case <-w.exited:
			return w.err
		case <-ctx.Done():
			w.terminate()
			<-w.exited
			if needHello {
				return fmt.Errorf("no hello of worker protocol 3 within %v (boot_timeout)", timeout)
			}
			return fmt.Errorf("not ready for a job within %v (boot_timeout)", timeout)
		case <-w.changed:
		case <-time.After(5 * time.Millisecond):
		}
	}
	return nil
}

func (w *worker) hasBooted(needHello bool) bool {
	switch {
	case !notify.IsClosed(w.started):
		return false
	case w.usesPipes():
		return true
	case w.isAttached, !w.stdin.isDrained():
		return false
	}
	w.stdout.catchUp() // a hello precedes the first read
	return !needHello || w.hello.Load() != nil
}

// falseStart returns an error if the worker has retired at its start, or exited before it read a job.
func (w *worker) falseStart() error {
	unused := w.jobs.Load() == 0
	if reason := w.retirement.Load(); reason != nil && unused && w.retiredEarly.Load() {
		return fmt.Errorf("%w: %s", errRetiredEarly, *reason)
	}
	if !notify.IsClosed(w.exited) || w.exitExpected.Load() {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if unused || w.input().consumed() < w.firstEnd {
		return w.err
	}
	return nil
}

// stop asks an idle worker to exit by closing its input.
func (w *worker) stop() {
	w.stopOnce.Do(func() {
		if notify.IsClosed(w.exited) {
			return
		}
		w.exitExpected.Store(true)
		if w.jobs.Load() == 0 && w.hello.Load() == nil { // it would read the boot probe as a last, invalid line
			w.terminate()
			return
		}
		_ = w.input().write.Close()
		time.AfterFunc(w.exitTimeout(), w.terminateIfRunning)
	})
}

// exitTimeout is the time that the worker has after the end of its input. One that takes part in a
// graceful shutdown runs its application's stop hooks, which get as long as the start hooks.
func (w *worker) exitTimeout() time.Duration {
	if w.wantsStopSignal() {
		return max(w.bootTimeout, KillAfter)
	}
	return KillAfter
}

func (w *worker) terminateIfRunning() {
	if w.isMultiplexed() && !notify.IsClosed(w.exited) {
		fix := fmt.Sprintf("make the worker exit within %g s of the end of its input", w.exitTimeout().Seconds())
		w.logger.Warn("worker.terminated", "pid", w.pid.Load(), "fix", fix)
	}
	w.terminate()
}

// withdraw makes the pool send no more jobs, and replace the worker.
func (w *worker) withdraw() {
	w.exitExpected.Store(true)
	notify.Wake(w.changed)
}

func (w *worker) isUsable() bool { return !notify.IsClosed(w.exited) && !w.exitExpected.Load() }
