package group

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// member is one member of the consumer group: a client and its assigned partitions. Only
// pollLoop fetches. Only commitLoop commits, except for a partition's final commit.
type member struct {
	source     *Source
	role       health.Component // Jobs or Retries
	health     *health.Member
	instanceID string // empty for a dynamic member
	client     *kgo.Client
	sizer      fetchSizer
	clientSet  chan struct{}      // closed once client is set; callbacks can run before that
	abort      context.CancelFunc // cancels the client's requests, for which its Close has no timeout

	joined     chan struct{} // closed at the first join
	joinOnce   sync.Once
	wakeCommit chan struct{} // cap 1: there may be something to commit
	wakePoll   chan struct{} // cap 1: there may be room for more records

	commitMu sync.Mutex // held from a commit's snapshot to its response

	// Guarded by source.mu.
	parts map[string]map[int32]*partition
	// committed has the offsets that onOffsetsFetched received at the last assignment. adjustFetchOffsets reads them.
	committed   committedOffsets
	trimOffsets map[*partition]int64 // retry records below these offsets can be deleted
	cancelPoll  context.CancelFunc   // nil between polls
	pollDone    chan struct{}        // closed when the running poll's records are buffered
	joining     bool                 // a JoinGroup request awaits its response
	commitNow   bool
	lastCommit  time.Time
	// lastRefresh is when all partitions were last committed.
	lastRefresh time.Time
	// lastContact is when the coordinator last confirmed the membership, by the wall clock.
	lastContact time.Time
	// lastHeartbeat is when the last answered heartbeat was sent, by the wall clock.
	lastHeartbeat time.Time
	lapsed        bool          // see lapse.go
	lapse         chan struct{} // Delivery.Lapsed of the ordered jobs; closed and replaced at a lapse
}

// Fetch limits.
const (
	FetchMaxBytes          = 8 << 20
	FetchMaxPartitionBytes = 512 << 10
	// fetchMaxWait is how long a broker holds an empty fetch. It also delays the first fetch of a resumed partition.
	fetchMaxWait = 250 * time.Millisecond
)

// connIdleTimeout is just above the heartbeat intervals of both protocols, so that an idle member
// keeps only its connection to the coordinator.
const connIdleTimeout = 6 * time.Second

func heartbeatInterval(cfg *queue.Config) time.Duration {
	return min(max(cfg.SessionTimeout/10, 50*time.Millisecond), 3*time.Second)
}

// newMember returns a member without a client.
func (s *Source) newMember(role health.Component) *member {
	return &member{
		source: s, role: role, health: s.health.NewMember(role, "group "+s.cfg.ConsumerGroup(), s.cfg.Cluster.NotingErrors(s.fail)),
		clientSet: make(chan struct{}), joined: make(chan struct{}), pollDone: make(chan struct{}),
		wakeCommit: make(chan struct{}, 1), wakePoll: make(chan struct{}, 1), lapse: make(chan struct{}),
		parts: map[string]map[int32]*partition{}, trimOffsets: map[*partition]int64{}, lastRefresh: time.Now(),
	}
}

// openMember returns a member that joins the group in the background.
func (s *Source) openMember(role health.Component, info topics.Info, names ...string) (*member, error) {
	m, cfg := s.newMember(role), s.cfg
	purpose, suffix := "jobs", ""
	if role == health.Retries {
		purpose, suffix = "retries", "-retries"
	}
	heartbeat := heartbeatInterval(cfg)
	patience, err := m.patienceOptions(heartbeat)
	if err != nil {
		return nil, err
	}
	ctx, abort := context.WithCancel(context.Background())
	decompressor := &cluster.Decompressor{Limit: 2 * fetchMemory}
	opts := append(producer.Options(info.MaxBytes, producer.SettleTimeout),
		kgo.WithContext(ctx),
		kgo.MaxBufferedRecords(1<<20), // the partition windows are the real limit
		kgo.ConsumerGroup(cfg.ConsumerGroup()),
		kgo.ConsumeTopics(names...),
		kgo.SessionTimeout(cfg.SessionTimeout),
		kgo.RebalanceTimeout(cfg.RebalanceTimeout),
		kgo.HeartbeatInterval(heartbeat),
		kgo.ConnIdleTimeout(connIdleTimeout),
		kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // their offsets must be committed too
		kgo.FetchMaxWait(fetchMaxWait), kgo.FetchMaxBytes(firstFetchBytes), kgo.FetchMaxPartitionBytes(firstFetchBytes/4),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.OnPartitionsAssigned(m.onAssigned),
		kgo.OnPartitionsRevoked(m.onRevoked),
		kgo.OnPartitionsLost(m.onLost),
		kgo.OnOffsetsFetched(m.onOffsetsFetched),
		kgo.AdjustFetchOffsetsFn(m.adjustFetchOffsets),
		kgo.WithDecompressor(decompressor),
		kgo.WithHooks(m.health, m, &m.sizer, decompressor),
	)
	opts = append(opts, patience...)
	if cfg.InstanceID != "" {
		m.instanceID = cfg.InstanceID + suffix
		opts = append(opts, kgo.InstanceID(m.instanceID))
	}
	if cfg.NextProtocol {
		opts = append(opts, kgo.Balancers(kgo.CooperativeStickyBalancer()), kgo.ServerSideBalancer())
	} else {
		opts = append(opts, kgo.Balancers(postponingBalancer{GroupBalancer: dueBalancer{kgo.CooperativeStickyBalancer()}, member: m}))
	}
	s.mu.Lock()
	s.peers = append(s.peers, m)
	s.mu.Unlock()
	client, err := cfg.Client(purpose, opts...)
	if err != nil {
		abort()
		return nil, err
	}
	m.client = client
	m.abort = abort
	close(m.clientSet)
	return m, nil
}

// partitionsLocked iterates over the assigned partitions.
func (m *member) partitionsLocked(yield func(*partition) bool) {
	for _, parts := range m.parts {
		for _, p := range parts {
			if !yield(p) {
				return
			}
		}
	}
}

// close leaves the group and closes the client. It stops waiting for brokers when ctx ends.
func (m *member) close(ctx context.Context) {
	s := m.source
	if err := m.client.LeaveGroupContext(ctx); err != nil {
		s.log.Warn("kafka.leave", "group", s.cfg.ConsumerGroup(), "error", err)
	}
	m.abort()
	m.client.Close()
}
