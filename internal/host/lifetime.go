package host

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Worker.Run must flush and free its Service, because programs exit when it returns. Its client must
// go on working, because requests are still draining. So Run retires the Service, and later calls use a
// stand-in: a Service with the same settings, which is open only while a call uses it.

// retireWait is how long Retire waits for calls in progress.
const retireWait = 5 * time.Second

var errRunEnded = Errorf(core.ErrClosed, "the client of LoadWorker is closed once Run returns; use one from consumer.LoadClient instead")

// lifetime counts the calls that use a Service or its stand-in.
type lifetime struct {
	// retired ends when Retire is called.
	retired context.Context
	retire  context.CancelFunc

	mu      sync.Mutex
	current *loan // It is nil while a retired Service has no stand-in.
}

// loan closes a Service when its last user has returned it.
type loan struct {
	service *Service
	users   int // lifetime.mu guards it.
	// The last user closes unused before it closes the Service, and closed afterwards.
	unused, closed chan struct{}
}

func newLoan(s *Service) *loan {
	return &loan{service: s, users: 1, unused: make(chan struct{}), closed: make(chan struct{})}
}

// newLifetime counts the owner of s as its first user.
func newLifetime(s *Service) *lifetime {
	l := &lifetime{current: newLoan(s)}
	l.retired, l.retire = context.WithCancel(context.Background())
	return l
}

// Retire is Close for a Service whose client may still be in use. It lets the calls of Use finish first.
// If one takes longer than retireWait, that call closes the Service. Call Retire only once.
func (s *Service) Retire() {
	s.awaitReports()
	l := s.lifetime
	l.mu.Lock()
	own := l.current
	l.current = nil
	l.retire()
	l.mu.Unlock()
	l.giveBack(own)
	select {
	case <-own.unused:
		<-own.closed
	case <-time.After(retireWait):
	}
}

// IsRetired reports whether Retire has been called.
func (s *Service) IsRetired() bool { return s.lifetime.retired.Err() != nil }

// Use runs call with s, or with a stand-in after Retire, and keeps that Service open meanwhile.
func (s *Service) Use(call func(*Service) error) error {
	borrowed, err := s.borrow()
	if err != nil {
		return err
	}
	if borrowed != nil {
		defer s.lifetime.giveBack(borrowed)
		return call(borrowed.service)
	}
	// A call that needs no connection still succeeds, such as a write to the outbox.
	err = call(s)
	if err != nil {
		return fmt.Errorf("%w: %w", errRunEnded, err)
	}
	return nil
}

// UseToWait is Use for a call that only waits. Retire does not wait for it: the call is cancelled, and
// repeated with a stand-in.
func (s *Service) UseToWait(ctx context.Context, call func(context.Context, *Service) error) error {
	if !s.IsRetired() {
		untilRetired, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.lifetime.retired, cancel)()
		err := s.Use(func(used *Service) error { return call(untilRetired, used) })
		if err == nil || ctx.Err() != nil || !s.IsRetired() {
			return err
		}
	}
	return s.Use(func(used *Service) error { return call(ctx, used) })
}

// UseToSubscribe is Use for a call whose work goes on until ctx ends. Retire ends the work that began
// before it. Later work keeps its stand-in open.
func (s *Service) UseToSubscribe(ctx context.Context, call func(*Service) error) error {
	return s.Use(func(used *Service) error {
		err := call(used)
		if err == nil && used != s {
			kept, _ := s.borrow() // The stand-in is open, so this cannot fail.
			context.AfterFunc(ctx, func() { s.lifetime.giveBack(kept) })
		}
		return err
	})
}

// borrow returns nil if s is retired and has closed its own drivers.
func (s *Service) borrow() (*loan, error) {
	l := s.lifetime
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current != nil {
		l.current.users++
		return l.current, nil
	}
	ownsDrivers := len(s.opts.Transports) > 0
	if ownsDrivers {
		return nil, nil
	}
	standIn, err := Open(s.Config(), s.opts)
	if err != nil {
		return nil, err
	}
	l.current = newLoan(standIn)
	return l.current, nil
}

func (l *lifetime) giveBack(borrowed *loan) {
	l.mu.Lock()
	borrowed.users--
	isLast := borrowed.users == 0
	if isLast && l.current == borrowed {
		l.current = nil
	}
	l.mu.Unlock()
	if isLast {
		close(borrowed.unused)
		borrowed.service.Close()
		close(borrowed.closed)
	}
}
