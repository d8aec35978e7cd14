package writer

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

// firstRetry is the pause after one failure. It is short enough for the grace period after an outage.
const firstRetry = 250 * time.Millisecond

// Policy says when a stream writes. The zero value writes at once, and may drop its changes at exit.
type Policy struct {
	// Delay lets changes collect before a write, and Rest after it.
	Delay, Rest time.Duration
	// MaxRetry is the longest pause after failures. The pause doubles from 250 ms, and is at least Delay and Rest.
	MaxRetry time.Duration
	// MustArrive reports whether the exit waits for a store that is just coming back. Other changes get one last try.
	MustArrive func() bool
	// Failed gets the first error of an outage. A store that logs its outages needs none.
	Failed func(error)
	// Dropped gets the error of the last try at exit.
	Dropped func(error)
}

// Always is a Policy.MustArrive.
func Always() bool { return true }

// Stream makes one write at a time. It is safe for concurrent use.
type Stream struct {
	writer  *Writer
	policy  Policy
	write   func(context.Context) error
	writing chan struct{} // It has capacity 1, and is full during a write.
	hurried chan struct{} // It has capacity 1.
	// isDue is set from a change until the goroutine begins the write that covers it.
	isDue     atomic.Bool
	isRunning bool // The writer's lock guards it.
}

// Stream returns a stream that calls write after each Wake, until it succeeds. write keeps the changes that it
// could not store, and may call Wake to get another round. At exit, that round needs a further Close.
func (w *Writer) Stream(policy Policy, write func(context.Context) error) *Stream {
	return &Stream{writer: w, policy: policy, write: write, writing: make(chan struct{}, 1), hurried: make(chan struct{}, 1)}
}

// Wake tells of a change. It never waits for a write, so the caller may hold a lock that write takes.
func (s *Stream) Wake() {
	if s.isDue.Swap(true) {
		return
	}
	w := s.writer
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isClosing() {
		w.late = append(w.late, s)
	} else if !s.isRunning {
		s.isRunning = true
		w.running.Go(s.run)
	}
}

// Hurry is Wake that also cuts the current or next pause short.
func (s *Stream) Hurry() {
	s.Wake()
	notify.Wake(s.hurried)
}

// IsClosing tells a write that it is among the last.
func (s *Stream) IsClosing() bool { return s.writer.isClosing() }

// Flush writes on the caller's goroutine, after any write in progress.
func (s *Stream) Flush(ctx context.Context) error {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
		return s.write(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Stream) run() {
	p := s.policy
	retries := backoff.Policy{First: firstRetry, Limit: max(p.MaxRetry, firstRetry)}
	for failures := 0; s.continues(); {
		s.pause(p.Delay)
		isLast := s.IsClosing()
		s.isDue.Store(false)
		err := s.Flush(s.writer.calls.Context())
		if err == nil && isLast {
			return
		}
		if err == nil {
			failures = 0
			s.pause(p.Rest)
			continue
		}
		failures++
		if failures == 1 && p.Failed != nil {
			p.Failed(err)
		}
		if s.IsClosing() {
			s.finishAfter(err)
			s.leaveToNextClose()
			return
		}
		s.isDue.Store(true)
		s.pause(max(retries.Step(failures)-p.Delay, p.Rest))
	}
}

// leaveToNextClose covers a Wake from before Close, after which no other would take effect.
func (s *Stream) leaveToNextClose() {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	if s.isDue.Load() {
		s.writer.late = append(s.writer.late, s)
	}
}

func (s *Stream) continues() bool {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	s.isRunning = s.isDue.Load()
	return s.isRunning
}

func (s *Stream) pause(d time.Duration) {
	if d <= 0 {
		return
	}
	select {
	case <-time.After(d):
	case <-s.hurried:
	case <-s.writer.closing:
	}
}

// finishAfter follows a write that has failed during the exit.
func (s *Stream) finishAfter(err error) {
	p, ctx := s.policy, s.writer.calls.Context()
	if p.MustArrive != nil && p.MustArrive() {
		err = storehealth.RetryAtExit(ctx, func() error { return s.Flush(ctx) })
		s.writer.noteLoss(err)
	}
	if err != nil && p.Dropped != nil {
		p.Dropped(err)
	}
}
