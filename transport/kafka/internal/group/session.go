package group

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// A process that was frozen for longer than its session resumes without knowing that its
// partitions were reassigned, and would produce duplicate retries and dead letters. So after
// that long without contact, a member dispatches and produces nothing until a commit succeeds.
// The coordinator rejects the commits of an evicted member.

// mayBeEvictedLocked reports whether a session or rebalance timeout has passed since the last
// contact. It uses the wall clock, because the monotonic one may stop while a host is suspended.
func (m *member) mayBeEvictedLocked() bool {
	cfg := m.source.cfg
	return time.Now().Round(0).Sub(m.lastContact) >= min(cfg.SessionTimeout, cfg.RebalanceTimeout)
}

func (m *member) touchSessionLocked() { m.lastContact = time.Now().Round(0) }

// onHeartbeat does not count a response as contact if it arrives after the timeout, since it may be a rejection.
func (m *member) onHeartbeat(sent time.Time) {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	m.renewLocked(sent)
	if !m.mayBeEvictedLocked() {
		m.touchSessionLocked()
	}
}

// confirmAssigned calls f with nil once p is known to be assigned, after a commit if necessary.
// Otherwise f receives an error, possibly with s.mu held.
func (s *Source) confirmAssigned(p *partition, f func(error)) {
	s.mu.Lock()
	switch {
	case p.stale:
		s.mu.Unlock()
		f(core.ErrStale)
	case p.member.mayBeEvictedLocked():
		p.onCommit(func(err error) {
			if err != nil {
				f(err)
				return
			}
			// The commit may have been the partition's final one, so the check is repeated.
			s.confirmAssigned(p, f)
		})
		p.requestCommit()
		s.mu.Unlock()
	default:
		s.mu.Unlock()
		f(nil)
	}
}

const sessionConfig = "consumer.session.timeout.ms"

// nextSessionTimeout returns the session timeout of a KIP-848 group, which the broker decides.
func nextSessionTimeout(ctx context.Context, cfg *queue.Config) time.Duration {
	var configs map[string]string
	err := cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) (err error) {
		configs, err = cluster.DescribeGroupConfigs(ctx, adm.Raw, cfg.ConsumerGroup(), sessionConfig)
		return err
	})
	ms, _ := strconv.Atoi(configs[sessionConfig])
	if err != nil || ms <= 0 {
		// The user need not have the permission. By default, brokers allow no shorter session than this.
		return queue.DefaultSessionTimeout
	}
	return time.Duration(ms) * time.Millisecond
}

// SetSessionTimeout applies a non-default session timeout to a KIP-848 group, where it is a
// group config. If that fails, it logs a warning and the broker's value applies.
func SetSessionTimeout(ctx context.Context, cfg *queue.Config) error {
	if !cfg.NextProtocol || cfg.SessionTimeout == queue.DefaultSessionTimeout {
		return nil
	}
	err := fmt.Errorf("kafka.declare is %s", cfg.Declare)
	if cfg.Declare == topics.DeclareAuto {
		err = cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) error {
			return cluster.SetGroupConfig(ctx, adm.Raw, cfg.Group, sessionConfig, strconv.FormatInt(cfg.SessionTimeout.Milliseconds(), 10))
		})
	}
	if err != nil {
		hint := "with protocol: next, session_timeout is the group config " + sessionConfig + ", which was not set, so its current value applies " +
			"(group.consumer.session.timeout.ms by default): set it with kafka-configs.sh --alter --group " + cfg.Group +
			", between group.consumer.min.session.timeout.ms and group.consumer.max.session.timeout.ms"
		cfg.Binding.Logger.Warn("kafka.session", "group", cfg.Group, "session_timeout", cfg.SessionTimeout.String(), "hint", hint, "error", err)
	}
	return nil
}
