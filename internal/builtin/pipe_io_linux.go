package builtin

import (
	"syscall"
	"unsafe"
)

// The pipes never block, so these calls bypass the scheduler. An ordinary system call wakes the
// runtime's monitor thread, which would cost a short job more than its own reads and writes.

func readPipe(fd uintptr, data []byte) (int, error) { return transfer(syscall.SYS_READ, fd, data) }

func writePipe(fd uintptr, data []byte) (int, error) { return transfer(syscall.SYS_WRITE, fd, data) }

func transfer(call, fd uintptr, data []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(data))), uintptr(len(data)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
