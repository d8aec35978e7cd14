package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/sqldb"
)

const (
	// minPoll is the pause between polls after activity. The pause then doubles up to the poll interval.
	minPoll    = 5 * time.Millisecond
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// Target is where a relay publishes. Its methods are called concurrently.
type Target interface {
	// Processes lists the names that get their own label in metrics.
	Processes() []string
	// Route returns an error if the process does not exist.
	Route(process string) (Route, error)
	// Publish returns nil if all jobs are confirmed, and otherwise one error (or nil) per job.
	Publish(ctx context.Context, process string, jobs []core.Outgoing) []error
}

// Route says how the rows of a process are published.
type Route struct {
	Ordered   bool   // the whole queue is ordered, so no row may pass one that failed
	PublishID bool   // jobs need meta.publishId, which only tracking reads
	OrderBy   string // see core.Binding
}

// Options are the timings of a relay.
type Options struct {
	PollInterval time.Duration // longest time between two reads of an idle table
	UnknownGrace time.Duration // how long rows of an unknown process are left for other hosts
}

// Relay moves committed rows to their brokers. Any number of relays may share a table.
type Relay struct {
	db      *sqldb.DB
	queries queries
	target  Target
	opts    Options
	log     *slog.Logger
	metrics *Metrics

	verified bool          // the table passed sqldb.Verify; owned by Run
	glancer  glancer       // owned by Run
	wake     chan struct{} // capacity 1: there may be new rows
	draining sync.Map      // names of the processes that have a drain goroutine
	// These semaphores bound the database connections. Processes whose last batch failed
	// have their own, so that a broker that hangs does not hold up the others.
	healthy, failing chan struct{}
}

// NewRelay returns a relay from db to target.
func NewRelay(db *sqldb.DB, target Target, opts Options, log *slog.Logger, metrics *Metrics) *Relay {
	return &Relay{
		db: db, queries: queriesFor(db.Dialect), target: target, opts: opts, log: log, metrics: metrics, glancer: glancer{db: db},
		wake: make(chan struct{}, 1), healthy: make(chan struct{}, 8), failing: make(chan struct{}, 2),
	}
}

// Run relays until ctx ends. It logs and retries database and broker errors.
func (r *Relay) Run(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group.Go(func() { r.listen(ctx) })
	group.Go(func() { r.sampleLoop(ctx) })

	var outage warn.Outage
	unknown := unknownProcesses{}
	polling := backoff.Policy{First: minPoll, Limit: r.opts.PollInterval}
	for idlePolls, failures := 1, 0; ctx.Err() == nil; {
		names, err := r.pendingProcesses(ctx)
		if err != nil {
			failures++
			r.backOff(ctx, &outage, failures, sqldb.Wrap("read the outbox", err))
			continue
		}
		failures = 0
		outage.Ended(r.log).Info("outbox.recovered")
		for _, name := range r.toDrain(names, unknown) {
			_, running := r.draining.LoadOrStore(name, true)
			if !running {
				group.Go(func() { r.drainProcess(ctx, name) })
			}
		}
		wait.Sleep(ctx, minPoll) // gathers a stream of commits into batches
		select {
		case <-ctx.Done():
		case <-r.wake:
			idlePolls = 1
		case <-time.After(polling.Step(idlePolls) - minPoll):
			idlePolls++
		}
	}
}

func (r *Relay) drainProcess(ctx context.Context, process string) {
	d := &drain{Relay: r, process: process, limit: maxBatchRows}
	d.run(ctx)
	r.draining.Delete(process)
	if d.sawRows {
		r.notify()
	}
}

// backOff reports the latest of some consecutive failures and sleeps.
func (r *Relay) backOff(ctx context.Context, outage *warn.Outage, failures int, err error, attrs ...any) {
	r.report(ctx, outage, err, attrs...)
	wait.Sleep(ctx, retryDelay(failures))
}

func retryDelay(failures int) time.Duration {
	return backoff.Policy{First: minBackoff, Limit: maxBackoff}.Step(failures)
}

func (r *Relay) report(ctx context.Context, outage *warn.Outage, err error, attrs ...any) {
	if ctx.Err() == nil {
		r.metrics.errors.Add(1)
		outage.Failed(r.log).Error("outbox.error", append(attrs, "error", mask.URL(err.Error()))...)
	}
}

// listen wakes the relay on notifications. Polling covers the time in which it fails.
func (r *Relay) listen(ctx context.Context) {
	for r.db.Listen != nil {
		err := r.db.Listen(ctx, table, r.notify)
		if errors.Is(err, errors.ErrUnsupported) {
			r.log.Info("outbox.polling", "detail", err.Error())
			return
		}
		if !wait.Sleep(ctx, maxBackoff) {
			return
		}
		r.log.Debug("outbox.listen_failed", "error", mask.URL(fmt.Sprint(err)))
	}
}

func (r *Relay) notify() { notify.Wake(r.wake) }
