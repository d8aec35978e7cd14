package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// fetchErrorTTL is how long a fetch error counts unless it recurs. The client repeats a
// lasting error at every fetch, but does not report recovery.
const fetchErrorTTL = 5 * time.Second

// Member reports the connections, heartbeats and poll errors of one group member to a
// Monitor. It must be installed as a hook of the member's client.
type Member struct {
	monitor *Monitor
	role    Component // Jobs or Retries
	// group names the group in errors, for example "share group g".
	group string
	fatal func(error) // receives each *core.SetupError but a refused login, which the client retries
	errs  chan error  // cap 1; PollError sends, and AwaitJoin receives

	mu sync.Mutex
	// connections has the open connections that have completed their handshake.
	connections map[net.Conn]bool
}

var (
	_ kgo.HookBrokerConnect    = (*Member)(nil)
	_ kgo.HookBrokerDisconnect = (*Member)(nil)
	_ kgo.HookBrokerRead       = (*Member)(nil)
)

// NewMember returns the reporter of the Jobs or Retries member.
func (m *Monitor) NewMember(role Component, group string, fatal func(error)) *Member {
	return &Member{monitor: m, role: role, group: group, fatal: fatal, errs: make(chan error, 1), connections: map[net.Conn]bool{}}
}

// OnBrokerConnect reports a failed dial if the client has no other connection.
func (m *Member) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err == nil:
		m.connections[conn] = true
		m.monitor.Report(connection+m.role, nil)
	case len(m.connections) == 0 && !errors.Is(err, context.Canceled):
		m.monitor.Report(connection+m.role, fmt.Errorf("broker %s:%d cannot be reached: %w", broker.Host, broker.Port, err))
	}
}

// OnBrokerDisconnect is also called after a failed handshake.
func (m *Member) OnBrokerDisconnect(_ kgo.BrokerMetadata, conn net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.connections, conn)
}

// OnBrokerRead clears a membership error at each heartbeat response. The client reports the
// error again if it lasts.
func (m *Member) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	switch kmsg.Key(key) {
	case kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat:
		if err == nil {
			m.monitor.Report(membership+m.role, nil)
			m.monitor.Report(silence+m.role, nil)
		}
	}
}

// ReportSilence reports that heartbeats have had no response for a whole session.
func (m *Member) ReportSilence() {
	m.monitor.Report(silence+m.role, fmt.Errorf("the coordinator of %s does not respond", m.group))
}

// PollError reports a fetch error or a group session error.
func (m *Member) PollError(topic string, err error) (isFetchError bool) {
	_, isSessionError := errors.AsType[*kgo.ErrGroupSession](err)
	if isSessionError {
		err = cluster.Wrap("join "+m.group, err)
		m.monitor.Report(membership+m.role, err)
	} else {
		err = cluster.WrapNeeding("READ", "read topic "+topic, err)
		m.monitor.ReportFor(m.role, err, fetchErrorTTL)
	}
	if setuperr.Is(err) && !secret.IsRefused(err) {
		m.fatal(err)
	}
	select {
	case m.errs <- err:
	default:
	}
	return !isSessionError
}

// slowJoin is how long a join may take without a log line.
const slowJoin = 5 * time.Second

// AwaitJoin waits until joined is closed. The client retries by itself, so only a
// *core.SetupError ends the wait before the timeout. warn receives the last error, or nil, after slowJoin.
func (m *Member) AwaitJoin(ctx context.Context, joined <-chan struct{}, timeout time.Duration, warn func(error)) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error
	for slow := time.After(slowJoin); ; {
		select {
		case <-joined:
			return nil
		case <-slow:
			warn(last)
		case last = <-m.errs:
			if setuperr.Is(last) {
				return last
			}
		case <-ctx.Done():
			return cmp.Or(last, fmt.Errorf("join %s: no response: %w", m.group, ctx.Err()))
		}
	}
}
