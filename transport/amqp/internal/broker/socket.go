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
func (s *Socket) Read(p []byte) (int, error) { return s.frames.Read(p) }

// Write sends b, or buffers it while the socket is corked.
func (s *Socket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.corks == 0 {
		return s.Conn.Write(b)
	}
	s.buffer = append(s.buffer, b...)
	if len(s.buffer) < maxCorked {
		return len(b), nil
	}
	return len(b), s.flushLocked()
}

// Cork buffers writes until the matching Uncork. Calls may nest.
func (s *Socket) Cork() {
	s.mu.Lock()
	s.corks++
	s.mu.Unlock()
}

// Uncork flushes the buffer once no cork is left. A failed flush closes the connection,
// because the writers have already seen their writes succeed.
func (s *Socket) Uncork() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.corks--
	if s.corks > 0 {
		return
	}
	if s.flushLocked() != nil {
		_ = s.Conn.Close()
	}
}

func (s *Socket) flushLocked() error {
	if len(s.buffer) == 0 {
		return nil
	}
	_, err := s.Conn.Write(s.buffer)
	s.buffer = s.buffer[:0]
	if cap(s.buffer) > 4*maxCorked {
		// A large message has grown the buffer, so its memory is released.
		s.buffer = nil
	}
	return err
}
