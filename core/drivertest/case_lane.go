package drivertest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
)

// laneCases cover partition ownership, offset commits, rebalancing and leases.
func laneCases() []testCase {
	return []testCase{
		{Name: "every delivery names its lane", Exercises: []string{"Lanes"}, needs: hasLanes, run: lanesNamed},
		{Name: "a finished job above a gap is not repeated and the gap is not skipped", Exercises: []string{"Lanes"},
			needs: hasLanes, run: gapIsKept},
		{Name: "a new member gets lanes once they are drained", Exercises: []string{"Lanes"}, needs: hasLanes, run: lanesMove},
		{Name: "lanes that are not drained in time are lost to their old owner", Exercises: []string{"Lanes"},
			needs: hasLanes, run: undrainedLanesAreRevoked},
		{Name: "a paused lane holds up no other", Exercises: []string{"LanePauser"},
			needs: func(p powers) bool { return p.LanePauser }, run: lanePaused},
		{Name: "a lease is renewed as long as a handler runs", Exercises: []string{"Extender"},
			needs: func(p powers) bool { return p.Extender }, run: leaseRenewed},
		{Name: "a lease that is not renewed ends and says so", Exercises: []string{"Extender"},
			needs: func(p powers) bool { return p.Extender }, run: leaseEnds},
	}
}

func hasLanes(p powers) bool { return p.Lanes }

// spread returns jobs with distinct keys, so that every lane gets some.
func (k *kit) spread(n int) []*core.Job {
	k.Helper()
	jobs := make([]*core.Job, n)
	for i := range jobs {
		jobs[i] = k.keyed(fmt.Sprintf("job-%d", i), fmt.Sprintf("key-%d", i))
	}
	return jobs
}

func (k *kit) keyed(id, key string) *core.Job {
	k.Helper()
	j := k.job(id, "kit.job")
	k.setMeta(j, "partitionKey", key)
	return j
}

func lanesNamed(k *kit) {
	_, s := openWith(k, k.spread(32)...)
	lanes := map[core.Lane]bool{}
	for range 32 {
		got := k.receive(s, 1)[0]
		if got.Lane == "" || got.Ref == "" {
			k.Fatalf("%s has lane %q and ref %q", idOf(got.Body), got.Lane, got.Ref)
		}
		lanes[got.Lane] = true
		k.done(s, got)
	}
	if len(lanes) < 2 {
		k.Errorf("32 keys came on one lane")
	}
}

func gapIsKept(k *kit) {
	const n = 24
	d, s := openWith(k, k.spread(n)...)
	var gap *core.Delivery // second delivery of a lane; left unsettled
	seen := map[core.Lane]int{}
	for _, got := range k.receive(s, n) {
		seen[got.Lane]++
		if gap == nil && seen[got.Lane] == 2 {
			gap = got
			continue
		}
		k.done(s, got)
	}
	if seen[gap.Lane] < 3 {
		k.Fatalf("nothing came after %s on its lane", idOf(gap.Body))
	}
	k.crash(d)
	next := k.source(k.open(), nopNotices{})
	again := k.receiveWithin(next, 1, k.limits.Recovery+k.limits.Patience)[0]
	if idOf(again.Body) != idOf(gap.Body) {
		k.Errorf("%s came after the crash, want %s, the only one unsettled", idOf(again.Body), idOf(gap.Body))
	}
	k.done(next, again)
	k.receiveNothing(next, quietPeriod)
	k.awaitEmpty()
}

func lanesMove(k *kit) {
	d := k.open()
	k.publish(d, k.spread(40)...)
	running := make(chan struct{}, k.b.Concurrency)
	release := make(chan struct{})
	hs := handlers{"kit.job": func(ctx context.Context, _ *core.Job) error {
		notify.Wake(running) // the test waits for the first starts only
		if !notify.Wait(ctx, release) {
			return ctx.Err()
		}
		return nil
	}}
	var isRevoking atomic.Bool
	k.start(hs, func(cfg *core.EngineConfig) { cfg.Driver = watchedDriver{cfg.Driver, &isRevoking} })
	for range k.b.Concurrency {
		<-running
	}
	second := k.start(hs)
	// The second member may be ready only after the drain, so the handlers cannot wait for that.
	k.await("the first member is told to give up lanes", k.limits.Recovery+k.limits.Patience, isRevoking.Load)
	close(release)
	second.ready()
	k.awaitFinished(k.limits.Recovery + k.limits.Patience)
	// The rebalance may finish after these jobs, so publish until the second member gets one.
	published := 40
	for until := time.Now().Add(k.limits.Recovery + k.limits.Patience); second.e.Finished() == 0 && time.Now().Before(until); published++ {
		k.publish(d, k.keyed(fmt.Sprintf("more-%d", published), fmt.Sprintf("key-%d", published)))
		k.awaitFinished(k.limits.Recovery + k.limits.Patience)
	}
	k.awaitEmpty()
	if runs := len(k.ledger.runsOf("")); runs != published {
		k.Errorf("%d runs of %d jobs: a drained lane repeats nothing", runs, published)
	}
	if second.e.Finished() == 0 {
		k.Error("the second member received no jobs")
	}
}

// watchedDriver records that one of its sources has announced a revocation.
type watchedDriver struct {
	core.Driver
	isRevoking *atomic.Bool
}

func (d watchedDriver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	return d.Driver.OpenSource(ctx, b, watchedNotices{n, d.isRevoking})
}

type watchedNotices struct {
	core.Notices
	isRevoking *atomic.Bool
}

func (n watchedNotices) Revoking(lanes []core.Lane, until time.Time) <-chan struct{} {
	defer n.isRevoking.Store(true)
	return n.Notices.Revoking(lanes, until)
}

// neverDrains is a Notices that never reports revoked lanes as drained.
type neverDrains struct {
	statusRecorder
	once     sync.Once
	revoking chan struct{}
}

func (n *neverDrains) Revoking([]core.Lane, time.Time) <-chan struct{} {
	n.once.Do(func() { close(n.revoking) })
	return make(chan struct{})
}

func undrainedLanesAreRevoked(k *kit) {
	const n = 32
	d := k.open()
	k.publish(d, k.spread(n)...)
	slow := &neverDrains{revoking: make(chan struct{})}
	s := k.source(d, slow)
	held := k.receive(s, n)
	other := k.source(k.open(), nopNotices{})
	again := k.receiveWithin(other, 1, k.limits.Recovery+k.limits.Patience)
	<-slow.revoking
	taken := map[core.Lane]bool{}
	for _, got := range again {
		taken[got.Lane] = true
	}
	for _, old := range held {
		if !taken[old.Lane] {
			continue
		}
		select {
		case <-old.Lost:
		case <-time.After(k.limits.Patience):
			k.Fatalf("lane %s moved and Lost stays open", old.Lane)
		}
		if err := k.settle(s, core.Settlement{D: old, Verdict: core.VerdictDone})[0]; !errors.Is(err, core.ErrStale) {
			k.Errorf("settling %s of a lost lane: %v, want ErrStale", idOf(old.Body), err)
		}
	}
	k.checkNoLoss()
	k.done(other, again...)
}

func lanePaused(k *kit) {
	_, s := openWith(k, k.spread(32)...)
	first := k.receive(s, 1)[0]
	pauser := s.(core.LanePauser)
	pauser.PauseLanes([]core.Lane{first.Lane})
	others, paused := 0, 0
	for {
		ds := k.poll(s, 4)
		if len(ds) == 0 {
			break
		}
		for _, got := range ds {
			if got.Lane == first.Lane {
				paused++
			} else {
				others++
			}
		}
		k.done(s, ds...)
	}
	if others == 0 {
		k.Error("a paused lane blocks the others")
	}
	if most := k.limits.Prefetch; paused > most {
		k.Errorf("%d deliveries came from a paused lane, want at most what was prefetched (%d)", paused, most)
	}
	pauser.ResumeLanes([]core.Lane{first.Lane})
	k.done(s, first)
	k.done(s, k.receive(s, 32-1-others-paused)...)
	k.awaitEmpty()
}

func (k *kit) lease() time.Duration {
	k.Helper()
	return k.source(k.open(), nopNotices{}).(core.Extender).LeaseDuration()
}

func leaseRenewed(k *kit) {
	lease := k.lease()
	k.publish(k.open(), k.job("job", "kit.job"))
	k.start(handlers{"kit.job": func(ctx context.Context, _ *core.Job) error { return sleep(ctx, 3*lease) }})
	k.awaitFinished(4*lease + k.limits.Patience)
	if n := len(k.ledger.runsOf("job")); n != 1 {
		k.Errorf("the job ran %d times, want once", n)
	}
	k.awaitEmpty()
}

func leaseEnds(k *kit) {
	_, s := openWith(k, k.job("job", "kit.job"))
	got := k.receive(s, 1)[0]
	lease := s.(core.Extender).LeaseDuration()
	select {
	case <-got.Lost:
	case <-time.After(lease + k.limits.Patience):
		k.Fatalf("Lost was not closed %v after the lease's end", k.limits.Patience)
	}
	again := k.receiveWithin(s, 1, lease+k.limits.Patience)[0]
	if errs := s.(core.Extender).ExtendLease(k.ctx, []*core.Delivery{got}); !errors.Is(errs[0], core.ErrStale) {
		k.Errorf("renewing an ended lease: %v, want ErrStale", errs[0])
	}
	k.done(s, again)
	k.awaitEmpty()
}
