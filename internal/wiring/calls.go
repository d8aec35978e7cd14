package wiring

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// Worker.Run must make the last writes, because programs exit when it returns. Its client must go on working, because
// requests are still draining. So Run retires the service: from then on, the last call that is in progress finishes it.

// retireWait is how long Retire waits for calls in progress.
const retireWait = 5 * time.Second

var errRunEnded = host.Errorf(core.ErrClosed, "the client of LoadWorker is closed once Run returns; use one from consumer.LoadClient instead")

// calls counts the calls of a client that are in progress.
type calls struct {
	mu     sync.Mutex
	active int
	// finishing is closed at the end of the Finish in progress, and nil without one. Calls wait for it.
	finishing chan struct{}
	// idle is set by Retire, and closed when the calls that it has found have ended.
	idle     chan struct{}
	markIdle func()

	// closed ends once a retired service has closed the drivers that it had opened itself.
	closed     context.Context
	markClosed context.CancelFunc
}

// Use runs a call of a client.
func (s *Service) Use(call func() error) error {
	s.calls.enter()
	defer s.leave()
	return s.explain(call())
}

// UseToWait is Use for a call that only reads and waits. Retire does not wait for it.
func (s *Service) UseToWait(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.calls.closed, cancel)()
	return s.explain(call(ctx))
}

// IsClosed reports whether Retire has closed the drivers.
func (s *Service) IsClosed() bool { return s.calls.closed.Err() != nil }

// explain leaves a success alone: a write to the outbox needs no driver.
func (s *Service) explain(err error) error {
	if err != nil && s.IsClosed() {
		return fmt.Errorf("%w: %w", errRunEnded, err)
	}
	return err
}

// Retire is Close for a service whose client may still be in use. Call it only once.
func (s *Service) Retire() {
	c := &s.calls
	s.Hooks.AwaitReports()
	c.enter()
	c.mu.Lock()
	c.idle = make(chan struct{})
	c.markIdle = sync.OnceFunc(func() { close(c.idle) })
	c.mu.Unlock()
	s.leave()
	select {
	case <-c.idle:
		c.awaitFinish()
	case <-time.After(retireWait):
	}
}

func (c *calls) enter() {
	for {
		c.mu.Lock()
		finishing := c.finishing
		if finishing == nil {
			c.active++
			c.mu.Unlock()
			return
		}
		c.mu.Unlock()
		<-finishing
	}
}

func (c *calls) awaitFinish() {
	c.mu.Lock()
	finishing := c.finishing
	c.mu.Unlock()
	if finishing != nil {
		<-finishing
	}
}

func (s *Service) leave() {
	c := &s.calls
	c.mu.Lock()
	c.active--
	if c.active > 0 || c.idle == nil {
		c.mu.Unlock()
		return
	}
	c.finishing = make(chan struct{})
	c.markIdle()
	c.mu.Unlock()
	if s.ownsDrivers {
		c.markClosed()
		s.Close()
	} else {
		s.Finish()
		s.Publishers.CloseIdle()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.finishing)
	c.finishing = nil
}
