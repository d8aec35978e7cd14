package drivertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
)

// fairCases cover the turns of a keyed queue.
func fairCases() []testCase {
	return forKeyedQueues(
		testCase{Name: "a job behind the flood of another key starts within one round", run: jobBehindAFlood},
		testCase{Name: "a key that is alone uses all slots and yields to another", run: loneKey},
		testCase{Name: "keys take turns within each priority", run: turnsWithinPriorities},
		testCase{Name: "jobs without a key share one turn", run: keylessTurn},
		testCase{Name: "a key that a limit holds back is passed over and not rewritten", run: heldKey},
		testCase{Name: "more held keys than fit into memory rest at the broker", run: manyHeldKeys},
		testCase{Name: "a bulk handler waits for a full batch", run: fairBatch},
		testCase{Name: "a backlog runs after keys are turned on", run: keysTurnedOn},
		testCase{Name: "a backlog runs after keys are turned off", run: keysTurnedOff},
		testCase{Name: "workers with and without keys share a queue", run: mixedWorkers},
		testCase{Name: "statistics name the largest and the oldest key", run: largestAndOldest},
	)
}

func (k *kit) useFairness() {
	k.b.Ordering = core.OrderingNone
	k.b.FairBy = "meta.tenantId"
}

// tenantsOf returns the key of each job from jobsOf.
func tenantsOf(ds []*core.Delivery) (tenants []string) {
	for _, id := range ids(ds) {
		tenant, _, _ := strings.Cut(id, "-")
		tenants = append(tenants, tenant)
	}
	return tenants
}

// receiveOneByOne settles each delivery before it asks for the next.
func (k *kit) receiveOneByOne(s core.Source, n int) (all []*core.Delivery) {
	k.Helper()
	for range n {
		ds := k.receive(s, 1)
		k.done(s, ds...)
		all = append(all, ds...)
	}
	return all
}

// checkTurns checks that each run of len(tenants) deliveries has each tenant once.
func (k *kit) checkTurns(ds []*core.Delivery, tenants ...string) {
	k.Helper()
	for round := range slices.Chunk(tenantsOf(ds), len(tenants)) {
		if !slices.Equal(slices.Sorted(slices.Values(round)), tenants) {
			k.Fatalf("received %v, want %v in turns", ids(ds), tenants)
		}
	}
}

func jobBehindAFlood(k *kit) {
	k.useFairness()
	d, small := k.open(), k.jobsOf("small", 3)
	k.publish(d, k.jobsOf("flood", 500)...)
	k.publish(d, small...)
	s := k.source(d, nopNotices{})
	ds := k.receiveOneByOne(s, 4)
	k.checkTurns(ds, "flood", "small")
	batch := k.receive(s, 4)
	k.checkTurns(batch[:2], "flood", "small")
	first := ds[slices.Index(ids(ds), "small-0")]
	if string(first.Body) != string(envelope(small[0]).Body) {
		k.Errorf("the body has become %s", first.Body)
	}
}

func loneKey(k *kit) {
	k.useFairness()
	d := k.open()
	k.publish(d, k.jobsOf("flood", 100)...)
	mayEnd := fillSlots(k)
	k.publish(d, k.jobsOf("small", 1)...)
	for ended := 1; ended <= 2; ended++ {
		mayEnd <- struct{}{}
		k.awaitLedger("the next job starts", k.limits.Patience, func(l *ledger) bool { return len(l.runsOf("")) == k.b.Concurrency+ended })
	}
	if len(k.ledger.runsOf("small-0")) != 1 {
		k.Error("the job of the other key is not among the next two")
	}
	close(mayEnd)
	k.awaitFinished(k.limits.Patience)
}

func turnsWithinPriorities(k *kit) {
	k.useFairness()
	k.b.Priority = core.PriorityLevels
	urgent := slices.Concat(k.jobsOf("c", 3), k.jobsOf("d", 3))
	for _, j := range urgent {
		k.setMeta(j, "priority", "high")
	}
	_, s := openWith(k, slices.Concat(k.jobsOf("a", 3), k.jobsOf("b", 3), urgent)...)
	ds := slices.Concat(k.receive(s, 4), k.receive(s, 4), k.receive(s, 4))
	k.checkTurns(ds[:6], "c", "d")
	k.checkTurns(ds[6:], "a", "b")
}

func keylessTurn(k *kit) {
	k.useFairness()
	d := k.open()
	k.publish(d, slices.Concat(k.jobs(20, "none", "kit.job"), k.jobsOf("a", 3))...)
	k.checkTurns(k.receiveOneByOne(k.source(d, nopNotices{}), 6), "a", "none")
}

// tenantLimit is a stage that holds back the tenants whose name starts with "held", until it is lifted.
type tenantLimit struct {
	isLifted atomic.Bool
	seen     sync.Map // the *core.Delivery of each job that it has refused
}

func (l *tenantLimit) admit(_ context.Context, tickets []*core.Ticket) error {
	for _, t := range tickets {
		tenant := t.Job().KeyBy("tenantId")
		if strings.HasPrefix(tenant, "held") && !l.isLifted.Load() {
			l.seen.Store(t.Delivery(), nil)
			t.Wait(core.Wait{Reason: "kit", Key: tenant, Label: tenant, By: "tenantId", Retry: 200 * time.Millisecond})
		}
	}
	return nil
}

func (l *tenantLimit) refusedDeliveries() (n int) {
	for range l.seen.Range {
		n++
	}
	return n
}

// checkNothingPostponed checks that every job has had only its success as an outcome.
func (k *kit) checkNothingPostponed(jobs []*core.Job) {
	k.Helper()
	for _, j := range jobs {
		k.awaitOutcomes(j.ID, core.OutcomeSuccess)
	}
}

func heldKey(k *kit) {
	k.useFairness()
	d, flood := k.open(), k.jobsOf("held", 300)
	k.publish(d, flood...)
	var limit tenantLimit
	k.start(handlers{"kit.job": succeed}, withStage(core.Stage{Admit: limit.admit}))
	k.await("the limit has refused a job", k.limits.Patience, func() bool { return limit.refusedDeliveries() > 0 })
	others := k.jobsOf("other", 100)
	k.publish(d, others...)
	k.checkNothingPostponed(others)
	fetched := limit.refusedDeliveries()
	if fetched > 4*k.b.Concurrency {
		k.Errorf("%d jobs of the held key were fetched, want at most %d", fetched, 4*k.b.Concurrency)
	}
	limit.isLifted.Store(true)
	k.checkNothingPostponed(flood)
}

func manyHeldKeys(k *kit) {
	k.useFairness()
	var held []*core.Job
	for key := range 60 {
		held = append(held, k.jobsOf(fmt.Sprint("held", key), 3)...)
	}
	d, others := k.open(), k.jobsOf("other", 20)
	k.publish(d, slices.Concat(held, others)...)
	var limit tenantLimit
	k.start(handlers{"kit.job": succeed}, withStage(core.Stage{Admit: limit.admit}))
	k.checkNothingPostponed(others)
	limit.isLifted.Store(true)
	k.checkNothingPostponed(held)
}

func fairBatch(k *kit) {
	k.useFairness()
	registry, sizes := core.NewRegistry(), make(chan int, 2)
	err := core.HandleBulk(registry, "kit.job", core.BulkOptions{Size: 2, Wait: 20 * time.Second}, func(_ context.Context, jobs []core.BulkJob[any]) error {
		sizes <- len(jobs)
		return nil
	})
	view, viewErr := registry.View(nil)
	if err != nil || viewErr != nil {
		k.Fatalf("register the bulk handler: %v, %v", err, viewErr)
	}
	k.start(nil, func(c *core.EngineConfig) { c.Handlers = view }).ready()
	d, jobs := k.open(), k.jobsOf("a", 2)
	k.publish(d, jobs[0])
	<-time.After(quietPeriod)
	k.publish(d, jobs[1])
	k.awaitOutcomes("a-1", core.OutcomeSuccess)
	size := <-sizes
	if size != 2 {
		k.Errorf("the first call has %d jobs, want 2", size)
	}
}

func keysTurnedOn(k *kit) {
	k.useOrdering(core.RetryRelaxed)
	k.withoutKeys(func() { k.publish(k.open(), slices.Concat(k.jobsOf("a", 20), k.jobsOf("b", 20))...) })
	k.startPair(handlers{"kit.job": succeed})
	k.awaitFinished(k.limits.Patience)
	k.checkSequence("a", 20)
	k.checkSequence("b", 20)
	k.awaitEmpty()
}

func keysTurnedOff(k *kit) {
	k.useOrdering(core.RetryRelaxed)
	crashing := k.open()
	k.publish(crashing, slices.Concat(k.jobsOf("a", 600), k.jobsOf("b", 3))...)
	k.receiveExactly(k.source(crashing, nopNotices{}), "a-0", "b-0")
	k.crash(crashing)
	k.withoutKeys(func() { k.start(handlers{"kit.job": succeed}) })
	k.awaitFinished(k.limits.Recovery + k.limits.Patience)
	k.awaitEmpty()
}

func mixedWorkers(k *kit) {
	k.useFairness()
	hs := handlers{"kit.job": func(ctx context.Context, _ *core.Job) error { return sleep(ctx, 2*time.Millisecond) }}
	k.start(hs).ready()
	var plain *worker
	k.withoutKeys(func() { plain = k.start(hs) })
	plain.ready()
	d := k.open()
	k.publish(d, k.jobsOf("a", 100)...)
	k.withoutKeys(func() { k.publish(d, k.jobsOf("b", 100)...) })
	k.awaitOutcomes("a-20", core.OutcomeSuccess)
	err := plain.drain()
	if err != nil {
		k.Errorf("stop the worker without keys: %v", err)
	}
	k.awaitFinished(k.limits.Patience)
	runs := len(k.ledger.runsOf(""))
	if runs != 200 {
		k.Errorf("%d runs of 200 jobs", runs)
	}
	k.awaitEmpty()
}

func largestAndOldest(k *kit) {
	k.useFairness()
	d := k.open()
	k.publish(d, k.jobsOf("old", 2)...)
	<-time.After(quietPeriod)
	for key := range 15 {
		k.publish(d, k.jobsOf(fmt.Sprint("small", key), 1)...)
	}
	k.publish(d, k.jobsOf("large", 40)...)
	stats := k.keyStats(d)
	largest, oldest := stats.Keys.Largest, stats.Keys.Oldest
	if *stats.Ready != 57 || len(largest) != 10 || len(oldest) != 10 {
		k.Fatalf("%d jobs are ready with the keys %+v, want 57 and two lists of 10", *stats.Ready, stats.Keys)
	}
	if largest[0].Key != "large" || largest[0].Jobs != 40 || oldest[0].Key != "old" || oldest[0].Jobs != 2 {
		k.Errorf("the largest key is %+v and the oldest %+v, want 40 jobs of large and 2 of old", largest[0], oldest[0])
	}
	for _, seconds := range []float64{*stats.OldestSeconds, oldest[0].OldestSeconds} {
		if seconds < quietPeriod.Seconds()/2 || seconds > time.Hour.Seconds() {
			k.Errorf("the oldest job has waited for %f s, want a little over %v", seconds, quietPeriod)
		}
	}
}
