package redis

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/claim"
	"github.com/goconsumer/consumer/transport/redis/internal/delay"
	"github.com/goconsumer/consumer/transport/redis/internal/doctor"
	"github.com/goconsumer/consumer/transport/redis/internal/health"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
	"github.com/goconsumer/consumer/transport/redis/internal/settle"
)

// source is one subscription. It assembles the receiver, settler, lease manager and
// promoter, and stops them in order.
type source struct {
	*claim.Receiver
	*settle.Settler
	driver       *Driver
	queue        *broker.Queue
	health       *health.Reporter
	leases       *lease.Manager
	promoter     *delay.Promoter
	forgetCounts func() // see idleQueues.add
	// heldOffset is where the next call of HeldRetries starts.
	heldOffset int

	maintenance *taskGroup // recovery, promotion, the intake and risk checks
	renewal     *taskGroup // outlives the settler, which needs the lease
	closeOnce   sync.Once
	closeErr    error
}

var _ core.Isolator = (*source)(nil)

// OpenSource registers a consumer and keeps its lease alive. It returns a *core.SetupError
// if the server rejects the credentials or denies a required command.
func (d *Driver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	ctx = broker.InBackground(ctx, broker.Patience)
	s, o, err := d.register(ctx, b, n)
	if err != nil {
		return nil, err
	}
	q, background := s.queue, s.maintenance.ctx
	preloadScripts(ctx, q)
	unblock := q.CanUnblock(ctx)
	config := claim.Config{Block: o.Block, Poll: o.DelayPoll, Reconcile: o.Sweep, Unblock: unblock}
	s.startReceiver(config)
	s.promoter = &delay.Promoter{Queue: q, Clock: &s.leases.Clock, WakeOrder: &s.leases.WakeOrder, Health: s.health, Poll: o.DelayPoll, Block: o.Block, Unblock: unblock}
	reportRisks := func(ctx context.Context) { doctor.ReportRisks(ctx, q, n, &d.evictionOnce, d.riskInterval/6) }
	reportRisks(ctx)
	d.warnOfFailover(q, o)
	// The engine must know of a pause before the first claim.
	s.health.RefreshPaused(background)
	s.maintenance.Go(func() { s.health.FollowPause(background) })
	s.maintenance.Go(func() { s.leases.RunRecovery(background, o.Sweep) })
	s.maintenance.Go(func() { s.leases.TrackPosition(background) })
	s.maintenance.Go(func() { s.promoter.Run(background) })
	if q.Keys.Keyed {
		s.maintenance.Go(func() { claim.RunIntake(background, q, &s.leases.WakeOrder, s.health, config) })
	}
	s.maintenance.Go(func() {
		for wait.Sleep(background, d.riskInterval) {
			reportRisks(broker.InBackground(background, broker.Patience))
		}
	})
	s.health.Report(health.Fetch, nil)
	return s, nil
}

// preloadScripts loads the scripts once for the sources that start together.
func preloadScripts(ctx context.Context, q *broker.Queue) {
	client := q.Client()
	_, _ = broker.Share(ctx, q, client, "scripts", 10*time.Second, func() (struct{}, error) {
		script.Preload(ctx, client)
		return struct{}{}, ctx.Err()
	})
}

// warnOfFailover logs once that nobody has chosen between a loss and a pause at Sentinel's failovers.
func (d *Driver) warnOfFailover(q *broker.Queue, o Options) {
	if d.pool.Endpoint.Mode != broker.Sentinel || o.WaitReplicas > 0 || o.declinesWait {
		return
	}
	d.failoverOnce.Do(func() {
		q.Binding.Logger.Warn("redis.replication", "server", d.pool.Endpoint.String(), "loses", "confirmed jobs at a failover, also at a planned one",
			"fix", "set redis.wait_replicas to the number of replicas, or to 0 to accept the loss")
	})
}

// register returns a source that holds a lease and runs no maintenance. The caller must
// call startReceiver.
func (d *Driver) register(ctx context.Context, b core.Binding, n core.Notices) (*source, Options, error) {
	q, o, err := d.resolve(b)
	if err != nil {
		return nil, o, err
	}
	s := &source{driver: d, queue: q, health: health.NewReporter(n, q)}
	s.leases = lease.NewManager(q, s.health, o.Lease, o.Block)
	s.leases.Opening = &d.opening
	err = doctor.CheckACL(ctx, q)
	if err == nil {
		err = q.CheckReplicas(ctx)
	}
	if err == nil {
		_, err = s.leases.Acquire(ctx)
	}
	if err != nil {
		s.health.Close()
		err = q.AsSetup(err)
		if !setuperr.Is(err) {
			d.opening.Interrupt()
		}
		return nil, o, err
	}
	s.forgetCounts = d.idle.add(q)
	s.Settler = settle.Start(q, s.leases, n, s)
	s.maintenance = newTaskGroup()
	s.renewal = newTaskGroup()
	s.renewal.Go(func() { s.leases.KeepAlive(s.renewal.ctx) })
	return s, o, nil
}

func (s *source) startReceiver(config claim.Config) {
	s.Receiver = claim.NewReceiver(s.renewal.ctx, s.queue, s.leases, s.health, config)
}

func (s *source) Capabilities() core.Capabilities { return s.driver.Capabilities() }

func (s *source) Stop(context.Context) error {
	s.Receiver.Stop()
	return nil
}

// Close requeues the unsettled jobs at the front and unregisters the consumer. If that
// fails, other workers recover the jobs when the lease expires.
func (s *source) Close(ctx context.Context) error {
	s.closeOnce.Do(func() {
		s.Receiver.Stop()
		s.maintenance.stop()
		s.Settler.StoreProgress(ctx)
		s.Settler.Close()
		s.closeErr = s.leases.Release(ctx)
		if s.closeErr == nil {
			s.leases.ReclaimSpared(ctx)
		}
		s.renewal.stop()
		s.Receiver.Close()
		s.forgetCounts()
		s.health.Close()
	})
	return s.closeErr
}

// taskGroup is a set of goroutines that end with one context.
type taskGroup struct {
	sync.WaitGroup
	ctx    context.Context
	cancel context.CancelFunc
}

func newTaskGroup() *taskGroup {
	ctx, cancel := context.WithCancel(context.Background())
	return &taskGroup{ctx: ctx, cancel: cancel}
}

func (g *taskGroup) stop() {
	g.cancel()
	g.Wait()
}
