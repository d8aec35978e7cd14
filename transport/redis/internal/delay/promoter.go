// Package delay moves due jobs from the delay set to the ready lists.
package delay

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/health"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

const (
	// After pollsBeforeRest polls without a job, the promoter tries to rest: to stop polling for
	// restTime, or until the delay set changes.
	pollsBeforeRest = 5
	restTime        = time.Minute
	// warmUp is how long before a due time the promoter makes an extra call. An idle
	// client or server takes milliseconds to wake up, which would make the job late.
	warmUp = 4 * time.Millisecond
)

// Promoter sleeps until the next known due time. Scripts that add an earlier job push to
// the wake-up list, and polling finds the jobs of other producers.
type Promoter struct {
	Queue     *broker.Queue
	Clock     *lease.Clock
	WakeOrder *lease.WakeOrder
	Health    *health.Reporter
	Poll      time.Duration
	Block     time.Duration // the source's BLMOVE timeout
	Unblock   bool          // the server allows CLIENT UNBLOCK
}

// Run promotes jobs until ctx ends.
func (p *Promoter) Run(ctx context.Context) {
	wakeups := make(chan struct{}, 1)
	var listener sync.WaitGroup
	defer listener.Wait()
	listener.Go(func() { p.listen(ctx, wakeups) })
	if p.Queue.Keys.SharedDelay != "" {
		listener.Go(func() { p.runShared(ctx) })
	}
	watch := p.Queue.NewWatch(p.Queue.Keys.Slot)
	defer watch.Close()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var changed <-chan struct{} // nil unless the promoter rests
	// When pollsLeft reaches 0, the promoter tries to rest.
	pollsLeft := 0
	for dueSoon := false; ; {
		woken := false
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-changed:
			pollsLeft = pollsBeforeRest
		case <-wakeups:
			woken = true
		}
		if dueSoon || woken {
			pollsLeft = pollsBeforeRest
		}
		if pollsLeft == 0 && p.mayRest(ctx, watch) {
			p.Health.Report(health.Promote, nil)
			changed = watch.Changed()
			timer.Reset(restTime)
			continue
		}
		changed = nil
		sleep, err := p.promoteDue(ctx, dueSoon || woken)
		if ctx.Err() != nil {
			return
		}
		if err != nil || pollsLeft == 0 {
			pollsLeft = pollsBeforeRest
		}
		pollsLeft--
		p.Health.Report(health.Promote, err)
		dueSoon = sleep < p.Poll
		timer.Reset(sleep)
		if woken { // pausing also sends a wake-up, but due jobs come first
			p.Health.RecheckPause()
		}
	}
}

// mayRest reports whether no job is due within restTime, and the watch will report a new one.
func (p *Promoter) mayRest(ctx context.Context, watch *broker.Watch) bool {
	if !watch.Quiet() {
		if _, err := watch.Arm(ctx, p.Queue.Keys.Delay); err != nil {
			return false
		}
	}
	n, err := p.countDue(broker.InBackground(ctx, broker.Patience), restTime)
	return err == nil && n == 0
}

// countDue counts the jobs that may be due within a time. ZCOUNT avoids reading the first member,
// which may be large and is rarely due.
func (p *Promoter) countDue(ctx context.Context, within time.Duration) (int64, error) {
	k := p.Queue.Keys
	horizon := (p.Clock.Millis() + within.Milliseconds() + 50) * 1000 / k.ScoreUnit
	return p.Queue.Client().ZCount(ctx, k.Delay, "-inf", strconv.FormatInt(horizon, 10)).Result()
}

// promoteDue promotes the due jobs and returns how long to sleep, at most Poll. dueSoon
// skips the initial check, which would delay the job by a round trip.
func (p *Promoter) promoteDue(ctx context.Context, dueSoon bool) (time.Duration, error) {
	if !dueSoon {
		n, err := p.countDue(ctx, p.Poll)
		if err != nil || n == 0 {
			return p.Poll, p.Queue.Wrap("read "+p.Queue.Keys.Delay, err)
		}
	}
	for {
		moved, next, err := p.Promote(ctx)
		if err != nil {
			return p.Poll, p.Queue.Wrap("promote from "+p.Queue.Keys.Delay, err)
		}
		if moved < script.MaxBatch {
			return p.sleepBefore(next), nil
		}
	}
}

// sleepBefore returns how long to sleep if the next job is due after dueIn.
func (p *Promoter) sleepBefore(dueIn time.Duration) time.Duration {
	if dueIn < p.Poll {
		if delay := p.WakeOrder.Delay(dueIn); delay > 0 {
			return min(dueIn+delay, p.Poll)
		}
	}
	if dueIn >= 2*warmUp {
		return dueIn - warmUp
	}
	return dueIn
}

// Promote moves one batch and returns the time until the next job is due, at most Poll.
func (p *Promoter) Promote(ctx context.Context) (moved int, next time.Duration, err error) {
	if err := fault.At(fault.RedisPromoteAsked); err != nil {
		return 0, 0, err
	}
	k := p.Queue.Keys
	keys := append([]string{k.Delay, k.Wakeup}, k.Lists...)
	reply, err := script.Promote.Run(ctx, p.Queue.Client(), keys, script.MaxBatch, k.ScoreUnit, k.ScriptRoutes()).Int64Slice()
	if err == nil {
		err = fault.At(fault.RedisPromoted)
	}
	if err != nil {
		return 0, 0, err
	}
	p.Clock.Set(reply[1])
	moved, next = int(reply[0]), time.Duration(reply[2])*time.Microsecond
	if moved > 0 {
		p.Health.Event(&core.Event{Kind: core.EventDelayLate, N: moved, Wait: time.Duration(reply[3]) * time.Millisecond})
	}
	if next < 0 || next > p.Poll {
		next = p.Poll
	}
	return moved, next, nil
}
