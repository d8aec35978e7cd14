package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// shareSource is one subscription by a share group: a member of it that takes jobs one by
// one, and a member of a consumer group of its own that reads the retry topics, which is
// the source in group.
//
// The claims and the fields below mu are guarded by the mu of group, whose count of
// what is in flight they share: a charged job runs beside nothing of either.
type shareSource struct {
	group   *source
	client  *kgo.Client
	abandon context.CancelFunc // ends all that the client waits for
	tasks   sync.WaitGroup

	fetching context.Context
	stop     context.CancelFunc // of fetching
	fetched  chan struct{}      // closed when nothing more comes
	told     context.Context    // ends when nothing more has to be told to the broker
	silence  context.CancelFunc
	joined   chan struct{} // closed when the broker has answered a fetch
	up       sync.Once     // closes joined
	refused  chan error    // cap 1: why the group did not take it in
	hungry   chan struct{} // cap 1: there may be a wish for records
	speak    chan struct{} // cap 1: there may be something to tell the broker

	outcomes outcomes
	faulty   bool // the last fetch told of a fault; of fetchLoop

	closed  bool
	waiting bool                // Receive has nothing
	claims  map[*claim]struct{} // that are ours
	ready   []*claim            // to be handed out, in this order
	answers []answerTo          // to be told
	doubted bool                // some claims may be lost
	silent  bool                // nothing more is told
}

var (
	_ core.Source      = (*shareSource)(nil)
	_ core.Isolator    = (*shareSource)(nil)
	_ core.AloneMarker = (*shareSource)(nil)
)

// shareWait is how long a broker holds the answer to a fetch back for lack of records.
// What is to be told it meanwhile waits for that.
const shareWait = 100 * time.Millisecond

// openShare opens a source in share mode. It returns when both groups have taken their
// member in, which for the share group takes one of its heartbeats, some 5s.
func (d *Driver) openShare(ctx context.Context, b core.Binding, t topology, n core.Notices, seen topics.Info) (core.Source, error) {
	if err := d.prepareShare(ctx, b, t); err != nil {
		return nil, err
	}
	laneless := &laneless{Notices: n}
	group, err := d.newSource(ctx, b, t, laneless)
	if err != nil {
		return nil, err
	}
	laneless.source = group
	s := &shareSource{
		group: group, fetched: make(chan struct{}), joined: make(chan struct{}), refused: make(chan error, 1),
		hungry: make(chan struct{}, 1), speak: make(chan struct{}, 1), claims: map[*claim]struct{}{}, waiting: true,
	}
	s.fetching, s.stop = context.WithCancel(group.quit)
	s.told, s.silence = context.WithCancel(group.quit)
	if err = s.openClient(); err == nil {
		group.retries, err = group.openMember(partRetries, seen, seen.Consumed[1:]...)
	}
	if err == nil {
		group.start(seen)
		s.tasks.Go(s.fetchLoop)
		s.tasks.Go(s.tellLoop)
		s.tasks.Go(s.leaseLoop)
		if err = group.retries.join(ctx); err == nil {
			err = s.join(ctx)
		}
	} else {
		close(s.fetched)
	}
	if err != nil {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
		defer cancel()
		return nil, errors.Join(err, s.Close(closing))
	}
	d.opened(group, true)
	return s, nil
}

func (s *shareSource) openClient() error {
	b, t := s.group.binding, s.group.topology
	living, abandon := context.WithCancel(context.Background())
	client, err := s.group.driver.openClient(b, "jobs",
		kgo.WithContext(living),
		kgo.ShareGroup(t.Group),
		kgo.ConsumeTopics(t.Topic),
		// What is fetched is locked, and counts as in flight when this process vanishes:
		// so a fetch only while a slot is free, of few records.
		kgo.ShareMaxRecords(mostFetched(b.Concurrency)), kgo.ShareMaxRecordsStrict(), kgo.MaxConcurrentFetches(0),
		kgo.FetchMaxWait(shareWait), kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxPartitionBytes(fetchPartitionBytes),
		kgo.ShareAckCallback(s.outcomes.hear),
		kgo.RetryTimeout(moveTimeout),
		kgo.ConnIdleTimeout(connLife),
		kgo.WithHooks(&links{health: s.group.health, member: partJobs}, shareHooks{s}),
	)
	if err != nil {
		abandon()
		return err
	}
	s.client, s.abandon, s.group.reader = client, abandon, client
	return nil
}

// mostFetched is how many records a fetch takes at most: it is made as soon as one slot is
// free, and what is more than that waits here, locked, for the next ones.
func mostFetched(slots int) int32 { return int32(max(slots/4, 1)) }

// join waits until the broker has answered a fetch.
func (s *shareSource) join(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinPatience)
	defer cancel()
	var last error
	for {
		select {
		case <-s.joined:
			return nil
		case last = <-s.refused:
			if core.IsSetup(last) {
				return last
			}
		case <-ctx.Done():
			if last == nil {
				last = fmt.Errorf("share group %s does not answer: %w", s.group.topology.Group, ctx.Err())
			}
			return last
		}
	}
}

// joinPatience is several of a share group's heartbeats, and an assignment.
const joinPatience = 60 * time.Second

// Capabilities implements core.Source.
func (s *shareSource) Capabilities() core.Capabilities { return shareCapabilities() }

func shareCapabilities() core.Capabilities {
	return core.Capabilities{
		Delay:         core.SupportEmulated,
		CrashCount:    core.SupportWeaker,
		SettleBatches: 1024,
		NoPrefetch:    true,
		Notes: []string{
			"mode: share is an experiment: what it keeps and how may still change",
			"share groups keep no order",
			"a job counts as found unsettled when its owner may have had it, or lost its connection: an upper bound",
		},
	}
}

// Stop implements core.Source.
func (s *shareSource) Stop(ctx context.Context) error {
	err := s.group.Stop(ctx)
	s.stop()
	return err
}

// Close implements core.Source. What is unfinished of the jobs goes to the due store,
// uncharged: given back to the share group it would count as delivered in vain.
func (s *shareSource) Close(ctx context.Context) error {
	s.group.mu.Lock()
	again := s.closed
	s.closed = true
	s.group.mu.Unlock()
	if again {
		return nil
	}
	_ = s.Stop(ctx)
	var left error
	if s.client != nil {
		<-s.fetched
		left = s.giveBack(ctx)
		s.silence()
		s.tasks.Wait()
		s.leave(ctx)
	}
	return errors.Join(left, s.group.Close(ctx))
}

// leave ends the membership and the client. What a broker has not answered in time is
// given up.
func (s *shareSource) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if err := s.client.LeaveGroupContext(ctx); err != nil {
		s.group.binding.Logger.Warn("kafka.leave", "group", s.group.topology.Group, "error", err)
	}
	s.abandon()
	s.client.Close()
}

// laneless stands between the owner of retry partitions and an engine that knows no
// lanes: it waits by itself until nothing of them is in flight.
type laneless struct {
	core.Notices
	source *source
}

// Revoking implements core.Notices.
func (n *laneless) Revoking(lanes []core.Lane, until time.Time) <-chan struct{} {
	ctx, cancel := context.WithDeadline(n.source.quit, until)
	defer cancel()
	for n.source.busy(lanes) && cluster.Sleep(ctx, 10*time.Millisecond) {
	}
	drained := make(chan struct{})
	close(drained)
	return drained
}

// busy says whether something of lanes is in flight.
func (s *source) busy(lanes []core.Lane) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.order {
		for _, lane := range lanes {
			if p.lane == lane && p.inFlight > 0 {
				return true
			}
		}
	}
	return false
}
