// Package share consumes jobs with a share group (KIP-932). The broker locks each fetched record
// for this member until it is acknowledged or its acquisition lock expires. Retries need delays
// and crash counts, so a consumer group reads the retry topics.
package share

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// Source is a share group member for the job topics, combined with a source for the retry topics.
type Source struct {
	cfg     *queue.Config
	retries group.RetrySource
	health  *health.Member
	client  *kgo.Client
	abort   context.CancelFunc // cancels the client's requests
	tasks   sync.WaitGroup     // the acknowledgement and lock expiry loops
	fetcher sync.WaitGroup     // the fetch loop

	fetchCtx    context.Context // cancelled by Stop
	cancelFetch context.CancelFunc
	ackCtx      context.Context // cancelled by Close after the last acknowledgement
	cancelAcks  context.CancelFunc
	joined      chan struct{} // closed at the first ShareFetch response
	joinOnce    sync.Once
	wakeFetch   chan struct{} // cap 1: Receive may need records
	wakeAck     chan struct{} // cap 1: there may be acknowledgements to send
	results     ackResults
	fetchFailed bool // the last poll had a fetch error; owned by fetchLoop

	mu        *sync.Mutex // shared with retries; guards the fields below
	closed    bool
	receiving bool // Receive is waiting for records
	acquired  map[*acquired]struct{}
	// ready has the records that wait for dispatch, in that order.
	ready      []*acquired
	unsentAcks []ack
	// renewAll makes ackLoop renew every lock at once. verifyLocks sets it when some may be lost.
	renewAll    bool
	acksStopped bool
}

var (
	_ core.Source      = (*Source)(nil)
	_ core.Isolator    = (*Source)(nil)
	_ core.AloneMarker = (*Source)(nil)
)

const (
	// fetchMaxWait is short, because acknowledgements queue behind a fetch.
	fetchMaxWait = 100 * time.Millisecond
	// joinTimeout covers several heartbeats and an assignment.
	joinTimeout = 60 * time.Second
	// connIdleTimeout is long, because a share session ends with its connection.
	connIdleTimeout = 15 * time.Minute
)

// Open returns a source once both members have joined. For the share group, that takes one
// heartbeat interval, about 5 seconds. Call Prepare first.
func Open(ctx context.Context, cfg *queue.Config, n core.Notices, info topics.Info, registry *group.Registry) (core.Source, error) {
	s := newSource(ctx, cfg, n)
	if err := s.join(ctx, info); err != nil {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), group.CommitTimeout)
		defer cancel()
		return nil, errors.Join(err, s.Close(closing))
	}
	registry.Add(s.retries.Source)
	return s, nil
}

func newSource(ctx context.Context, cfg *queue.Config, n core.Notices) *Source {
	retries := group.NewRetrySource(ctx, cfg, n)
	s := &Source{
		cfg: cfg, retries: retries, mu: retries.Mu, health: retries.Health.NewMember(health.Jobs, "share group "+cfg.Group, cfg.Cluster.NotingErrors(retries.Fail)),
		joined: make(chan struct{}), wakeFetch: make(chan struct{}, 1), wakeAck: make(chan struct{}, 1),
		// receiving starts as true, because only a fetch completes the join.
		acquired: map[*acquired]struct{}{}, receiving: true,
	}
	s.fetchCtx, s.cancelFetch = context.WithCancel(context.WithoutCancel(ctx))
	s.ackCtx, s.cancelAcks = context.WithCancel(context.WithoutCancel(ctx))
	return s
}

func (s *Source) join(ctx context.Context, info topics.Info) error {
	if err := s.openClient(info.Jobs); err != nil {
		return err
	}
	if err := s.retries.Start(info, s.client); err != nil {
		return err
	}
	s.fetcher.Go(s.fetchLoop)
	s.tasks.Go(s.ackLoop)
	s.tasks.Go(s.expireLoop)
	err := s.retries.AwaitJoin(ctx)
	if err != nil || len(info.Jobs) == 0 { // the share member joins once a topic exists
		return err
	}
	return s.health.AwaitJoin(ctx, s.joined, joinTimeout, func(error) {}) // a slow join is normal here
}

func (s *Source) openClient(jobTopics []string) error {
	ctx, abort := context.WithCancel(context.Background())
	client, err := s.cfg.Client("jobs",
		kgo.WithContext(ctx),
		kgo.ShareGroup(s.cfg.Group),
		kgo.ConsumeTopics(jobTopics...),
		// A crash counts against every acquired record, started or not. So the client does not
		// prefetch, and the fetch for one free slot acquires few records, or a part of a batch.
		kgo.ShareMaxRecords(int32(max(s.cfg.Binding.Concurrency/4, s.cfg.Binding.BulkSize/16, 1))), kgo.ShareMaxRecordsStrict(), kgo.MaxConcurrentFetches(0),
		kgo.FetchMaxWait(fetchMaxWait), kgo.FetchMaxBytes(group.FetchMaxBytes), kgo.FetchMaxPartitionBytes(group.FetchMaxPartitionBytes),
		kgo.ShareAckCallback(s.results.add),
		kgo.RetryTimeout(producer.SettleTimeout),
		kgo.ConnIdleTimeout(connIdleTimeout),
		kgo.WithHooks(s.health, hooks{s}),
	)
	if err != nil {
		abort()
		return err
	}
	s.client = client
	s.abort = abort
	return nil
}

// Capabilities implements core.Source.
func (s *Source) Capabilities() core.Capabilities { return Capabilities() }

// Capabilities returns the capabilities of every share group.
func Capabilities() core.Capabilities {
	return core.Capabilities{
		Delay:         core.SupportEmulated,
		CrashCount:    core.SupportWeaker,
		SettleBatches: 1024,
		NoPrefetch:    true,
		Notes: []string{
			"mode: share is experimental: its stored state and behaviour may change",
			"share groups keep no order",
			"crash counts are an upper bound: they cover every job that a worker had acquired when it crashed or lost its connection",
		},
	}
}

// Stop implements core.Source.
func (s *Source) Stop(ctx context.Context) error {
	defer s.cancelFetch()
	return s.retries.Stop(ctx)
}

// Close implements core.Source.
func (s *Source) Close(ctx context.Context) (err error) {
	s.mu.Lock()
	wasClosed := s.closed
	s.closed = true
	s.mu.Unlock()
	if wasClosed {
		return nil
	}
	_ = s.Stop(ctx) // never fails
	if s.client != nil {
		s.fetcher.Wait()
		err = s.requeueAll(ctx)
		s.cancelAcks()
		s.tasks.Wait()
		s.leave(ctx)
	}
	return errors.Join(err, s.retries.Close(ctx))
}

// leave leaves the share group, within a timeout, and closes the client.
func (s *Source) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, group.CommitTimeout)
	defer cancel()
	if err := s.client.LeaveGroupContext(ctx); err != nil {
		s.cfg.Binding.Logger.Warn("kafka.leave", "group", s.cfg.Group, "error", err)
	}
	s.abort()
	s.client.Close()
}
