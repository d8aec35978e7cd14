//go:build unix

package builtin

import (
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Until its exec, a process that the host is starting has a copy of the write end. That keeps close waiting.
func TestAPipeThatCloseEmptiesIsNotDrained(t *testing.T) {
	t.Parallel()
	var p inputPipe
	if err := p.open(); err != nil {
		t.Fatal(err)
	}
	var writeEnd int
	var dupErr error
	err := p.writeConn.Control(func(fd uintptr) { writeEnd, dupErr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err != nil || dupErr != nil {
		t.Fatal(err, dupErr)
	}
	if !p.isDrained() {
		t.Error("an open and empty pipe is not drained")
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		p.close()
	}()
	// More than a pipe holds is written, so close has begun to read when the loop ends.
	data := make([]byte, 2*maxPipeCapacity)
	for len(data) > 0 {
		n, _ := syscall.Write(writeEnd, data)
		data = data[max(n, 0):]
	}
	for range 10_000 {
		if p.isDrained() {
			t.Error("a worker that has exited without a read would count as ready")
			break
		}
	}
	_ = syscall.Close(writeEnd)
	<-closed
}
