package group

import (
	"bytes"
	"context"
	"math"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// A member keeps its partitions until the coordinator says that they are gone, because a coordinator that
// restarts gives every member a new session. But a member cannot tell an outage from being cut off alone. So its
// session lapses just before the coordinator could evict it, and that stops the jobs that have an order.

// patienceOptions make the client repeat the requests that keep a membership until they have an answer.
func (m *member) patienceOptions(heartbeat time.Duration) ([]kgo.Opt, error) {
	const firstPause = 250 * time.Millisecond
	pauses := backoff.Policy{First: firstPause, Limit: max(heartbeat, firstPause)}
	opts, err := m.source.cfg.Cluster.PatientDialer(m.isPatient)
	return append(opts, kgo.RequestRetries(math.MaxInt32), kgo.RetryBackoffFn(pauses.Step), kgo.RetryTimeoutFn(m.retryTimeout)), err
}

// isPatient is false during a start and a shutdown, which report their errors at once.
func (m *member) isPatient() bool { return m.hasJoined() && !m.source.closed.Load() }

func (m *member) retryTimeout(key int16) time.Duration {
	const unlimited = 0
	switch kmsg.Key(key) {
	case kmsg.Heartbeat, kmsg.JoinGroup, kmsg.SyncGroup:
		if m.isPatient() {
			return unlimited
		}
	}
	return cluster.AdminTimeout
}

var _ kgo.HookBrokerConnect = (*member)(nil)

// OnBrokerConnect stops dispatching after a failed connection, until a commit succeeds. The client repeats a
// commit until it times out, and every job that started meanwhile might run twice.
func (m *member) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		return
	}
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	for p := range m.partitionsLocked {
		p.commitFailed = true
	}
}

// lapseAfter is the silence after which the session lapses. Its margin lets handlers return.
func (m *member) lapseAfter() time.Duration {
	return m.source.evictAfter - min(m.source.evictAfter/20, 2*time.Second)
}

// silenceLocked uses the wall clock, as mayBeEvictedLocked does.
func (m *member) silenceLocked() time.Duration { return time.Now().Round(0).Sub(m.lastHeartbeat) }

// isSilentLocked reports whether heartbeats are overdue.
func (m *member) isSilentLocked() bool { return m.silenceLocked() >= m.lapseAfter()/3 }

// renewLocked notes that the coordinator has restarted the session at the given time or later.
func (m *member) renewLocked(at time.Time) {
	if at.After(m.lastHeartbeat) {
		m.lastHeartbeat = at.Round(0)
	}
	if m.lapsed && m.silenceLocked() < m.lapseAfter() {
		m.lapsed = false
		m.lastContact = time.Time{} // the answer may be a rejection, so a commit must succeed first
		notify.Wake(m.source.wakeReceive)
	}
}

// watchSession lets the session lapse in time, until the source closes.
func (m *member) watchSession() {
	s := m.source
	if !notify.Wait(s.ctx, m.joined) {
		return
	}
	interval := m.lapseAfter() / 6
	pause := interval
	for wait.Sleep(s.ctx, pause) {
		s.mu.Lock()
		left := m.lapseAfter() - m.silenceLocked()
		isSilent := m.isSilentLocked()
		pause = interval
		if left > 0 {
			pause = min(left, interval)
		} else {
			m.lapseLocked()
		}
		s.mu.Unlock()
		if left <= 0 {
			m.health.ReportSilence()
		}
		if isSilent {
			s.tasks.Go(func() { m.seekCoordinator(2 * interval) })
		}
	}
}

// seekCoordinator tries to end a silence. New metadata makes the client leave a coordinator that is no longer in
// the cluster. And a classic client sends no heartbeats while it waits for a rebalance, which can outlast a session.
func (m *member) seekCoordinator(timeout time.Duration) {
	s := m.source
	m.client.ForceMetadataRefresh()
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group = s.cfg.ConsumerGroup()
	req.MemberID, req.Generation = m.client.GroupMetadata()
	if s.cfg.NextProtocol || req.MemberID == "" {
		return
	}
	if m.instanceID != "" {
		req.InstanceID = &m.instanceID
	}
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	_, _ = req.RequestWith(ctx, m.client) // OnBrokerRead notes the answer
}

// lapseLocked makes the engine stop and release the ordered jobs in flight.
func (m *member) lapseLocked() {
	m.lapsed = true
	close(m.lapse)
	m.lapse = make(chan struct{})
}

// mayBeOrdered errs on the side of an order, because only the engine decodes a record.
func (e *entry) mayBeOrdered() bool {
	b := &e.part.source.latest().Binding
	if b.Ordering != core.OrderingKey {
		return b.Ordering == core.OrderingPartition
	}
	return len(e.record.Key) > 0 || e.foreign || mentionsPartitionKey(e.record.Value)
}

// mentionsPartitionKey looks for the rare letter first. A search that starts with a quote stops at every string.
func mentionsPartitionKey(body []byte) bool {
	for {
		before, after, found := bytes.Cut(body, []byte("Key"))
		if !found {
			return false
		}
		if bytes.HasSuffix(before, []byte(`"partition`)) && bytes.HasPrefix(after, []byte(`"`)) {
			return true
		}
		body = after
	}
}
