package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// Limits of what is fetched ahead: one answer of a broker, and of one partition in it.
const (
	fetchBytes          = 8 << 20
	fetchPartitionBytes = 512 << 10
	// fetchWait is how long a broker holds an answer back for lack of records. A
	// partition that is fetched again after a pause waits for it.
	fetchWait = 250 * time.Millisecond
)

// member is one member of the group: a client with its partitions. Its poll loop is
// the only one to read, its commit loop the only one to commit while partitions are
// owned.
type member struct {
	source *source
	part   part
	client *kgo.Client
	links  *links
	made   chan struct{} // closed when client is set: it calls back before it is returned
	// instance is the name of a static member; "" = it is none.
	instance string
	// abandon ends all that the client waits for: closing it waits for brokers without
	// a limit of its own.
	abandon context.CancelFunc

	joined  chan struct{} // closed when the group has taken it in
	refused chan error    // cap 1: why the group did not
	nudged  chan struct{} // cap 1: there may be something to commit
	hungry  chan struct{} // cap 1: there may be room for records
	up      sync.Once     // closes joined

	commits sync.Mutex // held from a commit's snapshot to its answer; before the source's mu

	// Guarded by the source's mu.
	endsPoll  context.CancelFunc // of the poll under way; nil = none
	polled    chan struct{}      // closed when that has been read
	parts     map[string]map[int32]*partition
	fetched   map[string]map[int32]committed // as the group had it at the last assignment
	faulty    time.Time                      // when a fault of reading came last
	asks      bool                           // the group has not answered its request to join
	answered  time.Time                      // when the group did last, by the wall clock
	spent     map[*partition]int64           // of retry topics: what lies below is finished, and to be deleted
	urgent    bool                           // commit without delay
	committed time.Time                      // when the last commit began
}

// committed is a commit as the group keeps it.
type committed struct {
	offset   int64
	epoch    int32
	metadata string
}

func (s *source) openMember(p part, seen topics.Info, names ...string) (*member, error) {
	m := &member{
		source: s, part: p, made: make(chan struct{}), joined: make(chan struct{}), refused: make(chan error, 1),
		polled: make(chan struct{}), nudged: make(chan struct{}, 1), hungry: make(chan struct{}, 1),
		parts: map[string]map[int32]*partition{}, fetched: map[string]map[int32]committed{}, spent: map[*partition]int64{},
	}
	m.links = &links{health: s.health, member: p, of: m}
	o := s.topology.options
	purpose, instance := "jobs", o.instanceOf(s.binding)
	if p == partRetries {
		purpose = "retries"
		if instance != "" {
			instance += "-retries"
		}
	}
	opts := append(producer.Options(seen.MaxBytes, moveTimeout),
		kgo.MaxBufferedRecords(1<<20), // bounded by the windows
		kgo.ConsumerGroup(s.topology.ownerGroup()),
		kgo.ConsumeTopics(names...),
		kgo.Balancers(kgo.CooperativeStickyBalancer()),
		kgo.SessionTimeout(o.SessionTimeout),
		kgo.RebalanceTimeout(o.RebalanceTimeout),
		kgo.HeartbeatInterval(min(max(o.SessionTimeout/10, 50*time.Millisecond), 3*time.Second)),
		kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // their offsets are finished, too
		kgo.FetchMaxWait(fetchWait), kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxPartitionBytes(fetchPartitionBytes),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.OnPartitionsAssigned(m.onAssigned),
		kgo.OnPartitionsRevoked(m.onRevoked),
		kgo.OnPartitionsLost(m.onLost),
		kgo.OnOffsetsFetched(m.onFetched),
		kgo.AdjustFetchOffsetsFn(m.takeOver),
		kgo.WithHooks(m.links),
	)
	if instance != "" {
		opts = append(opts, kgo.InstanceID(instance))
		m.instance = instance
	}
	if o.Protocol == ProtocolNext {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	s.mu.Lock()
	s.mates = append(s.mates, m)
	s.mu.Unlock()
	living, abandon := context.WithCancel(context.Background())
	client, err := s.driver.openClient(s.binding, purpose, append(opts, kgo.WithContext(living))...)
	if err != nil {
		abandon()
		return nil, err
	}
	m.client, m.abandon = client, abandon
	close(m.made)
	return m, nil
}

// joinWarning is after how long people are told that the group has not taken a member in.
const joinWarning = 5 * time.Second

// errNoAnswer is what is known of a join that nobody has refused.
var errNoAnswer = errors.New("no answer yet")

// join waits until the group has taken the member in, which may take as long as a
// rebalance that waits for others, or as the session of a static member that was killed
// and whose place it takes. The client tries again by itself; what keeps it out
// for longer is the caller's to try again.
func (m *member) join(ctx context.Context) error {
	o := m.source.topology.options
	ctx, cancel := context.WithTimeout(ctx, max(o.RebalanceTimeout, o.SessionTimeout)+cluster.AdminTimeout)
	defer cancel()
	var last error
	slow := time.NewTimer(joinWarning)
	defer slow.Stop()
	for {
		select {
		case <-m.joined:
			return nil
		case <-slow.C:
			m.source.binding.Logger.Warn("kafka.join", "group", m.source.topology.ownerGroup(),
				"hint", "the group has not taken this member in yet; it is waited for", "error", cmp.Or(last, errNoAnswer))
		case last = <-m.refused:
			if core.IsSetup(last) {
				return last
			}
		case <-ctx.Done():
			if last == nil {
				last = fmt.Errorf("group %s does not answer: %w", m.source.topology.ownerGroup(), ctx.Err())
			}
			return last
		}
	}
}

// each calls f for every partition that is owned. s.mu is held.
func (m *member) each(f func(*partition)) {
	for _, parts := range m.parts {
		for _, p := range parts {
			f(p)
		}
	}
}

func (m *member) nudge() { wake(m.nudged) }

// close leaves the group, a static member for a while, and ends the client. What a
// broker has not answered when ctx ends is given up.
func (m *member) close(ctx context.Context) {
	o := m.source.topology.options
	id, _ := m.client.GroupMetadata()
	err := m.client.LeaveGroupContext(ctx)
	if o.Protocol == ProtocolNext && m.instance != "" && id != "" {
		err = m.stepOut(ctx, id)
	}
	if err != nil {
		m.source.binding.Logger.Warn("kafka.leave", "group", m.source.topology.ownerGroup(), "error", err)
	}
	m.abandon()
	m.client.Close()
}

// stepOut tells the group that a static member will be back and that its partitions are
// to be kept until then, at most as long as a session. The client leaves the name out
// that the broker knows the member by, is refused, and then nobody could take its place
// before the session is over.
func (m *member) stepOut(ctx context.Context, id string) error {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.InstanceID = m.source.topology.ownerGroup(), id, &m.instance
	req.MemberEpoch = -2 // leaves, to come back
	resp, err := req.RequestWith(ctx, m.client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.GroupIDNotFound) { // its session is over
		return nil
	}
	return err
}

// onFetched keeps what the group had committed of the partitions that come.
func (m *member) onFetched(_ context.Context, _ *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
	fetched := map[string]map[int32]committed{}
	for _, group := range resp.Groups {
		for _, topic := range group.Topics {
			name := topic.Topic
			if name == "" { // taken for a partition without a commit it would be read again from its beginning
				return errors.New("the group coordinator names a topic by an id that the client does not know")
			}
			fetched[name] = map[int32]committed{}
			for _, p := range topic.Partitions {
				if p.ErrorCode != 0 || p.Offset < 0 {
					continue
				}
				c := committed{offset: p.Offset, epoch: p.LeaderEpoch}
				if p.Metadata != nil {
					c.metadata = *p.Metadata
				}
				fetched[name][p.Partition] = c
			}
		}
	}
	m.source.mu.Lock()
	m.fetched = fetched
	m.source.mu.Unlock()
	return nil
}
