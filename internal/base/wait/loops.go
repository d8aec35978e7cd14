package wait

import (
	"context"
	"sync"
)

// Loops owns background goroutines that can outlive the engine that started them.
type Loops struct {
	ctx     context.Context
	cancel  context.CancelFunc
	closing chan struct{}

	mu      sync.Mutex // orders Start and Close
	running sync.WaitGroup
}

// NewLoops returns a group without goroutines.
func NewLoops() *Loops {
	ctx, cancel := context.WithCancel(context.Background())
	return &Loops{ctx: ctx, cancel: cancel, closing: make(chan struct{})}
}

// Start runs loop in a goroutine, unless the group is closed. Once closing is closed, the loop may
// make one more call with ctx and must then return.
func (l *Loops) Start(loop func(ctx context.Context, closing <-chan struct{})) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.closing:
	default:
		l.running.Go(func() { loop(l.ctx, l.closing) })
	}
}

// Close waits for the loops. The end of ctx interrupts their calls.
func (l *Loops) Close(ctx context.Context) error {
	defer l.cancel()
	defer context.AfterFunc(ctx, l.cancel)()
	l.mu.Lock()
	close(l.closing)
	l.mu.Unlock()
	l.running.Wait()
	return nil
}
