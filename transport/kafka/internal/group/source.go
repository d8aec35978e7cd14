package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/idle"
	"github.com/goconsumer/consumer/transport/kafka/internal/inspect"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// Source is a subscription made of two members of one consumer group. The job member fetches
// only as fast as jobs run. The retry member always fetches, so a backlog cannot delay a retry.
type Source struct {
	cfg         *queue.Config
	log         *slog.Logger
	notices     core.Notices
	engine      engineNotices
	health      *health.Monitor
	id          [8]byte              // identifies this source in commit metadata
	delayed     *tier.Window[*entry] // records that are not due yet
	starts      startOffsets         // immutable
	jobMember   *member              // nil in share mode
	jobClient   *kgo.Client          // fetches the job topics in either mode
	retryMember *member
	sender      *producer.Sender // produces retries and dead letters
	// adm and idle are shared with other processes. Close calls releases to end this source's use of them.
	adm         *cluster.Admin
	idle        *idle.Fetcher
	releases    []func()
	unregister  func() // see Registry
	tasks       sync.WaitGroup
	ctx         context.Context // cancelled by Close
	cancel      context.CancelFunc
	wakeReceive chan struct{} // cap 1: a record may be dispatchable
	closed      atomic.Bool
	// evictAfter is the shortest time without a heartbeat after which the coordinator may evict a member.
	evictAfter time.Duration

	// See save.go.
	saving     chan struct{} // cap 1: a lock that keeps the saves in order, and guards the next two
	savedOwner *queue.Config
	saveFailed bool

	// See reload.go.
	reloaded    atomic.Pointer[queue.Config]
	isSuspended atomic.Bool

	mu       sync.Mutex
	peers    []*member    // the members, each added before its client starts
	stopped  bool         // nothing more is dispatched
	keeps    bool         // KeepSubscription was called
	fatal    error        // a *core.SetupError for Receive to return
	lanes    []*partition // job and due partitions, dispatched round-robin
	nextLane int
	inFlight int // records that are dispatched and not finished
	// crashedInFlight counts the records in flight that have a crash count.
	crashedInFlight int
	exclusive       *entry // the isolated job that runs alone, or waits to
	metadataLimit   offsets.Limit
	unsaved         map[topicPartition]saved.Position // the commits that the state topic lacks
}

var (
	_ core.Source      = (*Source)(nil)
	_ core.Isolator    = (*Source)(nil)
	_ core.AloneMarker = (*Source)(nil)
	_ core.LanePauser  = (*Source)(nil)
)

// Open returns a source once both members have joined the group.
func Open(ctx context.Context, cfg *queue.Config, n core.Notices, info topics.Info, registry *Registry) (core.Source, error) {
	starts, err := commitStartOffsets(ctx, cfg, info.Jobs)
	if err != nil {
		return nil, err
	}
	s := newSource(ctx, cfg, n)
	s.starts = starts
	if err := s.join(ctx, info); err != nil {
		err = explainJoinError(ctx, cfg, err)
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), CommitTimeout)
		defer cancel()
		return nil, errors.Join(err, s.Close(closing))
	}
	registry.Add(s)
	return s, nil
}

func newSource(ctx context.Context, cfg *queue.Config, n core.Notices) *Source {
	s := &Source{cfg: cfg, log: cfg.Binding.Logger, unregister: func() {}, wakeReceive: make(chan struct{}, 1)}
	s.saving = make(chan struct{}, 1)
	s.unsaved = map[topicPartition]saved.Position{}
	s.engine.attach(n)
	s.notices = &s.engine
	s.health = health.NewMonitor(s.notices, cfg.Subject())
	_, _ = rand.Read(s.id[:]) // never fails
	s.evictAfter = min(cfg.SessionTimeout, cfg.RebalanceTimeout)
	if cfg.NextProtocol {
		s.evictAfter = nextSessionTimeout(ctx, cfg)
	}
	s.delayed = tier.NewWindow(s.onDue)
	s.ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return s
}

func (s *Source) join(ctx context.Context, info topics.Info) (err error) {
	s.jobMember, err = s.openMember(health.Jobs, info, info.Jobs...)
	if err != nil {
		return err
	}
	if err := s.start(info, s.jobMember.client); err != nil {
		return err
	}
	if len(info.Jobs) > 0 { // otherwise the job member joins once a topic exists
		if err := s.jobMember.awaitJoin(ctx); err != nil {
			return err
		}
	}
	if err := s.retryMember.awaitJoin(ctx); err != nil {
		return err
	}
	if s.hasOutdatedAssignment(ctx, info) {
		s.forceRebalance()
	}
	return nil
}

// start opens the retry member and starts the source's goroutines.
func (s *Source) start(info topics.Info, jobClient *kgo.Client) (err error) {
	s.jobClient = jobClient
	if err := s.useShared(); err != nil {
		return err
	}
	s.retryMember, err = s.openMember(health.Retries, info, info.Retries...)
	if err != nil {
		return err
	}
	s.sender = producer.NewSender(s.cfg.Cluster, s.cfg.Binding, s.members()[0].client, info.MaxBytes, producer.SettleTimeout)
	s.tasks.Go(func() { s.delayed.Run(s.ctx) })
	s.tasks.Go(func() { s.watchTopics(info) })
	for _, m := range s.members() {
		s.tasks.Go(m.pollLoop)
		s.tasks.Go(m.commitLoop)
		s.tasks.Go(m.watchSession)
	}
	s.tasks.Go(s.retryMember.trimLoop)
	s.tasks.Go(s.retentionLoop)
	s.tasks.Go(s.saveLoop)
	s.tasks.Go(func() { inspect.WatchRisks(s.ctx, s.cfg, s.notices) })
	return nil
}

// useShared makes the source a user of the shared clients until it closes.
func (s *Source) useShared() error {
	adm, releaseAdmin, err := s.cfg.Shared.Admin.Use()
	if err != nil {
		return err
	}
	fetcher, releaseFetcher, err := s.cfg.Shared.Idle.Use()
	if err != nil {
		releaseAdmin()
		return err
	}
	s.adm = adm
	s.idle = fetcher
	s.releases = []func(){releaseAdmin, releaseFetcher}
	return nil
}

// members returns the members that are open.
func (s *Source) members() []*member {
	return slices.DeleteFunc([]*member{s.jobMember, s.retryMember}, func(m *member) bool { return m == nil })
}

// fail makes Receive return an error that retrying cannot fix.
func (s *Source) fail(err error) {
	s.mu.Lock()
	s.fatal = cmp.Or(s.fatal, err)
	s.mu.Unlock()
	notify.Wake(s.wakeReceive)
}

// Capabilities implements core.Source.
func (s *Source) Capabilities() core.Capabilities { return Capabilities(s.cfg) }

// Capabilities returns the capabilities of a consumer group with these settings.
func Capabilities(cfg *queue.Config) core.Capabilities {
	order := "jobs are ordered within a partition, and later jobs overtake a retry; with ordering: key, records without a key are not ordered"
	if cfg.Strict != queue.StrictNone {
		order = "jobs are ordered within a partition, and later jobs wait for a retry; delayed and replayed jobs are not ordered, nor are records without a key under ordering: key"
	}
	if cfg.Strict == queue.StrictOwn && cfg.Binding.Content != core.ContentEnvelopes && len(cfg.Subscribed) == 0 {
		order += "; later records overtake the retry of another program's record"
	}
	return core.Capabilities{
		Delay:          core.SupportEmulated,
		OrderKey:       core.SupportNative,
		OrderPartition: core.SupportNative,
		CrashCount:     core.SupportWeaker,
		SettleBatches:  1024, // a batch waits for the next commit and must not block later ones
		Lanes:          true,
		StrictRetries:  true,
		Notes: []string{
			order,
			"crash counts are an upper bound: they cover every job that may have been in flight when a worker crashed or was disconnected for longer than the session timeout",
		},
	}
}

// Stop implements core.Source.
func (s *Source) Stop(context.Context) error {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	for _, m := range s.members() {
		notify.Wake(m.wakeCommit)
	}
	return nil
}

// Close implements core.Source. Unfinished records stay uncommitted, and no crash is counted.
func (s *Source) Close(ctx context.Context) error {
	if s.suspend() {
		return nil
	}
	return s.leave(ctx)
}

// leave commits, leaves the group and ends the source's goroutines.
func (s *Source) leave(ctx context.Context) error {
	s.mu.Lock()
	wasClosed := s.closed.Swap(true)
	s.stopped = true
	s.mu.Unlock()
	if wasClosed {
		return nil
	}
	var errs []error
	for _, m := range s.members() {
		errs = append(errs, m.revokeAll(ctx))
	}
	if s.retryMember != nil {
		if errors.Join(errs...) == nil {
			s.save(ctx)
		}
		s.retryMember.trim(ctx)
	}
	s.cancel()
	if s.sender != nil {
		s.sender.Close()
	}
	for _, m := range s.members() {
		m.close(ctx)
	}
	s.tasks.Wait()
	s.unregister()
	for _, release := range s.releases {
		release()
	}
	return errors.Join(errs...)
}
