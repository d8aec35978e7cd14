package processes

import (
	"fmt"
	"os"
	"time"

	"github.com/goconsumer/consumer/internal/base/procfs"
)

// A memory limit has two parts. In the child, the Go runtime collects garbage more often as the
// heap nears it, and the parent kills a child whose resident memory exceeds it.
// RLIMIT_DATA and RLIMIT_AS are not used: every command would inherit them, and
// runtimes such as the JVM map far more memory than they use.

// canLimitMemory reports whether this OS supports memory_limit and recycle.memory.
const canLimitMemory = true

const memoryPollInterval = 25 * time.Millisecond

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
