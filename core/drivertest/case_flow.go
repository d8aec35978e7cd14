package drivertest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// flowCases cover concurrency, backpressure, pausing, ordering and priorities.
func flowCases() []testCase {
	return []testCase{
		{Name: "no more jobs run than there are slots and all slots are used", run: slotsBound},
		{Name: "a busy worker holds no more than its slots and prefetch", needs: withoutLanes, run: backpressure},
		{Name: "a paused worker takes nothing and goes on when resumed", run: pauseResume},
		{Name: "two workers share a queue and run each job once", run: twoWorkers},
		{Name: "jobs of one key run one after the other and in order", Exercises: []string{"OrderKey"},
			needs: func(p powers) bool { return p.OrderKey != core.SupportNone }, run: orderKey},
		{Name: "jobs of one partition run one after the other and in order", Exercises: []string{"OrderPartition"},
			needs: func(p powers) bool { return p.OrderPartition != core.SupportNone }, run: orderPartition},
		{Name: "jobs of one queue run one after the other and in order", Exercises: []string{"OrderQueue"},
			needs: func(p powers) bool { return p.OrderQueue != core.SupportNone }, run: orderQueue},
		{Name: "higher priorities run first, within a priority the older", Exercises: []string{"Priority"},
			needs: func(p powers) bool { return p.Priority > core.SupportWeaker }, run: priorities},
		{Name: "priorities that are not strict starve nothing", Exercises: []string{"Priority"},
			needs: func(p powers) bool { return p.Priority == core.SupportWeaker }, run: weakPriorities},
		{Name: "a retried job keeps its priority", Exercises: []string{"Priority"},
			needs: func(p powers) bool { return p.Priority > core.SupportWeaker }, run: retryKeepsPriority},
	}
}

func slotsBound(k *kit) {
	k.publish(k.open(), k.jobs(24, "job", "kit.job")...)
	k.start(handlers{"kit.job": func(ctx context.Context, _ *core.Job) error {
		for k.ledger.peakConcurrency() < k.minConcurrency() && k.backOff(ctx) {
		}
		return sleep(ctx, 100*time.Millisecond) // time for an excess handler to start
	}})
	k.awaitLedger("all slots are used", k.limits.Patience, func(l *ledger) bool { return l.peakConcurrency() >= k.minConcurrency() })
	k.awaitFinished(k.limits.Patience)
	if n := k.ledger.peakConcurrency(); n > k.b.Concurrency {
		k.Errorf("%d handlers ran at once, want never more than %d", n, k.b.Concurrency)
	}
}

func backpressure(k *kit) {
	total := k.b.Concurrency + k.limits.Prefetch + 10
	k.publish(k.open(), k.jobs(total, "job", "kit.job")...)
	release := fillSlots(k)
	<-time.After(quietPeriod) // gives a faulty engine time to fetch too much
	// All other jobs must be available to a second consumer.
	s := k.source(k.open(), nopNotices{})
	k.done(s, k.receive(s, total-k.b.Concurrency-k.limits.Prefetch)...)
	k.closeSource(s) // requeues its prefetched jobs
	close(release)
	k.awaitEmpty()
}

func pauseResume(k *kit) {
	w := k.start(handlers{"kit.job": succeed})
	w.ready()
	w.e.Pause()
	k.await("the worker reports that it is paused", k.limits.Patience, func() bool { return w.e.Status().Paused })
	k.publish(k.open(), k.jobs(3, "job", "kit.job")...)
	<-time.After(2 * quietPeriod)
	if n := len(k.ledger.runsOf("")); n != 0 {
		k.Errorf("%d jobs ran while paused", n)
	}
	w.e.Resume()
	k.awaitFinished(k.limits.Patience)
}

func twoWorkers(k *kit) {
	const n = 60
	hs := handlers{"kit.job": func(ctx context.Context, _ *core.Job) error { return sleep(ctx, 2*time.Millisecond) }}
	k.startPair(hs)
	k.publish(k.open(), k.jobs(n, "job", "kit.job")...)
	k.awaitFinished(k.limits.Recovery + k.limits.Patience)
	if runs := len(k.ledger.runsOf("")); runs != n {
		k.Errorf("%d runs of %d jobs", runs, n)
	}
	k.awaitEmpty()
}

// runOrdered publishes eight jobs per key, one at a time, and runs them.
func (k *kit) runOrdered(ordering core.Ordering, keys ...string) {
	k.Helper()
	k.b.Ordering = ordering
	k.b.FairBy = ""
	d := k.open()
	for i := range 8 {
		for _, key := range keys {
			k.publish(d, k.keyed(fmt.Sprintf("%s-%d", key, i), key))
		}
	}
	k.start(handlers{"kit.job": func(ctx context.Context, _ *core.Job) error { return sleep(ctx, 3*time.Millisecond) }})
	k.awaitFinished(k.limits.Patience)
}

// checkOrder checks that a key's jobs ran in publish order without overlapping.
func (k *kit) checkOrder(key string) {
	k.Helper()
	var runs []run
	for i := range 8 {
		one := k.ledger.runsOf(fmt.Sprintf("%s-%d", key, i))
		if len(one) != 1 {
			k.Fatalf("%s-%d ran %d times, want once", key, i, len(one))
		}
		runs = append(runs, one[0])
	}
	for i := 1; i < len(runs); i++ {
		if runs[i].start.Before(runs[i-1].end) {
			k.Errorf("%s started before %s had ended", runs[i].id, runs[i-1].id)
		}
	}
}

func orderKey(k *kit) {
	keys := []string{"red", "green", "blue"}
	k.runOrdered(core.OrderingKey, keys...)
	for _, key := range keys {
		k.checkOrder(key)
	}
	if k.ledger.peakConcurrency() < 2 {
		k.Error("jobs of different keys never ran concurrently")
	}
}

func orderPartition(k *kit) {
	k.runOrdered(core.OrderingPartition, "one")
	k.checkOrder("one")
}

func orderQueue(k *kit) {
	k.runOrdered(core.OrderingQueue, "one")
	k.checkOrder("one")
	if k.ledger.peakConcurrency() != 1 {
		k.Errorf("%d jobs ran at once, want 1", k.ledger.peakConcurrency())
	}
}

func (k *kit) prioritized(id string, level core.Priority) *core.Job {
	k.Helper()
	j := k.job(id, "kit.job")
	k.setMeta(j, "priority", int(level))
	// Decode it again, so that Meta has the level that a consumer would see.
	return k.decode(j.Append(nil))
}

// publishLevels stores two jobs of each level and returns the levels.
func (k *kit) publishLevels(d core.Driver) []core.Priority {
	k.Helper()
	k.b.Priority = core.PriorityLevels
	levels := []core.Priority{core.PriorityLow, core.PriorityNormal, core.PriorityCritical, core.PriorityMedium, core.PriorityHigh}
	for _, nth := range []string{"first", "second"} {
		for _, level := range levels {
			k.publish(d, k.prioritized(fmt.Sprintf("%s %d", nth, level), level))
		}
	}
	return levels
}

func weakPriorities(k *kit) {
	k.b.Accept = []string{"priority"}
	d := k.open()
	k.publishLevels(d)
	k.startOn(d, handlers{"kit.job": failFirst(1, func() error { return errBusy })})
	k.awaitFinished(k.limits.Patience)
	k.awaitEmpty()
}

func priorities(k *kit) {
	d := k.open()
	levels := k.publishLevels(d)
	s := k.source(d, nopNotices{})
	got := ids(k.receiveOneByOne(s, 2*len(levels)))
	slices.Sort(levels)
	var want []string
	for _, level := range levels {
		want = append(want, fmt.Sprintf("first %d", level), fmt.Sprintf("second %d", level))
	}
	if !slices.Equal(got, want) {
		k.Errorf("received %q, want %q", got, want)
	}
}

func retryKeepsPriority(k *kit) {
	k.b.Priority = core.PriorityLevels
	d, s := openWith(k, k.prioritized("high", core.PriorityHigh))
	high := k.receive(s, 1)[0]
	k.publish(d, k.prioritized("normal", core.PriorityNormal))
	k.mustSettle(s, core.Settlement{D: high, Verdict: core.VerdictRetry, Next: k.next(high), Delay: quietPeriod})
	k.await("the retry is due", k.limits.Patience, func() bool { return len(k.h.Held(k, k.b).Ready) == 2 })
	got := ids(k.receiveOneByOne(s, 2))
	if !slices.Equal(got, []string{"high", "normal"}) {
		k.Errorf("received %v, want high, normal", got)
	}
}
