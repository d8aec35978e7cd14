package drivertest

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// kit is the fixture of one conformance case: a queue, a ledger of handler runs, and helpers
// that fail the test on error.
type kit struct {
	testing.TB
	h      Harness
	limits Limits
	b      core.Binding
	ledger *ledger
	ctx    context.Context // cancelled before the cleanups run
	// hasCrashed shortens the cleanups, because a crashed driver cannot reach its broker.
	hasCrashed atomic.Bool
}

func newKit(t testing.TB, h Harness) *kit {
	limits := h.Limits()
	limits.Patience = cmp.Or(limits.Patience, 10*time.Second)
	return &kit{TB: t, h: h, limits: limits, b: bindingOf(t, h), ledger: newLedger(), ctx: t.Context()}
}

// open returns a driver that is closed when the case ends.
func (k *kit) open() core.Driver {
	k.Helper()
	d := k.h.Open(k)
	k.closeLater(d.Close)
	return d
}

// source subscribes without an engine.
func (k *kit) source(d core.Driver, n core.Notices) core.Source {
	k.Helper()
	s, err := d.OpenSource(k.ctx, k.b, n)
	if err != nil {
		k.Fatalf("open source: %v", err)
	}
	k.closeLater(s.Close)
	return s
}

// openWith publishes jobs through a new driver, and then subscribes with it.
func openWith(k *kit, jobs ...*core.Job) (core.Driver, core.Source) {
	k.Helper()
	d := k.open()
	k.publish(d, jobs...)
	return d, k.source(d, nopNotices{})
}

// closeLater calls closeFn when the case ends. It ignores the error, because the case may
// have closed the resource or crashed its driver.
func (k *kit) closeLater(closeFn func(context.Context) error) {
	k.Cleanup(func() {
		ctx, cancel := k.cleanupContext()
		defer cancel()
		if k.hasCrashed.Load() {
			defer time.AfterFunc(2*time.Second, cancel).Stop()
		}
		_ = closeFn(ctx)
	})
}

// cleanupContext returns a context that is still usable after k.ctx is cancelled.
func (k *kit) cleanupContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), k.limits.Patience)
}

// crash simulates SIGKILL of a driver's process.
func (k *kit) crash(d core.Driver) {
	k.Helper()
	k.hasCrashed.Store(true)
	k.h.Crash(k, d)
}

func (k *kit) port(d core.Driver) core.PublishPort {
	k.Helper()
	p, err := d.OpenPublisher(k.ctx, k.b)
	if err != nil {
		k.Fatalf("open publisher: %v", err)
	}
	k.closeLater(p.Close)
	return p
}

// publish publishes jobs in order and records their IDs in the ledger.
func (k *kit) publish(d core.Driver, jobs ...*core.Job) {
	k.Helper()
	msgs := slicex.Map(jobs, envelope)
	k.send(d, msgs...)
}

// send is publish for raw messages.
func (k *kit) send(d core.Driver, msgs ...core.Message) {
	k.Helper()
	for i, err := range k.port(d).Publish(k.ctx, msgs) {
		if err != nil {
			k.Fatalf("publish message %d: %v", i, err)
		}
	}
	for _, m := range msgs {
		k.ledger.published(m.ID)
	}
}

// receive calls Receive until it has n deliveries, retrying errors.
func (k *kit) receive(s core.Source, n int) []*core.Delivery {
	k.Helper()
	return k.receiveWithin(s, n, k.limits.Patience)
}

func (k *kit) receiveWithin(s core.Source, n int, within time.Duration) []*core.Delivery {
	k.Helper()
	ctx, cancel := context.WithTimeout(k.ctx, within)
	defer cancel()
	var all []*core.Delivery
	for len(all) < n {
		ds, err := s.Receive(ctx, n-len(all))
		if err != nil && !k.backOff(ctx) {
			k.Fatalf("receive: %v", err)
		}
		if len(ds) > n-len(all) {
			k.Fatalf("Receive(%d) returned %d deliveries", n-len(all), len(ds))
		}
		all = append(all, ds...)
		if ctx.Err() != nil && len(all) < n {
			k.Fatalf("received %d of %d messages within %v: %s", len(all), n, within, ids(all))
		}
	}
	return all
}

// backOff sleeps briefly between attempts. It returns false if ctx is done.
func (k *kit) backOff(ctx context.Context) bool {
	return wait.Sleep(ctx, 10*time.Millisecond)
}

// receiveNothing fails if a delivery or an error arrives within the given time.
func (k *kit) receiveNothing(s core.Source, within time.Duration) {
	k.Helper()
	ctx, cancel := context.WithTimeout(k.ctx, within)
	defer cancel()
	ds, err := s.Receive(ctx, 16)
	if len(ds) > 0 || err != nil {
		k.Fatalf("received %s (error %v), want nothing for %v", ids(ds), err, within)
	}
}

// settle settles a batch and waits for one callback per item.
func (k *kit) settle(s core.Source, batch ...core.Settlement) []error {
	k.Helper()
	type answer struct {
		i   int
		err error
	}
	answers := make(chan answer, 2*len(batch))
	s.Settle(batch, func(i int, err error) { answers <- answer{i, err} })
	errs := make([]error, len(batch))
	seen := make([]bool, len(batch))
	limit := time.NewTimer(k.limits.Patience)
	defer limit.Stop()
	for range batch {
		select {
		case a := <-answers:
			if seen[a.i] {
				k.Fatalf("Settle called done twice for item %d", a.i)
			}
			seen[a.i], errs[a.i] = true, a.err
		case <-limit.C:
			k.Fatalf("Settle did not complete all items within %v: %v", k.limits.Patience, seen)
		}
	}
	return errs
}

// mustSettle is settle that fails the test on any error.
func (k *kit) mustSettle(s core.Source, batch ...core.Settlement) {
	k.Helper()
	for i, err := range k.settle(s, batch...) {
		if err != nil {
			k.Fatalf("settle item %d (verdict %d): %v", i, batch[i].Verdict, err)
		}
	}
}

func (k *kit) done(s core.Source, ds ...*core.Delivery) {
	k.Helper()
	batch := slicex.Map(ds, func(d *core.Delivery) core.Settlement { return core.Settlement{D: d, Verdict: core.VerdictDone} })
	k.mustSettle(s, batch...)
}

// minConcurrency returns the guaranteed concurrency for jobs without keys. It is 1 with
// partition ordering, because they may all land on one lane.
func (k *kit) minConcurrency() int {
	if k.b.Ordering == core.OrderingPartition {
		return 1
	}
	return k.b.Concurrency
}

// await polls a condition that has no change notification, such as broker state.
func (k *kit) await(what string, within time.Duration, holds func() bool) {
	k.Helper()
	ctx, cancel := context.WithTimeout(k.ctx, within)
	defer cancel()
	for !holds() {
		if !k.backOff(ctx) {
			k.Fatalf("timed out after %v waiting until %s", within, what)
		}
	}
}

// awaitEmpty waits until the queue contains only dead letters.
func (k *kit) awaitEmpty() {
	k.Helper()
	k.await("the queue is empty", k.limits.Patience, func() bool {
		begun := time.Now()
		if k.h.Held(k, k.b).Waiting() == 0 {
			return true
		}
		// Reading a real broker is costly and competes with the workers, so it gets a fifth of the time.
		<-time.After(min(4*time.Since(begun), 250*time.Millisecond))
		return false
	})
}

// checkNoLoss waits until every published job is finished or at the broker. The broker may
// need time to requeue the deliveries of a closed connection.
//
// It must not precede a worker that has a backlog to finish; awaitFinished finds a lost job there. RabbitMQ counts
// each read as a crash, so the worker would take every job for a poison job, and run them one at a time.
func (k *kit) checkNoLoss() {
	k.Helper()
	k.await("every job is finished or at the broker", k.limits.Patience, func() bool {
		// The broker is read first. Otherwise a job that finishes between the two reads would be in neither.
		held := k.h.Held(k, k.b).IDs()
		return !slices.ContainsFunc(k.ledger.unfinished(), func(id string) bool { return !slices.Contains(held, id) })
	})
}

// poll calls Receive once with a short timeout and ignores errors.
func (k *kit) poll(s core.Source, limit int) []*core.Delivery {
	ctx, cancel := context.WithTimeout(k.ctx, quietPeriod)
	defer cancel()
	ds, err := s.Receive(ctx, limit)
	if err != nil {
		k.backOff(k.ctx)
	}
	return ds
}
