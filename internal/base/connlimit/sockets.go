package connlimit

import (
	"slices"
	"sync"
	"syscall"
)

// Sockets counts the open sockets of a net.Dialer, and leaves its connections unwrapped. It is safe for concurrent use.
type Sockets struct {
	mu  sync.Mutex
	all []socket
}

type socket struct {
	address string
	raw     syscall.RawConn
}

func (s socket) isClosed() bool { return s.raw.Control(func(uintptr) {}) != nil }

// Add is a net.Dialer.Control.
func (s *Sockets) Add(_, address string, raw syscall.RawConn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(slices.DeleteFunc(s.all, socket.isClosed), socket{address, raw})
	return nil
}

// Open returns the most sockets to any one address, because each server has its own limit.
func (s *Sockets) Open() (most int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, socket.isClosed)
	byAddress := map[string]int{}
	for _, open := range s.all {
		byAddress[open.address]++
		most = max(most, byAddress[open.address])
	}
	return most
}
