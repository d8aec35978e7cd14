package pgxdb

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// lateReplyTime is how long a connection waits for the reply to a request that has timed out.
const lateReplyTime = 5 * time.Second

// slowReplyTime replaces lateReplyTime while other late replies show that the server is alive.
const slowReplyTime = 3 * lateReplyTime

var errLate = fmt.Errorf("timeout: %w", context.DeadlineExceeded)

// request is a round trip that can outlast its caller's deadline.
//
// pgx closes a connection whose call times out. A server that is only slow would then have to start a process for
// the cancellation and one for the next call, check a login and plan every statement again, and so get slower still.
type request struct {
	// ctx is for pgx, so its end closes the connection.
	ctx    context.Context
	cancel context.CancelFunc
	result chan error

	mu     sync.Mutex
	isLate bool
}

// call makes a request. send may use the caller's memory. The function that it returns waits for the reply, and
// may use that memory only in deliver.
func (c *conn) call(ctx context.Context, send func(*request) (receive func() error)) error {
	// An application's pool gets its connections back at once, and a pooler has drainingStream.
	if c.db.budget == nil || !c.db.direct.Load() {
		return send(&request{ctx: ctx})()
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	r := &request{result: make(chan error, 1)}
	r.ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, r.cancel)
	receive := send(r)
	detach()
	go func() { r.result <- receive() }()

	var err error
	select {
	case err = <-r.result:
		r.cancel()
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			r.abandon()
			c.late = r
			return errLate
		}
		r.cancel()
		err = <-r.result
	}
	if errors.Is(err, context.Canceled) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return errLate
	}
	return err
}

// deliver calls store unless the caller has left.
func (r *request) deliver(store func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isLate {
		store()
	}
}

func (r *request) abandon() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isLate = true
}

// awaitLateReply returns once the connection is idle or closed.
func (c *conn) awaitLateReply() {
	r := c.late
	ctx, cancel := context.WithTimeout(c.db.open, slowReplyTime)
	defer cancel()
	context.AfterFunc(ctx, r.cancel)
	silence := time.AfterFunc(lateReplyTime, func() {
		if !c.db.isSlow() {
			cancel()
		}
	})
	defer silence.Stop()
	_ = <-r.result // The caller has its own error.
	if !c.pooled.Conn().IsClosed() {
		c.db.lateReplyAt.Store(new(time.Now()))
	}
}

// isSlow reports whether the server has recently answered too late. The pool then avoids the round trips that pgx
// makes by itself, because a timeout in one of those closes the connection.
func (s *source) isSlow() bool {
	at := s.lateReplyAt.Load()
	return at != nil && time.Since(*at) < slowReplyTime
}

// shouldPing is the rule of pgx, except for a slow server.
func (s *source) shouldPing(_ context.Context, params pgxpool.ShouldPingParams) bool {
	return params.IdleDuration > time.Second && !s.isSlow()
}
