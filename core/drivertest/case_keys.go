package drivertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
)

// keyCases cover the order per key.
func keyCases() []testCase {
	strict := testCase{Name: "later jobs of a key wait for a retry under a strict order", Exercises: []string{"StrictRetries"},
		needs: func(p powers) bool { return p.StrictRetries }, run: strictRetry}
	keyed := forKeyedQueues(
		testCase{Name: "three workers keep a strict order through retries while jobs arrive on two paths", run: strictOrderUnderLoad},
		testCase{Name: "a key from the payload orders the jobs that a publisher or a worker files", run: payloadKey},
		testCase{Name: "a claim takes one job of an ordering key", run: oneJobOfAKey},
		testCase{Name: "a failed job blocks only its key under a strict order", run: blockedKey},
		testCase{Name: "a dead job unblocks its key", run: deadJobUnblocks},
		testCase{Name: "later jobs overtake a retry under a relaxed order", run: relaxedRetry},
		testCase{Name: "a cancelled retry unblocks its key", run: cancelledRetry},
		testCase{Name: "the job of a crashed worker is the next of its key", run: crashKeepsOrder},
		testCase{Name: "a requeued job is the next of its key", run: releaseKeepsOrder},
		testCase{Name: "a delayed job does not block its key", run: delayedJobOfAKey},
		testCase{Name: "jobs without an ordering key run side by side", run: keylessJobs},
		testCase{Name: "long and binary keys stay apart", run: unusualKeys},
		testCase{Name: "an ordered job that a limit holds back keeps its position at the broker", run: orderedJobsWaitAtTheBroker},
	)
	return append(keyed, strict)
}

func forKeyedQueues(cases ...testCase) []testCase {
	for i := range cases {
		cases[i].Exercises = []string{"Keyed"}
		cases[i].needs = func(p powers) bool { return p.Keyed }
	}
	return cases
}

func (k *kit) useOrdering(retries core.RetryOrder) {
	k.b.FairBy = ""
	k.b.Ordering = core.OrderingKey
	k.b.RetryOrder = retries
}

// jobsOf returns the jobs KEY-0 to KEY-(n-1), which have key as their ordering key and tenant.
func (k *kit) jobsOf(key string, n int) []*core.Job {
	k.Helper()
	jobs := k.jobs(n, key, "kit.job")
	for _, j := range jobs {
		k.setMeta(j, "partitionKey", key)
		k.setMeta(j, "tenantId", key)
	}
	return jobs
}

// withoutKeys calls do with the binding of a program that knows nothing of keys.
func (k *kit) withoutKeys(do func()) {
	keyed := k.b
	defer func() { k.b = keyed }()
	k.b.FairBy = ""
	k.b.OrderBy = ""
	k.b.Ordering = core.OrderingNone
	k.b.RetryOrder = ""
	do()
}

// checkSequence checks that the jobs KEY-0 to KEY-(n-1) ran in that order without overlapping, retries included.
func (k *kit) checkSequence(key string, n int) {
	k.Helper()
	runs := slices.DeleteFunc(k.ledger.runsOf(""), func(r run) bool { return !strings.HasPrefix(r.id, key+"-") })
	var got, want []string
	for i, r := range runs {
		if i > 0 && r.start.Before(runs[i-1].end) {
			k.Errorf("%s started before %s had ended", r.id, runs[i-1].id)
		}
		got = append(got, r.id)
	}
	for i := range n {
		want = append(want, fmt.Sprintf("%s-%d", key, i))
	}
	if !slices.Equal(slices.Compact(got), want) {
		k.Errorf("the jobs ran as %v, want %v", got, want)
	}
}

// receiveExactly fails unless the next deliveries are these, in any order.
func (k *kit) receiveExactly(s core.Source, want ...string) []*core.Delivery {
	k.Helper()
	ds := k.receive(s, len(want))
	slices.SortFunc(ds, func(a, b *core.Delivery) int { return strings.Compare(idOf(a.Body), idOf(b.Body)) })
	if !slices.Equal(ids(ds), want) {
		k.Fatalf("received %v, want %v", ids(ds), want)
	}
	return ds
}

// keyStats returns the statistics of the queue, whose Keys is not nil.
func (k *kit) keyStats(d core.Driver) core.QueueStats {
	k.Helper()
	stats, err := d.(core.Inspector).Inspect(k.ctx, k.b)
	if err != nil || stats.Keys == nil {
		k.Fatalf("Inspect returned %+v and the error %v, want statistics with keys", stats, err)
	}
	return stats
}

func retryAfter(delay time.Duration) func(*core.EngineConfig) {
	return func(c *core.EngineConfig) { c.Retry.BaseDelay = delay }
}

func withStage(stage core.Stage) func(*core.EngineConfig) {
	return func(c *core.EngineConfig) { c.Extensions = []core.Extension{{Stage: &stage}} }
}

var errKit = errors.New("kit: failed")

func failing(id string) handlers {
	return handlers{"kit.job": func(_ context.Context, j *core.Job) error {
		if j.ID == id {
			return errKit
		}
		return nil
	}}
}

func strictOrderUnderLoad(k *kit) {
	const keys, depth = 12, 10
	k.useOrdering(core.RetryStrict)
	var runs atomic.Int64
	for range 3 {
		k.start(handlers{"kit.job": func(ctx context.Context, j *core.Job) error {
			if runs.Add(1)%7 == 0 && j.Attempt == 1 {
				return errKit
			}
			return sleep(ctx, time.Millisecond)
		}})
	}
	d := k.open()
	for i := range depth {
		var round []*core.Job
		for key := range keys {
			round = append(round, k.jobsOf(fmt.Sprint("key", key), depth)[i])
		}
		if i%2 == 0 {
			k.withoutKeys(func() { k.publish(d, round...) })
		} else {
			k.publish(d, round...)
		}
	}
	k.awaitFinished(k.limits.Patience)
	for key := range keys {
		k.checkSequence(fmt.Sprint("key", key), depth)
	}
	if len(k.ledger.runsOf("")) == keys*depth {
		k.Error("no job was retried")
	}
	k.awaitEmpty()
}

func oneJobOfAKey(k *kit) {
	k.useOrdering(core.RetryRelaxed)
	d := k.open()
	k.publish(d, slices.Concat(k.jobsOf("a", 3), k.jobsOf("b", 1))...)
	first, second := k.source(d, nopNotices{}), k.source(k.open(), nopNotices{})
	ds := k.receiveExactly(first, "a-0", "b-0")
	k.receiveNothing(first, quietPeriod)
	k.receiveNothing(second, quietPeriod)
	k.done(first, ds...)
	k.receiveExactly(second, "a-1")
	k.receiveNothing(first, quietPeriod)
}

func payloadKey(k *kit) {
	k.useOrdering(core.RetryStrict)
	k.b.OrderBy = "payload.account"
	jobs := slices.Concat(k.jobs(3, "a", "kit.job"), k.jobs(1, "b", "kit.job"))
	for _, j := range jobs {
		j.Payload = fmt.Appendf(nil, `{"account":%q}`, j.ID[:1])
	}
	d := k.open()
	k.publish(d, jobs[:2]...)
	k.withoutKeys(func() { k.publish(d, jobs[2:]...) })
	s := k.source(d, nopNotices{})
	for _, turn := range [][]string{{"a-0", "b-0"}, {"a-1"}, {"a-2"}} {
		ds := k.receiveExactly(s, turn...)
		k.receiveNothing(s, quietPeriod)
		k.done(s, ds...)
	}
}

func blockedKey(k *kit) {
	k.useOrdering(core.RetryStrict)
	d := k.open()
	k.publish(d, k.jobsOf("stuck", 3)...)
	k.start(failing("stuck-0"), retryAfter(time.Hour))
	k.awaitOutcomes("stuck-0", core.OutcomeRequeued)
	k.publish(d, k.jobsOf("free", 5)...)
	k.awaitOutcomes("free-4", core.OutcomeSuccess)
	k.checkSequence("stuck", 1)
	stats := k.keyStats(d)
	blocked := stats.Keys.Blocked
	if stats.Keys.BlockedKeys != 1 || len(blocked) != 1 || blocked[0].Key != "stuck" || blocked[0].JobID != "stuck-0" || blocked[0].Behind != 2 {
		k.Errorf("the blocked keys are %+v, want stuck with two jobs behind stuck-0", stats.Keys)
	}
	if *stats.Ready != 2 || *stats.Delayed != 1 {
		k.Errorf("%d jobs are ready and %d delayed, want 2 and 1", *stats.Ready, *stats.Delayed)
	}
}

func strictRetry(k *kit) {
	k.useOrdering(core.RetryStrict)
	k.publish(k.open(), k.jobsOf("a", 2)...)
	k.start(failing("a-0"))
	k.awaitOutcomes("a-1", core.OutcomeSuccess)
	k.awaitOutcomes("a-0", core.OutcomeRequeued, core.OutcomeRequeued, core.OutcomeDead)
	k.checkSequence("a", 2)
}

func deadJobUnblocks(k *kit) {
	strictRetry(k)
	keys := k.keyStats(k.open()).Keys
	if keys.BlockedKeys != 0 || len(keys.Largest) != 0 {
		k.Errorf("the keys are %+v, want none", keys)
	}
}

func relaxedRetry(k *kit) {
	k.useOrdering(core.RetryRelaxed)
	k.publish(k.open(), k.jobsOf("a", 3)...)
	k.start(failing("a-0"), retryAfter(time.Hour))
	k.awaitOutcomes("a-2", core.OutcomeSuccess)
	k.checkSequence("a", 3)
}

func cancelledRetry(k *kit) {
	k.useOrdering(core.RetryStrict)
	k.publish(k.open(), k.jobsOf("a", 2)...)
	var isCancelled atomic.Bool
	cancels := func(t *core.Ticket) bool { return isCancelled.Load() && t.Job().ID == "a-0" }
	k.start(failing("a-0"), retryAfter(time.Hour), withStage(core.Stage{
		Admit: func(_ context.Context, tickets []*core.Ticket) error {
			for _, t := range tickets {
				if cancels(t) {
					t.Cancel()
				}
			}
			return nil
		},
		Cancelled: func(_ context.Context, tickets []*core.Ticket) (cancelled []bool) {
			for _, t := range tickets {
				cancelled = append(cancelled, cancels(t))
			}
			return cancelled
		},
	}))
	k.awaitOutcomes("a-0", core.OutcomeRequeued)
	isCancelled.Store(true)
	k.awaitOutcomes("a-1", core.OutcomeSuccess)
	k.awaitOutcomes("a-0", core.OutcomeRequeued, core.OutcomeDiscarded)
}

func crashKeepsOrder(k *kit) {
	k.useOrdering(core.RetryRelaxed)
	crashing := k.open()
	k.publish(crashing, k.jobsOf("a", 3)...)
	k.receiveExactly(k.source(crashing, nopNotices{}), "a-0")
	survivor := k.source(k.open(), nopNotices{})
	k.crash(crashing)
	ds := k.receiveWithin(survivor, 1, k.limits.Recovery+k.limits.Late)
	if idOf(ds[0].Body) != "a-0" || ds[0].Found.N != 1 {
		k.Errorf("received %v after %d crashes, want a-0 after one", ids(ds), ds[0].Found.N)
	}
	k.receiveNothing(survivor, quietPeriod)
	k.done(survivor, ds...)
	k.receiveExactly(survivor, "a-1")
}

func releaseKeepsOrder(k *kit) {
	k.useOrdering(core.RetryRelaxed)
	d := k.open()
	k.publish(d, k.jobsOf("a", 2)...)
	first := k.source(d, nopNotices{})
	delivery := k.receiveExactly(first, "a-0")[0]
	changed := k.next(delivery)
	k.mustSettle(first, core.Settlement{D: delivery, Verdict: core.VerdictRelease, Next: changed, StaysFirst: true})
	k.receiveExactly(first, "a-0")
	k.closeSource(first)
	body := k.receiveExactly(k.source(k.open(), nopNotices{}), "a-0")[0].Body
	if string(body) != string(changed) {
		k.Errorf("the body is %s, want %s", body, changed)
	}
}

func delayedJobOfAKey(k *kit) {
	k.useOrdering(core.RetryStrict)
	d, jobs := k.open(), k.jobsOf("a", 3)
	nextYear, soon := envelope(jobs[0]), envelope(jobs[2])
	nextYear.Delay = 365 * 24 * time.Hour
	soon.Delay = 50 * time.Millisecond
	k.send(d, nextYear, envelope(jobs[1]), soon)
	s := k.source(d, nopNotices{})
	k.done(s, k.receiveExactly(s, "a-1")...)
	k.done(s, k.receiveExactly(s, "a-2")...)
	k.receiveNothing(s, quietPeriod)
}

func keylessJobs(k *kit) {
	k.useOrdering(core.RetryStrict)
	d := k.open()
	k.publish(d, k.jobs(3, "job", "kit.job")...)
	k.send(d, core.Message{Body: []byte("no envelope")})
	k.receive(k.source(d, nopNotices{}), 4)
}

func unusualKeys(k *kit) {
	k.useOrdering(core.RetryRelaxed)
	long := strings.Repeat("é", 5000)
	keys := []string{long + "a", long + "b", "nul\x00a", "nul\x00b", "a 1", "a", "'\"{}\\,%"}
	d := k.open()
	for round := range 2 {
		for i, key := range keys {
			k.publish(d, k.keyed(fmt.Sprintf("%d-%d", i, round), key))
		}
	}
	s := k.source(d, nopNotices{})
	k.receiveExactly(s, "0-0", "1-0", "2-0", "3-0", "4-0", "5-0", "6-0")
	k.receiveNothing(s, quietPeriod)
}

func orderedJobsWaitAtTheBroker(k *kit) {
	const keys = 40 // more than a worker keeps in memory
	k.useOrdering(core.RetryRelaxed)
	d := k.open()
	for key := range keys {
		k.publish(d, k.jobsOf(fmt.Sprint("held", key), 2)...)
	}
	k.publish(d, k.jobsOf("other", 1)...)
	var isOpen atomic.Bool
	k.start(handlers{"kit.job": succeed}, withStage(core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
		for _, t := range tickets {
			if !isOpen.Load() && t.Job().ID != "other-0" {
				t.Wait(core.Wait{Reason: "kit", Key: "held", Retry: 10 * time.Millisecond})
			}
		}
		return nil
	}}))
	k.awaitOutcomes("other-0", core.OutcomeSuccess)
	isOpen.Store(true)
	k.awaitFinished(k.limits.Patience)
	for key := range keys {
		k.checkSequence(fmt.Sprint("held", key), 2)
	}
}
