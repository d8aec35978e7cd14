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
// requests are still draining. So Run retires the service: it finishes it between two calls, and from then on the last
// call in progress does that again.

// retireWait is how long Retire waits for calls in progress.
const retireWait = 5 * time.Second

var errRunEnded = host.Errorf(core.ErrClosed, "the client of LoadWorker is closed once Run returns; use one from consumer.LoadClient instead")

// calls counts the calls of a client that are in progress.
type calls struct {
	mu        sync.Mutex
	active    int
	isRetired bool
	// gate makes new calls wait while the service is finished. It is nil otherwise.
	gate chan struct{}
	// drained is closed by the last call. It is nil unless Retire waits for that.
	drained chan struct{}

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

// UseToWait is Use for a call that waits for a job or a workflow. Retire does not wait for it.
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
	s.Hooks.AwaitReports() // A report may use the client, so it must not find the gate closed.
	c := &s.calls
	c.mu.Lock()
	c.isRetired = true
	c.gate = make(chan struct{})
	drained := make(chan struct{})
	if c.active == 0 {
		close(drained)
	} else {
		c.drained = drained
	}
	c.mu.Unlock()
	select {
	case <-drained:
	case <-time.After(retireWait):
	}
	c.mu.Lock()
	c.drained = nil
	isIdle := c.active == 0
	c.mu.Unlock()
	s.finish(isIdle)
}

// lockOpen takes the lock at a time when the gate is open.
func (c *calls) lockOpen() {
	c.mu.Lock()
	for c.gate != nil {
		gate := c.gate
		c.mu.Unlock()
		<-gate
		c.mu.Lock()
	}
}

func (c *calls) enter() {
	c.lockOpen()
	defer c.mu.Unlock()
	c.active++
}

func (s *Service) leave() {
	c := &s.calls
	c.mu.Lock()
	c.active--
	isLast := c.isRetired && c.active == 0
	drained := c.drained
	c.mu.Unlock()
	if !isLast {
		return
	}
	if drained != nil {
		close(drained)
		return
	}
	c.lockOpen()
	if c.active > 0 { // A later call has begun, and will be the last.
		c.mu.Unlock()
		return
	}
	c.gate = make(chan struct{})
	c.mu.Unlock()
	s.finish(true)
}

// finish makes the last writes, and then opens the gate. It closes no connection that a call may be using.
func (s *Service) finish(isIdle bool) {
	c := &s.calls
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.gate)
		c.gate = nil
	}()
	switch {
	case !isIdle:
		s.Finish()
	case s.ownsDrivers:
		c.markClosed()
		s.Close()
	default:
		s.Finish()
		s.Publishers.CloseIdle()
	}
}
