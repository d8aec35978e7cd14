package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	goredis "github.com/redis/go-redis/v9"
)

// sentinel routes to the master that the sentinels name. go-redis asks them on every dial
// and closes its connections when they announce a failover, so the next dial detects it.
type sentinel struct {
	standalone
	pool   *Pool
	master atomic.Pointer[string] // remote address of the latest connection
}

// errUnknownMaster means that every sentinel replied and none monitors the master.
var errUnknownMaster = errors.New("the sentinels know no master")

func newSentinel(p *Pool) *sentinel {
	s := &sentinel{standalone: p.newStandalone(), pool: p}
	s.client.AddHook(s)
	return s
}

func (s *sentinel) ForAddr(addr string) *goredis.Client {
	if *s.master.Load() != addr {
		return nil
	}
	return s.client
}

func (s *sentinel) dial(ctx context.Context, _ int) (net.Conn, string, error) {
	conn, err := s.DialHook(s.client.Options().Dialer)(ctx, "tcp", "")
	if err != nil {
		return nil, "", err
	}
	return conn, conn.RemoteAddr().String(), nil
}

// DialHook detects a failover from the address of a new connection.
func (s *sentinel) DialHook(next goredis.DialHook) goredis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := next(ctx, network, addr)
		if _, unreachable := errors.AsType[net.Error](err); !unreachable && errors.Is(err, goredis.Nil) {
			err = fmt.Errorf("%w %q", errUnknownMaster, s.pool.Endpoint.Master)
		}
		if err != nil {
			return nil, err
		}
		master := conn.RemoteAddr().String()
		if old := s.master.Swap(&master); old != nil && *old != master {
			s.pool.rerouteBlocking(func(int) string { return master })
		}
		return conn, nil
	}
}

func (s *sentinel) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook { return next }

func (s *sentinel) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	return next
}
