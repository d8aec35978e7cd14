package broker

import (
	"net"
	"sync"

	"github.com/goconsumer/consumer/transport/amqp/internal/frame"
)

// Socket wraps the network connection. The library writes each message and ack separately.
// Corking the socket coalesces these writes, which saves system calls here and wake-ups in
// the broker. Never wait for a reply while it is corked. Writing is safe for concurrent
// use.
type Socket struct {
	net.Conn
	frames *frame.Reader

	mu     sync.Mutex
	corks  int
	buffer []byte
}

// maxCorked is the buffer size: about ten jobs, so that the broker starts on a batch while
// the rest is being written.
const maxCorked = 4 << 10

// Read returns the incoming frames with repaired headers.
func (w *Socket) Read(p []byte) (int, error) { return w.frames.Read(p) }

// Write sends b, or buffers it while the socket is corked.
func (w *Socket) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.corks == 0 {
		return w.Conn.Write(b)
	}
	w.buffer = append(w.buffer, b...)
	if len(w.buffer) < maxCorked {
		return len(b), nil
	}
	return len(b), w.flushLocked()
}

// Cork buffers writes until the matching Uncork. Calls may nest.
func (w *Socket) Cork() {
	w.mu.Lock()
	w.corks++
	w.mu.Unlock()
}

// Uncork flushes the buffer once no cork is left. A failed flush closes the connection,
// because the writers were already told that they had succeeded.
func (w *Socket) Uncork() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.corks--; w.corks > 0 {
		return
	}
	if w.flushLocked() != nil {
		_ = w.Conn.Close()
	}
}

func (w *Socket) flushLocked() error {
	if len(w.buffer) == 0 {
		return nil
	}
	_, err := w.Conn.Write(w.buffer)
	w.buffer = w.buffer[:0]
	if cap(w.buffer) > 4*maxCorked { // grown by a large message
		w.buffer = nil
	}
	return err
}
