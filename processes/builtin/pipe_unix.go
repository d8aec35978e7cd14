//go:build unix

package builtin

import (
	"os"

	"golang.org/x/sys/unix"
)

// isDrained reports whether the open pipe with this read end is empty.
func isDrained(pipe *os.File) (drained bool) {
	if conn, err := pipe.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { // fails if the pipe is closed
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
			drained = err == nil && n == 0
		})
	}
	return drained
}
