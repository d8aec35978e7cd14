package group

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// A JoinGroup request completes only after all existing members have rejoined, and they learn
// of the rebalance at their next heartbeat. To spare every start that delay, the first member
// of a source rejoins as soon as the second one is waiting.

var (
	_ kgo.HookBrokerWrite = (*member)(nil)
	_ kgo.HookBrokerRead  = (*member)(nil)
)

// awaitJoin waits for the first join. That can take a whole rebalance, or the session of a
// crashed static member with the same instance id.
func (m *member) awaitJoin(ctx context.Context) error {
	cfg := m.source.cfg
	return m.health.AwaitJoin(ctx, m.joined, max(cfg.RebalanceTimeout, cfg.SessionTimeout)+cluster.AdminTimeout, func(err error) {
		log := m.source.log.With("group", cfg.ConsumerGroup(), "hint", "still waiting to join the group")
		if err == nil { // In a deploy, the rebalance waits for the jobs of other members.
			log.Info("kafka.join")
			return
		}
		log.Warn("kafka.join", "error", err)
	})
}

// assignmentWait is longer than the brokers' KIP-848 heartbeat interval.
const assignmentWait = 6 * time.Second

// onAssigned is called after each join. With KIP-848, partitions arrive some heartbeats after
// the membership, so a new member without any waits before it reports ready.
func (m *member) onAssigned(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
	s := m.source
	s.mu.Lock()
	m.renewLocked(time.Now())
	m.touchSessionLocked()
	s.mu.Unlock()
	if s.cfg.NextProtocol && len(assigned) == 0 && !m.hasJoined() {
		time.AfterFunc(min(s.cfg.SessionTimeout, assignmentWait), m.markJoined)
		return
	}
	m.markJoined()
}

func (m *member) markJoined() {
	s := m.source
	if s.ctx.Err() != nil {
		return
	}
	m.joinOnce.Do(func() {
		s.mu.Lock()
		close(m.joined)
		peerWaits := slices.ContainsFunc(s.peers, func(peer *member) bool { return peer.joining && !peer.hasJoined() })
		s.mu.Unlock()
		if peerWaits {
			m.rejoin()
		}
	})
	s.health.SetJoined(m.role, true)
}

func (m *member) hasJoined() bool { return notify.IsClosed(m.joined) }

// OnBrokerWrite makes the peer rejoin when a new member sends JoinGroup. A peer that is still
// in its own first join rejoins in markJoined.
func (m *member) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err != nil || kmsg.Key(key) != kmsg.JoinGroup {
		return
	}
	var stable []*member
	m.source.mu.Lock()
	m.joining = true
	for _, peer := range m.source.peers {
		if !m.hasJoined() && peer.hasJoined() && !peer.joining {
			stable = append(stable, peer)
		}
	}
	m.source.mu.Unlock()
	for _, peer := range stable {
		peer.rejoin()
	}
}

// OnBrokerRead tracks heartbeat and JoinGroup responses.
func (m *member) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, queued, read time.Duration, err error) {
	switch kmsg.Key(key) {
	case kmsg.Heartbeat, kmsg.ConsumerGroupHeartbeat:
		if err == nil {
			m.onHeartbeat(time.Now().Add(-queued - read))
		}
	case kmsg.JoinGroup:
		m.source.mu.Lock()
		m.joining = false
		m.source.mu.Unlock()
	}
}

// rejoin does nothing for a static member, whose restart must not cause a rebalance.
func (m *member) rejoin() {
	if m.instanceID == "" {
		<-m.clientSet
		m.client.ForceRebalance()
	}
}

// hasOutdatedAssignment reports whether the group's assignment does not suit this source's topics.
// With the classic protocol, a static member that returns gets its old partitions without a rebalance,
// even if its topics have changed, or if it has crashed before the second rebalance of a move.
func (s *Source) hasOutdatedAssignment(ctx context.Context, info topics.Info) bool {
	if s.cfg.InstanceID == "" || s.cfg.NextProtocol {
		return false
	}
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	subscribed := slices.Concat(info.Jobs, info.Retries)
	described, groupErr := cluster.DescribeGroup(ctx, s.adm, s.cfg.Group)
	existing, topicsErr := s.adm.DescribeTopics(ctx, subscribed...)
	if groupErr != nil || topicsErr != nil {
		return true // a needless rebalance moves no partition
	}
	all := described.AssignedPartitions()
	described.Members = slices.DeleteFunc(described.Members, func(m kadm.DescribedGroupMember) bool {
		return m.InstanceID == nil || *m.InstanceID != s.jobMember.instanceID
	})
	isUnassigned := func(topic string) bool { return len(all[topic]) < len(existing[topic].Partitions) }
	isUnwanted := func(topic string) bool { return !slices.Contains(info.Jobs, topic) }
	return slices.ContainsFunc(subscribed, isUnassigned) || slices.ContainsFunc(described.AssignedPartitions().Topics(), isUnwanted)
}

// explainJoinError replaces err if a share group has the group id. The broker's error does
// not say so.
func explainJoinError(ctx context.Context, cfg *queue.Config, err error) error {
	var groupType string
	_ = cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) (err error) { // best effort
		groupType, err = cluster.GroupType(ctx, adm, cfg.Group)
		return err
	})
	if groupType == "share" {
		return core.SetupKeyf("kafka.group", "group %s is a share group, not a consumer group: set another kafka.group, or use kafka.mode: share", cfg.Group)
	}
	return err
}
