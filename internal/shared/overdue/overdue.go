// Package overdue bounds the messages that a driver holds for callers who have left.
//
// A client that pipelines its requests takes new ones while the broker is frozen. Callers who time out and try again would
// fill its buffers with copies, which the broker stores when it returns.
package overdue

import (
	"context"
	"sync"
)

// Gate keeps new messages back while too many abandoned ones lack an answer. It is safe for concurrent use.
type Gate struct {
	// Allowance is how many abandoned bytes leave the gate open.
	Allowance int

	mu     sync.Mutex
	bytes  int
	opened chan struct{} // nil while the gate is open
}

// Pass waits until the gate is open. It fails if ctx has ended.
func (g *Gate) Pass(ctx context.Context) error {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	if opened != nil {
		select {
		case <-opened:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// Abandon counts messages of some size until awaitAnswers returns. It does not block.
func (g *Gate) Abandon(bytes int, awaitAnswers func()) {
	g.add(bytes)
	go func() {
		awaitAnswers()
		g.add(-bytes)
	}()
}

func (g *Gate) add(bytes int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.bytes += bytes
	isFull := g.bytes > g.Allowance
	switch {
	case isFull && g.opened == nil:
		g.opened = make(chan struct{})
	case !isFull && g.opened != nil:
		close(g.opened)
		g.opened = nil
	}
}
