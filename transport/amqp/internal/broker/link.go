package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
)

// Link keeps one connection open. It reconnects with backoff. It is safe for concurrent use.
type Link struct {
	dialer   *Dialer
	patience *Patience
	name     string      // connection name shown by the broker
	onChange func(*Link) // called after every change; must not block

	quit context.Context
	stop context.CancelFunc
	done chan struct{} // closed when the goroutine has ended

	mu      sync.Mutex
	conn    *Conn         // nil while the link is down
	err     error         // why it is down
	changed chan struct{} // closed and replaced at every change
}

// OpenLink connects and keeps reconnecting until Close.
func (d *Dialer) OpenLink(ctx context.Context, name string, patience *Patience, onChange func(*Link)) (*Link, error) {
	l := &Link{dialer: d, patience: patience, name: name, onChange: onChange, done: make(chan struct{}), changed: make(chan struct{})}
	l.quit, l.stop = context.WithCancel(context.Background())
	c, err := l.dial(ctx)
	if err != nil {
		l.stop()
		return nil, err
	}
	l.set(c, nil)
	go l.reconnect(c)
	return l, nil
}

func (l *Link) dial(ctx context.Context) (*Conn, error) {
	c, err := l.dialer.Dial(ctx, l.name, func() {})
	if err != nil {
		return nil, err
	}
	c.patience = l.patience
	return c, nil
}

// reconnect replaces each lost connection until Close.
func (l *Link) reconnect(c *Conn) {
	defer close(l.done)
	backoff := Backoff{}
	for {
		begun := time.Now()
		if !notify.Wait(l.quit, c.ended) {
			return
		}
		l.set(nil, lostConnection(c))
		if !backoff.After(l.quit, begun) {
			return
		}
		for c = nil; c == nil; {
			var err error
			c, err = l.dial(l.quit)
			if err == nil {
				break
			}
			if l.quit.Err() != nil {
				return
			}
			l.set(nil, err)
			if !backoff.Wait(l.quit) {
				return
			}
		}
		l.set(c, nil)
	}
}

func lostConnection(c *Conn) error {
	if c.err == nil {
		return errors.New("the connection to rabbitmq at " + c.Host + " was closed")
	}
	return fmt.Errorf("the connection to rabbitmq at %s was lost: %w", c.Host, Cause(c.err))
}

func (l *Link) set(c *Conn, err error) {
	l.mu.Lock()
	l.conn = c
	l.err = err
	close(l.changed)
	l.changed = make(chan struct{})
	l.mu.Unlock()
	l.onChange(l)
}

// Current returns the connection or the reason why there is none. The channel is closed at
// the next change.
func (l *Link) Current() (*Conn, <-chan struct{}, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn, l.changed, l.err
}

// Wait waits for a connection.
func (l *Link) Wait(ctx context.Context) (*Conn, error) {
	for {
		c, changed, err := l.Current()
		if c != nil && !c.Closed() {
			return c, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			if err == nil {
				return nil, context.Cause(ctx)
			}
			return nil, fmt.Errorf("%w: %w", err, context.Cause(ctx))
		case <-l.quit.Done():
			return nil, core.ErrClosed
		}
	}
}

// KillAfter breaks the connection when ctx ends, unless stop is called before.
func (l *Link) KillAfter(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		if c, _, _ := l.Current(); c != nil {
			c.Kill()
		}
	})
}

// Close ends the link and its connection.
func (l *Link) Close(ctx context.Context) {
	l.stop()
	<-l.done
	if c, _, _ := l.Current(); c != nil {
		c.Close(ctx)
	}
	l.set(nil, core.ErrClosed)
}
