package kafka

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/transport/kafka/internal/producer"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// source is one subscription: two members of the group, one that reads jobs and one
// that reads the retry topics. Jobs are fetched only as fast as they are run; retries
// must be on hand when they are due, whatever waits before them.
//
// mu guards all partitions and the fields below it. No call into the engine or the
// client is made while it is held, but for answers to settlements, which are only noted;
// the window's lock is taken after it.
type source struct {
	driver   *Driver
	topology topology
	binding  core.Binding
	notices  core.Notices
	health   *health
	owner    [8]byte
	window   *tier.Window[*entry]
	begins   Start       // of the jobs' partitions: where one without a commit does
	jobs     *member     // nil in share mode
	reader   *kgo.Client // of jobs
	retries  *member
	sender   *producer.Sender // of what takes the place of jobs
	tasks    sync.WaitGroup
	quit     context.Context
	stop     context.CancelFunc
	wake     chan struct{} // cap 1: Receive may find something

	mu       sync.Mutex
	mates    []*member // in group mode both, from their start on
	closed   bool
	stopped  bool         // nothing more is handed out
	failure  error        // a *core.SetupError that came up later
	order    []*partition // those that hand out, in turn
	turn     int
	inFlight int    // handed out and not finished
	foundOut int    // those of them that were found
	alone    *entry // the charged job that must run alone
}

var (
	_ core.Source      = (*source)(nil)
	_ core.Isolator    = (*source)(nil)
	_ core.AloneMarker = (*source)(nil)
	_ core.LanePauser  = (*source)(nil)
)

// OpenSource implements core.Driver. It returns when the group has taken both members
// in.
func (d *Driver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	t, err := d.topologyOf(b)
	if err != nil {
		return nil, err
	}
	if err := t.checkOrder(b); err != nil {
		return nil, err
	}
	seen, err := d.ensureTopics(ctx, b, true)
	if err != nil {
		return nil, err
	}
	for _, weakness := range seen.Warnings {
		b.Logger.Warn("kafka.topic", "warning", weakness)
	}
	if err := d.setSession(ctx, b, t); err != nil {
		return nil, err
	}
	if t.options.Mode == ModeShare {
		return d.openShare(ctx, b, t, n, seen)
	}
	s, err := d.newSource(ctx, b, t, n)
	if err != nil {
		return nil, err
	}
	if s.begins, err = d.begin(ctx, b, t); err != nil {
		return nil, err
	}
	if s.jobs, err = s.openMember(partJobs, seen, t.Topic); err == nil {
		s.reader = s.jobs.client
		s.retries, err = s.openMember(partRetries, seen, seen.Consumed[1:]...)
	}
	if err == nil {
		s.start(seen)
		if err = s.jobs.join(ctx); err == nil {
			err = s.retries.join(ctx)
		}
	}
	if err != nil {
		err = d.whyRefused(ctx, b, t, err)
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
		defer cancel()
		return nil, errors.Join(err, s.Close(closing))
	}
	d.opened(s, true)
	return s, nil
}

// newSource is a source without members.
func (d *Driver) newSource(ctx context.Context, b core.Binding, t topology, n core.Notices) (*source, error) {
	s := &source{
		driver: d, topology: t, binding: b, notices: n, wake: make(chan struct{}, 1),
		health: &health{notices: n, topic: t.Topic},
	}
	if _, err := rand.Read(s.owner[:]); err != nil {
		return nil, err
	}
	s.window = tier.NewWindow(s.due)
	s.quit, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	return s, nil
}

func (s *source) start(seen topics.Info) {
	mover := s.retries
	if s.jobs != nil { // not in share mode
		mover = s.jobs
	}
	s.sender = producer.NewSender(s.driver.clusterOf(s.binding), s.binding, mover.client, moveTimeout)
	s.tasks.Go(func() { s.window.Run(s.quit) })
	s.tasks.Go(func() { s.watchTopics(seen.Consumed, seen.Partitions) })
	for _, m := range s.members() {
		s.tasks.Go(m.pollLoop)
		s.tasks.Go(m.commitLoop)
	}
	s.tasks.Go(s.retries.trimLoop)
	s.tasks.Go(s.watchRisks)
}

// members are those that are open.
func (s *source) members() []*member {
	var open []*member
	for _, m := range []*member{s.jobs, s.retries} {
		if m != nil {
			open = append(open, m)
		}
	}
	return open
}

// leastBlock is how far beyond what is handed out a commit's mark is at least.
func (s *source) leastBlock() int64 { return int64(2 * max(s.binding.Concurrency, 8)) }

// mostHeld is how many jobs of the due store a source holds.
const mostHeld = 20_480

// dueWindow is the share of one partition of the due store. s.mu is held.
func (s *source) dueWindow() int {
	owned := max(len(s.retries.parts[s.topology.Due()]), 1)
	return min(max(mostHeld/owned, s.topology.options.Window), maxWindow)
}

// Stop implements core.Source.
func (s *source) Stop(context.Context) error {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	for _, m := range s.members() {
		m.nudge()
	}
	return nil
}

// Close implements core.Source. What is unfinished stays in its partition, uncharged.
func (s *source) Close(ctx context.Context) error {
	s.mu.Lock()
	again := s.closed
	s.closed, s.stopped = true, true
	s.mu.Unlock()
	if again {
		return nil
	}
	var errs []error
	for _, m := range s.members() {
		errs = append(errs, m.settleAll(ctx))
	}
	if s.retries != nil {
		s.retries.trim(ctx)
	}
	s.stop()
	if s.sender != nil {
		s.sender.Close()
	}
	for _, m := range s.members() {
		m.close(ctx)
	}
	s.tasks.Wait()
	s.driver.opened(s, false)
	return errors.Join(errs...)
}

func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default: // it is awake already
	}
}

// wait waits for a channel or the context and says whether it was the channel.
func wait(ctx context.Context, ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	case <-ctx.Done():
		return false
	}
}
