package processes

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/workdir"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Launcher runs a replica in a child process.
type Launcher func(r *replica, recycler *recycler, watch core.Listener) engine

// childFunc returns the Launcher of a replica.
type childFunc = func(s Spec, replica int) (Launcher, error)

// Launch returns the Launcher of a command. Only its callers link the code for child processes.
func Launch(command supervision.Child) Launcher {
	return func(r *replica, recycler *recycler, watch core.Listener) engine {
		onRecycleMemory := func() { recycler.trigger("memory") }
		return newChild(r.process.spec, command, watch, r.relay, onRecycleMemory, newOutputLog(r.logger))
	}
}

// killMargin is the time between shutdown_timeout and killing the child. It allows for a
// forced shutdown and the last settlements.
const (
	killMargin  = 10 * time.Second
	abortMargin = 2 * time.Second
	outputWait  = time.Second // a grandchild may keep the pipes open
)

// childCrashError reports a child that exited without sending its final report.
type childCrashError struct {
	hadWork bool // it had run jobs, or the process has finished some since the previous crash
	text    string
}

func (e *childCrashError) Error() string { return e.text }

// child implements engine for a replica in a separate OS process. It can run only once.
type child struct {
	spec            Spec
	config          supervision.Child
	watch           core.Listener
	relay           func(*core.Event)
	onRecycleMemory func()
	output          *outputLog

	aborting chan struct{}
	abort    sync.Once
	commands chan command // read by writeCommands; opSetup comes first
	pid      atomic.Int64

	finished  chan struct{} // closed when Run returns
	refreshes refreshes
	notified  chan struct{} // capacity 1; it needs no lock

	overrideChanged chan struct{} // capacity 1; makes writeCommands send override

	mu       sync.Mutex
	override supervision.Override // last requested state, including a local pause
	serving  bool                 // the child has asked for its override
	status   childStatus
	longest  []snapshot.RunningJob
	busy     bool
	end      *childExit
	killed   string // why the parent killed it
}

var _ engine = (*child)(nil)

// newChild returns an unstarted child. watch receives status changes and the child's events;
// relay receives only the events. onRecycleMemory is called while the child exceeds
// recycle.memory.
func newChild(spec Spec, config supervision.Child, watch core.Listener, relay func(*core.Event), onRecycleMemory func(), output *outputLog) *child {
	c := &child{
		spec: spec, config: config, watch: watch, relay: relay, onRecycleMemory: onRecycleMemory, output: output,
		aborting: make(chan struct{}), commands: make(chan command, 64), overrideChanged: make(chan struct{}, 1),
		finished: make(chan struct{}), refreshes: refreshes{changed: make(chan struct{}, 1)}, notified: make(chan struct{}, 1),
	}
	c.send(command{Op: opSetup, Setup: config.Setup})
	return c
}

// Run starts the OS process and waits for it to exit.
func (c *child) Run(ctx context.Context) error {
	defer close(c.finished)
	cmd, pipes, err := c.start()
	if err != nil {
		return fmt.Errorf("start a child process: %w", err)
	}
	c.output.logger.Info("child.started", "pid", cmd.Process.Pid)
	var readers sync.WaitGroup
	readers.Go(func() { c.readReports(pipes.reports) })
	readers.Go(func() { copyLines(c.config.Log, pipes.log) })
	ended := make(chan struct{})
	readers.Go(func() { c.writeCommands(pipes.commands, ended) })
	readers.Go(func() { c.watchMemory(cmd.Process, ended) })
	go func() {
		err = cmd.Wait()
		c.pid.Store(0)
		close(ended)
	}()
	c.await(ctx, cmd.Process, ended)
	pipes.close(&readers)
	c.output.flush()
	return c.exitError(err)
}

// await waits for the child to exit. It forwards shutdown requests and kills a child that does
// not stop in time.
func (c *child) await(ctx context.Context, process *os.Process, ended <-chan struct{}) {
	requested, aborting := ctx.Done(), c.aborting
	killTimer := time.NewTimer(time.Hour)
	killTimer.Stop()
	for {
		select {
		case <-ended:
			return
		case <-requested:
			requested = nil
			c.send(command{Op: opStop})
			killTimer.Reset(c.spec.ShutdownTimeout + killMargin)
		case <-aborting:
			aborting = nil
			c.send(command{Op: opAbort})
			killTimer.Reset(abortMargin)
		case <-killTimer.C:
			c.kill(process, "did not stop in time and was killed")
		}
	}
}

func (c *child) start() (*exec.Cmd, *childPipes, error) {
	cmd := exec.Command(c.config.Path, c.config.Args...)
	cmd.Env = c.config.Env
	cmd.Stdout = c.output.stream("stdout")
	cmd.Stderr = c.output.stream("stderr")
	cmd.WaitDelay = outputWait
	pipes, err := openPipes(cmd)
	if err != nil {
		return nil, nil, err
	}
	setProcessGroup(cmd)
	if err := workdir.Start(cmd); err != nil {
		pipes.closeAll()
		return nil, nil, err
	}
	pipes.closeChildEnds()
	c.pid.Store(int64(cmd.Process.Pid))
	return cmd, pipes, nil
}

// send queues a command without blocking. It drops the command if the child has stopped
// reading; await kills such a child at shutdown.
func (c *child) send(o command) {
	select {
	case c.commands <- o:
	default:
	}
}

// writeCommands writes queued commands to the child until it exits.
func (c *child) writeCommands(pipe io.Writer, ended <-chan struct{}) {
	out := gob.NewEncoder(pipe)
	for {
		var next command
		select {
		case <-ended:
			return
		case next = <-c.commands:
		case <-c.notified:
			next = command{Op: opNotify}
		case <-c.overrideChanged:
			c.mu.Lock()
			next = command{Op: opOverride, Override: c.override}
			c.mu.Unlock()
		}
		if out.Encode(&next) != nil {
			return // the child has exited
		}
	}
}

// kill kills the child and records the reason for Run's error.
func (c *child) kill(process *os.Process, why string) {
	c.mu.Lock()
	c.killed = why
	c.mu.Unlock()
	_ = process.Kill() // it may have exited already
}

// exitError derives Run's result from the child's final report or its exit status.
func (c *child) exitError(exit error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	hadWork := c.busy || c.status.Finished > 0
	// The child's handlers have died with it.
	c.status.Running = 0
	c.status.Held = 0
	c.status.Stuck = 0
	switch {
	case c.end != nil:
		return c.end.err(c.spec.Name)
	case c.killed != "":
		return &childCrashError{hadWork, "the child process " + c.killed}
	case c.output.fatal() != "":
		return &childCrashError{hadWork, "the child process ended: " + c.output.fatal()}
	case exit != nil:
		return &childCrashError{hadWork, "the child process ended: " + exit.Error()}
	}
	return &childCrashError{hadWork, "the child process ended without a reason"}
}

// readReports applies the child's reports until the pipe closes.
func (c *child) readReports(reports io.Reader) {
	in := gob.NewDecoder(reports)
	for {
		var r report
		if err := in.Decode(&r); err != nil {
			if !errors.Is(err, io.EOF) && !errors.Is(err, os.ErrClosed) && !errors.Is(err, io.ErrUnexpectedEOF) {
				c.output.logger.Error("child.report_unreadable", "error", err)
			}
			return
		}
		c.applyReport(&r)
	}
}

func (c *child) applyReport(r *report) {
	c.mu.Lock()
	before := c.state()
	if r.Status != nil {
		c.status = *r.Status
		c.busy = r.Status.Running > 0
	}
	if r.Serving {
		c.serving = true
		notify.Wake(c.overrideChanged)
	}
	if r.Refreshed {
		c.refreshes.answerLocked()
	}
	if r.Longest != nil {
		c.longest = r.Longest.Jobs
	}
	c.busy = c.busy || r.Busy
	if r.End != nil {
		c.end = r.End
	}
	now := c.state()
	c.mu.Unlock()
	if now != before {
		c.watch(&core.Event{Kind: eventkind.Status, Status: now})
	}
	for i := range r.Events {
		e := &r.Events[i]
		event := &core.Event{Kind: e.Kind, Type: e.Type, Outcome: e.Outcome, Reason: e.Reason, ErrText: e.ErrText, Cause: e.Cause, Cost: e.Cost, Wait: e.Wait, N: e.N}
		c.watch(event)
		c.relay(event)
	}
}

// state returns the child's health. The caller holds mu.
func (c *child) state() core.Status {
	return core.Status{Ready: c.status.Ready, Paused: c.status.Paused, Reason: c.status.Reason}
}
