package builtin

import (
	"os"
	"os/exec"
	"runtime"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/workdir"
)

// KillAfter is the time between SIGTERM and SIGKILL. An engine that runs commands needs
// a longer grace period (processes.Spec.Grace), or it counts their handlers as stuck.
const KillAfter = 2 * time.Second

// Commands creates handlers that run child processes, and tracks those processes.
// The zero value is ready to use.
type Commands struct {
	mu      sync.Mutex
	running map[*os.Process]struct{}
	killed  bool
}

// run runs cmd in its own process group and reports whether the end of its context
// terminated it. An error means that it did not start.
func (c *Commands) run(cmd *exec.Cmd, started func()) (terminated bool, err error) {
	runtime.LockOSThread() // see setParentDeathSignal
	defer runtime.UnlockOSThread()
	setProcessGroup(cmd)
	setParentDeathSignal(cmd)
	cmd.Cancel = func() error { // returns before Wait does
		err := terminateGroup(cmd.Process)
		terminated = err == nil
		return err
	}
	// WaitDelay also bounds the wait for pipes that a grandchild holds open.
	cmd.WaitDelay = KillAfter
	if err := workdir.Start(cmd); err != nil {
		return false, err
	}
	c.add(cmd.Process)
	defer c.remove(cmd.Process)
	orphans.add(cmd.Process)
	defer orphans.remove(cmd.Process)
	started()
	_ = cmd.Wait() // ProcessState has the details
	return terminated, nil
}

// Kill sends SIGKILL to the process groups of all running commands, and of any that start
// later. Call it before the program exits, because a forced shutdown does not wait for them.
func (c *Commands) Kill() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.killed = true
	for p := range c.running {
		killGroup(p)
	}
}

func (c *Commands) isKilled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.killed
}

func (c *Commands) add(p *os.Process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.killed {
		killGroup(p)
	}
	if c.running == nil {
		c.running = map[*os.Process]struct{}{}
	}
	c.running[p] = struct{}{}
}

func (c *Commands) remove(p *os.Process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.running, p)
}
