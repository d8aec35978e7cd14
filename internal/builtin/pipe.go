package builtin

import (
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// inputPipe carries jobs to a worker. The host keeps the read end open too: bytes left in
// the pipe show that a worker has not booted yet, or that it exited without reading its job.
type inputPipe struct {
	read      *os.File // nil for a socket
	write     io.WriteCloser
	writeConn syscall.RawConn // nil for a socket
	closeOnce sync.Once
	isClosing atomic.Bool // set before close discards the unread bytes

	writing sync.Mutex // held during a write; taken before mu
	written int64      // guarded by writing until close

	mu       sync.Mutex
	pending  []byte // added, and not yet taken by flush
	added    int64
	lastLine int64 // offset of the latest line
	flushDue bool  // a goroutine is about to call flush
	// taken counts the bytes that the worker has read. close sets it.
	taken int64
}

func (p *inputPipe) open() error {
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	p.read = read
	p.write = write
	p.writeConn, err = write.SyscallConn()
	return err
}

// add queues a line, which it takes over, and returns its offset. It does not block.
func (p *inputPipe) add(line []byte) (offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	offset = p.added
	p.lastLine = offset
	p.added += int64(len(line))
	if p.pending == nil {
		p.pending = line
	} else {
		p.pending = append(p.pending, line...)
	}
	return offset
}

// flush writes the queued lines. It blocks while the pipe is full.
func (p *inputPipe) flush() {
	p.writing.Lock()
	defer p.writing.Unlock()
	p.mu.Lock()
	lines := p.pending
	p.pending = nil
	p.flushDue = false
	p.mu.Unlock()
	n := p.writeSome(lines)
	if n < len(lines) {
		rest, _ := p.write.Write(lines[n:]) // fails only when the worker exits or switches
		n += rest
	}
	p.written += int64(n)
}

// flushSoon calls flush in the background.
func (p *inputPipe) flushSoon() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.flushDue {
		p.flushDue = true
		go p.flush()
	}
}

// consumed returns how many of the added bytes the worker has read. It is valid after close.
func (p *inputPipe) consumed() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken
}

// close interrupts a write and discards the unread bytes. It is safe on an unopened pipe.
func (p *inputPipe) close() {
	if p.read == nil {
		return
	}
	p.closeOnce.Do(func() {
		p.isClosing.Store(true)
		_ = p.write.Close()
		unread, _ := io.Copy(io.Discard, p.read)
		_ = p.read.Close()
		p.writing.Lock()
		defer p.writing.Unlock()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.taken = p.written - unread
	})
}

// endSocket is close for a socket, which does not tell how much is unread. If anything is, the last line is.
func (p *inputPipe) endSocket(hasUnread bool) {
	p.writing.Lock()
	defer p.writing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.taken = p.written
	if hasUnread {
		p.taken = min(p.written, p.lastLine)
	}
}
