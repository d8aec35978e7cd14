package broker

import (
	"bufio"
	"bytes"
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/base/writeerr"
)

// OpenConnections counts those of this pool and its clients. It misses the ones that an application's dialer has opened.
func (p *Pool) OpenConnections() int { return p.Endpoint.sockets.Open() }

// LimitBurst bounds the connections of a new pool, which would otherwise open one for each call of a burst.
func (p *Pool) LimitBurst(connections int) {
	if p.master != nil {
		p.master.limiter.PinLimit(connections)
	}
}

// Refusal returns the error with which a server at maxclients greets a new connection, or nil. go-redis takes it for
// the reply to HELLO, and then reports only that the connection has closed.
func (q *Queue) Refusal(ctx context.Context) error {
	conn, _, err := q.dial(ctx, q.Keys.Slot)
	if err != nil {
		return nil //nolint:nilerr // The caller knows that the server does not answer.
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	greeting, _, _ := bufio.NewReader(conn).ReadLine()
	if !bytes.HasPrefix(greeting, []byte("-"+writeerr.MaxClientsReply)) {
		return nil
	}
	return writeerr.Mark(writeerr.NoConnections, fmt.Errorf("redis at %s answered: %s", q.Endpoint, greeting[1:]))
}
