//go:build !linux

package processes

import "os"

// canLimitMemory reports whether this OS supports memory_limit and recycle.memory.
const canLimitMemory = false

func (c *child) watchMemory(*os.Process, <-chan struct{}) {}
