package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/tlsdial"
)

// servers are what a URL stands for. At any time one of them has a queue's keys,
// which are all in one slot. They are safe for concurrent use.
type servers interface {
	// of is the client for commands on keys of a slot. It does not block.
	of(slot int) *goredis.Client
	// dial makes a connection to the server of a slot that its owner can break.
	dial(ctx context.Context, slot int) (conn net.Conn, addr string, err error)
	// at is the client for the very server that dial called addr, or nil when that
	// one's place was taken by another.
	at(addr string) *goredis.Client
	// learn takes the answers of a server, of which one may be that it is not, or
	// not any more, the one to ask. It says whether one was.
	learn(answers []goredis.Cmder) bool
	close() error
}

// newServers makes the clients of an endpoint; they connect when they are used. The
// connections of w are broken when their server loses its place.
func newServers(e *endpoint, w *waiters) servers {
	o := e.options
	switch e.topology {
	case clustered:
		return newCluster(o, e.hosts, w)
	case sentinel:
		return newWatched(e, w)
	}
	client := goredis.NewClient(&o)
	addHooks(client, readOnly{})
	return &single{client: client, addr: o.Addr, dialer: o.Dialer}
}

// single is one server.
type single struct {
	client *goredis.Client
	addr   string
	dialer func(ctx context.Context, network, addr string) (net.Conn, error)
}

func (s *single) of(int) *goredis.Client { return s.client }

func (s *single) dial(ctx context.Context, _ int) (net.Conn, string, error) {
	conn, err := s.dialer(ctx, s.client.Options().Network, s.addr)
	return conn, s.addr, err
}

func (s *single) at(string) *goredis.Client { return s.client }

func (s *single) learn(answers []goredis.Cmder) bool { return refusal(answers, "READONLY ") >= 0 }

func (s *single) close() error { return s.client.Close() }

// watched is the master that sentinels name. Whenever a connection is made they are
// asked again, and when they announce another master the client library closes what
// is left of the old one's: so the next connection tells us of it.
type watched struct {
	client  *goredis.Client
	dialer  func(ctx context.Context, network, addr string) (net.Conn, error)
	name    string
	master  atomic.Pointer[string] // address of the last connection
	waiters *waiters
}

func newWatched(e *endpoint, w *waiters) *watched {
	s := &watched{name: e.master, waiters: w}
	s.client = goredis.NewFailoverClient(e.universal().Failover())
	s.dialer = s.client.Options().Dialer // asks the sentinels
	addHooks(s.client, readOnly{}, s)
	return s
}

func (s *watched) of(int) *goredis.Client { return s.client }

func (s *watched) dial(ctx context.Context, _ int) (net.Conn, string, error) {
	conn, err := s.note(s.dialer(ctx, "tcp", ""))
	if err != nil {
		return nil, "", err
	}
	return conn, conn.RemoteAddr().String(), nil
}

func (s *watched) at(addr string) *goredis.Client {
	if *s.master.Load() != addr {
		return nil
	}
	return s.client
}

func (s *watched) learn(answers []goredis.Cmder) bool { return refusal(answers, "READONLY ") >= 0 }

func (s *watched) close() error { return s.client.Close() }

// note looks whether a new connection is to another master than the last.
func (s *watched) note(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, s.explain(err)
	}
	addr := conn.RemoteAddr().String()
	if old := s.master.Swap(&addr); old != nil && *old != addr {
		s.waiters.review(func(int) string { return addr })
	}
	return conn, nil
}

// explain says what is wrong where every sentinel has answered and none knows the
// master.
func (s *watched) explain(err error) error {
	if _, silent := errors.AsType[net.Error](err); silent || !errors.Is(err, goredis.Nil) {
		return err
	}
	return noMasterError{s.name}
}

// noMasterError: the sentinels watch no master of this name.
type noMasterError struct{ name string }

func (e noMasterError) Error() string { return fmt.Sprintf("the sentinels know no master %q", e.name) }

// DialHook is part of goredis.Hook.
func (s *watched) DialHook(next goredis.DialHook) goredis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		return s.note(next(ctx, network, addr))
	}
}

// ProcessHook is part of goredis.Hook.
func (s *watched) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook { return next }

// ProcessPipelineHook is part of goredis.Hook.
func (s *watched) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return next
}

// waiters are the open connections that wait, so that each can be broken when its
// server has lost its place: nothing that comes there is for us. The zero value is
// ready.
type waiters struct {
	mu   sync.Mutex
	open map[*waiter]struct{}
}

func (w *waiters) add(one *waiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open == nil {
		w.open = map[*waiter]struct{}{}
	}
	w.open[one] = struct{}{}
}

func (w *waiters) remove(one *waiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.open, one)
}

// review breaks the connections to servers that are not those of their slots any
// more. current is the address of a slot's server, "" = not known.
func (w *waiters) review(current func(slot int) string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for one := range w.open {
		if addr := current(one.slot); addr != "" {
			one.leave(addr)
		}
	}
}

// dialer is the client's own, for a connection that its owner can break.
func dialer(o *goredis.Options) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		plain := &net.Dialer{Timeout: o.DialTimeout}
		if o.TLSConfig == nil {
			return plain.DialContext(ctx, network, address)
		}
		return tlsdial.Dial(ctx, plain, o.TLSConfig, network, address)
	}
}

// onConnect adds a step to the setup of new connections, after the user's own OnConnect.
func onConnect(o *goredis.Options, step func(context.Context, *goredis.Conn) error) {
	user := o.OnConnect
	o.OnConnect = func(ctx context.Context, conn *goredis.Conn) error {
		if user != nil {
			if err := user(ctx, conn); err != nil {
				return err
			}
		}
		return step(ctx, conn)
	}
}
