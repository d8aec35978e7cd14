package cluster

import (
	"sync"
	"time"
)

// Shared is a value that the processes of a driver share. It is opened on first use and closed with
// its last user. It is safe for concurrent use.
type Shared[T interface{ Close() }] struct {
	open func() (T, error)

	mu     sync.Mutex
	value  T
	isOpen bool
	users  int
	// expiry keeps the value open without users until it fires. It is nil otherwise.
	expiry *time.Timer
	// closing is set by Close. From then on the value is closed as soon as it has no users.
	closing bool
}

// NewShared returns a value that is not open yet. open must not block.
func NewShared[T interface{ Close() }](open func() (T, error)) *Shared[T] {
	return &Shared[T]{open: open}
}

// Use returns the value. The caller must call release once.
func (s *Shared[T]) Use() (value T, release func(), err error) { return s.UseAndKeep(0) }

// UseAndKeep is Use for a caller that will probably return. If it is the last user, the value stays
// open for the given time after release.
func (s *Shared[T]) UseAndKeep(keep time.Duration) (value T, release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isOpen {
		s.value, err = s.open()
		if err != nil {
			return value, nil, err
		}
		s.isOpen = true
	}
	s.users++
	return s.value, func() { s.release(keep) }, nil
}

func (s *Shared[T]) release(keep time.Duration) {
	s.mu.Lock()
	s.users--
	if s.users == 0 && keep > 0 && !s.closing {
		s.keepLocked(keep)
	}
	s.mu.Unlock()
	s.closeIfUnused()
}

func (s *Shared[T]) keepLocked(keep time.Duration) {
	s.stopKeepingLocked()
	var expiry *time.Timer
	expiry = time.AfterFunc(keep, func() {
		s.mu.Lock()
		if s.expiry == expiry {
			s.expiry = nil
		}
		s.mu.Unlock()
		s.closeIfUnused()
	})
	s.expiry = expiry
}

func (s *Shared[T]) stopKeepingLocked() {
	if s.expiry != nil {
		s.expiry.Stop()
		s.expiry = nil
	}
}

func (s *Shared[T]) closeIfUnused() {
	s.mu.Lock()
	value, unused := s.value, s.isOpen && s.users == 0 && s.expiry == nil
	if unused {
		s.value = *new(T)
		s.isOpen = false
	}
	s.mu.Unlock()
	if unused {
		value.Close()
	}
}

// Close closes the value now if it has no users, and otherwise with the last one.
func (s *Shared[T]) Close() {
	s.mu.Lock()
	s.closing = true
	s.stopKeepingLocked()
	s.mu.Unlock()
	s.closeIfUnused()
}
