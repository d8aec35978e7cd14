//go:build unix

package builtin

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

const hasProtocolPipes = true

// connect sets the command's output and passes the protocol pipes.
func (w *worker) connect(cmd *exec.Cmd) error {
	if err := errors.Join(w.stdout.open(), w.stderr.open(), w.jobPipe.open(), w.replyPipe.open()); err != nil {
		return err
	}
	cmd.Stdout = w.stdout.write
	cmd.Stderr = w.stderr.write
	return passProtocolPipes(cmd, &w.jobPipe, &w.replyPipe)
}

// passProtocolPipes makes two open pipes the command's descriptors 3 and 4. Their inode numbers
// let the worker detect a wrapper that has closed or reused them.
func passProtocolPipes(cmd *exec.Cmd, jobPipe *inputPipe, replyPipe *outputPipe) error {
	var jobs, replies unix.Stat_t
	err := errors.Join(unix.Fstat(int(jobPipe.read.Fd()), &jobs), unix.Fstat(int(replyPipe.write.Fd()), &replies))
	cmd.ExtraFiles = []*os.File{jobPipe.read, replyPipe.write}
	cmd.Env = append(cmd.Env, fmt.Sprintf("CONSUMER_PIPES=%d,%d", jobs.Ino, replies.Ino))
	return err
}

// isDrained reports whether the pipe is open, and the worker has emptied it.
func (p *inputPipe) isDrained() (drained bool) {
	if conn, err := p.read.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { // fails if the pipe is closed
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
			drained = err == nil && n == 0
		})
	}
	return drained && !p.isClosing.Load()
}

// writeSome writes as much as the pipe has room for.
func (p *inputPipe) writeSome(data []byte) (n int) {
	if p.writeConn == nil {
		return 0
	}
	_ = p.writeConn.Control(func(fd uintptr) { // fails if the pipe is closed
		n, _ = writePipe(fd, data)
	})
	return max(n, 0)
}

const (
	readSize        = 32 << 10
	maxPipeCapacity = 1 << 20
)

// outputPipe feeds a worker's output to a scanner. Its reads never block, so flush can
// catch up with everything written so far. That orders the output of two pipes.
type outputPipe struct {
	read, write *os.File
	readConn    syscall.RawConn
	reader      sync.WaitGroup

	mu     sync.Mutex // held from a read until its bytes are scanned; taken before worker.mu
	buffer [readSize]byte
	lines  scanner
}

func (p *outputPipe) open() (err error) {
	p.read, p.write, err = os.Pipe()
	if err != nil {
		return err
	}
	p.readConn, err = p.read.SyscallConn()
	if err != nil {
		return err
	}
	p.reader.Go(func() {
		// Read fails once the pipe is closed.
		for err := error(nil); err == nil; {
			err = p.readConn.Read(p.readOnce) // waits for new data whenever readOnce returns false
		}
	})
	return nil
}

// readOnce reports whether the pipe may hold more data.
func (p *outputPipe) readOnce(fd uintptr) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := readPipe(fd, p.buffer[:])
	_, _ = p.lines.Write(p.buffer[:max(n, 0)]) // a scanner never fails
	return n == readSize || errors.Is(err, unix.EINTR)
}

// catchUp scans the data that is in the pipe.
func (p *outputPipe) catchUp() {
	_ = p.readConn.Control(func(fd uintptr) { // fails if the pipe is closed
		for range maxPipeCapacity / readSize { // a background process may never stop writing
			if !p.readOnce(fd) {
				return
			}
		}
	})
}

// flush is catchUp, and ends an unfinished line.
func (p *outputPipe) flush() {
	p.catchUp()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines.flush()
}

// close is safe on an unopened pipe.
func (p *outputPipe) close() {
	if p.readConn != nil {
		p.flush()
	}
	_, _ = p.read.Close(), p.write.Close()
	p.reader.Wait()
}
