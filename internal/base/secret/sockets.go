package secret

import (
	"net"
	"slices"
	"sync"
	"syscall"
)

// Sockets lets a Rotation close the connections of a client library that has no call for that. It leaves them
// unwrapped, because libraries check their health by their type. The zero value is ready, and safe for concurrent use.
type Sockets struct {
	mu   sync.Mutex
	open []socket
}

type socket interface {
	net.Conn
	syscall.Conn
}

// Add takes a connection. It ignores one without a socket, and nil.
func (s *Sockets) Add(conn net.Conn) {
	if encrypted, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = encrypted.NetConn()
	}
	added, ok := conn.(socket)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = slices.DeleteFunc(s.open, isClosed)
	if !slices.Contains(s.open, added) {
		s.open = append(s.open, added)
	}
}

// CloseAll also fails the calls in progress, as a network fault would.
func (s *Sockets) CloseAll() {
	s.mu.Lock()
	open := s.open
	s.open = nil
	s.mu.Unlock()
	for _, conn := range open {
		_ = conn.Close() // Its library may have closed it.
	}
}

func isClosed(conn socket) bool {
	raw, err := conn.SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}
