package processes

import (
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"github.com/goconsumer/consumer/internal/base/procfs"
)

// A memory limit has two parts. The Go runtime collects garbage more often as the
// heap nears it, and the parent kills a child whose resident memory exceeds it.
// RLIMIT_DATA and RLIMIT_AS are not used: every command would inherit them, and
// runtimes such as the JVM map far more memory than they use.

// canLimitMemory reports whether this OS supports memory_limit and recycle.memory.
const canLimitMemory = true

const memoryPollInterval = 25 * time.Millisecond

// LimitMemory makes the garbage collector keep this OS process below limit bytes
// (0 = no limit). The parent's Manager enforces the limit. It does not apply to
// commands that this process starts.
func LimitMemory(limit int64) error {
	if limit > 0 {
		debug.SetMemoryLimit(limit / 10 * 9)
	}
	return nil
}

// watchMemory polls the child's resident memory and enforces its limits until it exits.
func (c *child) watchMemory(process *os.Process, ended <-chan struct{}) {
	if c.spec.MemoryLimit <= 0 && c.spec.Recycle.Memory <= 0 {
		return
	}
	tick := time.NewTicker(memoryPollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ended:
			return
		case <-tick.C:
		}
		used, err := procfs.Resident(process.Pid)
		if err != nil { // the child has exited
			continue
		}
		switch {
		case c.spec.MemoryLimit > 0 && used > c.spec.MemoryLimit:
			c.kill(process, fmt.Sprintf("used %d MiB, more than its memory_limit of %d MiB, and was killed", used>>20, c.spec.MemoryLimit>>20))
			return
		case c.spec.Recycle.Memory > 0 && used > c.spec.Recycle.Memory:
			c.onRecycleMemory()
		}
	}
}
