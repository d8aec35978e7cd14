// Package claim moves jobs from the ready lists to a consumer's processing list: in batches
// while there is a backlog, and with BLMOVE while the queue is empty. In a keyed queue, the intake
// files the jobs of those lists under their keys, and the receiver claims them from there.
package claim

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/health"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
)

// Config configures a Receiver.
type Config struct {
	Block     time.Duration // timeout of BLMOVE
	Poll      time.Duration // interval for polling the priority lists without CLIENT TRACKING
	Reconcile time.Duration // interval for checking the processing list
	Unblock   bool          // the server allows CLIENT UNBLOCK
}

// Receiver claims jobs for one source. Only Stop may run concurrently with Receive.
type Receiver struct {
	q       *broker.Queue
	leases  *lease.Manager
	health  *health.Reporter
	config  Config
	conn    *broker.BlockingConn
	watcher *listWatcher
	turns   *turns // nil unless the queue is keyed
	// processing watches the processing list. While it is quiet, that list is still empty.
	processing *broker.Watch

	// ctx is the context of claims, whose reply must be read even if Receive is cancelled.
	ctx      context.Context
	fetching context.Context // ends with Stop
	stop     context.CancelFunc

	consumer     *lease.Consumer
	uncertain    bool // the processing list may hold jobs that were not delivered
	reconciledAt time.Time
	meanBodySize int  // measured on the last batch
	claimed      bool // the first claim is done
	// emptyAt is zero unless the latest BLMOVE has taken the last job.
	emptyAt time.Time
	// idle is true until a job arrives, and again after a BLMOVE has ended without one.
	idle    bool
	noLMove bool // the server does not allow LMOVE
}

// NewReceiver returns a receiver for an acquired lease. Its commands run under ctx.
func NewReceiver(ctx context.Context, q *broker.Queue, leases *lease.Manager, h *health.Reporter, config Config) *Receiver {
	r := &Receiver{q: q, leases: leases, health: h, config: config, ctx: ctx, consumer: leases.Current(), idle: true}
	r.processing = q.NewWatch(q.Keys.Slot)
	r.fetching, r.stop = context.WithCancel(ctx)
	if q.Keys.Keyed {
		r.conn, r.config = newBlockingConn(q, config, newListWatcher(nil))
		r.startTurns()
		return r
	}
	r.watcher = newListWatcher(q.Keys.PriorityLists())
	r.conn, r.config = newBlockingConn(q, config, r.watcher)
	return r
}

// newBlockingConn returns a connection on which watcher listens, and the config with the timeout that suits it.
func newBlockingConn(q *broker.Queue, config Config, watcher *listWatcher) (*broker.BlockingConn, Config) {
	if !config.Unblock { // tracking is of no use if BLMOVE cannot be interrupted
		config.Block = min(config.Block, broker.ShortBlock)
		return broker.NewBlockingConn(q, config.Block, broker.ByTimeout, nil), config
	}
	conn := broker.NewBlockingConn(q, config.Block, broker.ByUnblock, watcher.enableTracking)
	watcher.attach(conn.Client)
	return conn, config
}

// Receive claims up to limit jobs, or blocks until there is one.
func (r *Receiver) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	for r.active(ctx) {
		c, err := r.leases.Acquire(ctx)
		if err != nil {
			if wait.HasEnded(ctx) {
				break
			}
			r.health.Report(health.Fetch, err)
			return nil, err
		}
		if c != r.consumer {
			r.consumer = c
			r.uncertain = false
			r.reconciledAt = time.Now()
			r.processing.Forget()
		}
		jobs, err := r.reconcile(ctx)
		if err == nil && len(jobs) == 0 {
			jobs, err = r.claimBatch(limit)
			r.leases.WakeOrder.NoteClaim(len(jobs) > 0)
		}
		if err == nil && len(jobs) == 0 {
			// The success is reported now, because the wait may be long.
			r.health.Report(health.Fetch, nil)
			jobs, err = r.waitForJob(ctx)
		}
		r.health.Report(health.Fetch, err)
		if err != nil || len(jobs) > 0 {
			r.idle = false
			return jobs, err
		}
	}
	return nil, nil
}

// Stop interrupts Receive, which still returns a job that BLMOVE has already moved.
func (r *Receiver) Stop() { r.stop() }

// Close closes the blocking connection.
func (r *Receiver) Close() {
	if r.turns != nil {
		r.stop()
		r.turns.listener.Wait()
	}
	r.conn.Close()
	r.processing.Close()
}

func (r *Receiver) active(ctx context.Context) bool {
	return ctx.Err() == nil && r.fetching.Err() == nil
}

// reconcile delivers the jobs in the processing list that have no delivery. It looks for
// them after a lost reply, after a failover and periodically.
func (r *Receiver) reconcile(ctx context.Context) ([]*core.Delivery, error) {
	if r.conn.FailedOver() {
		// A failover can undo the latest settlements without failing any command. Under
		// load, the periodic length check would miss those jobs.
		r.uncertain = true
		r.leases.RequestScan()
	}
	if !r.uncertain && time.Since(r.reconciledAt) < r.config.Reconcile {
		return nil, nil
	}
	var bodies []any
	var err error
	if !r.uncertain {
		r.uncertain, err = r.hasUntracked(ctx)
	}
	if err == nil && r.q.Binding.Ordering == core.OrderingKey {
		err = r.freeLostKeys(ctx)
	}
	if r.uncertain {
		bodies, err = r.consumer.Untracked(ctx, r.q.Client())
	}
	if err != nil {
		if wait.HasEnded(ctx) {
			return nil, nil
		}
		return nil, r.q.Wrap("read "+r.consumer.Processing, err)
	}
	r.uncertain = false
	r.reconciledAt = time.Now()
	jobs, err := r.deliver(bodies, make([]int, len(bodies)), true)
	if len(jobs) > 0 {
		r.q.Binding.Logger.Info("jobs found in the own processing list whose claim had no reply", "queue", r.q.Binding.Queue, "jobs", len(jobs))
	}
	return jobs, err
}

// hasUntracked is Consumer.HasUntracked, without a command while an empty list stays empty.
func (r *Receiver) hasUntracked(ctx context.Context) (bool, error) {
	if r.processing.Quiet() {
		return false, nil
	}
	if r.idle {
		existing, err := r.processing.Arm(ctx, r.consumer.Processing)
		if err == nil && existing == 0 {
			return false, nil
		}
		r.processing.Forget()
	}
	return r.consumer.HasUntracked(ctx, r.q.Client())
}

// deliver makes deliveries of bodies that did not come from the claim script. lists has
// the number of each one's ready list.
func (r *Receiver) deliver(bodies []any, lists []int, readCrashes bool) (jobs []*core.Delivery, err error) {
	counts := make([]any, len(bodies))
	if readCrashes && len(bodies) > 0 {
		fields := make([]string, len(bodies))
		for i, body := range bodies {
			sum := sha1.Sum([]byte(body.(string)))
			fields[i] = hex.EncodeToString(sum[:])
		}
		counts, err = r.q.Client().HMGet(r.ctx, r.q.Keys.Crashes, fields...).Result()
		if err != nil {
			r.uncertain = true
			return nil, r.q.Wrap("read "+r.q.Keys.Crashes, err)
		}
	}
	for i, body := range bodies {
		crashes := 0
		if text, ok := counts[i].(string); ok {
			crashes, _ = strconv.Atoi(text)
		}
		jobs = append(jobs, r.consumer.Deliver(body, crashes, lists[i]))
	}
	return jobs, nil
}
