package drivertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// stopCases cover Source.Stop, Source.Close and engine shutdown.
func stopCases() []testCase {
	return []testCase{
		{Name: "after Stop nothing more is delivered and what is held can be settled", run: stopEndsFetching},
		{Name: "Close gives back what is unsettled, uncharged", run: closeRequeues},
		{Name: "what Close gives back comes first and in order", needs: func(p powers) bool { return withoutLanes(p) && !p.Limits.Unordered }, run: closeKeepsOrder},
		{Name: "a graceful stop waits for handlers", run: stopWaits},
		{Name: "a stop that cannot wait any longer releases without an attempt", run: stopReleases},
		{Name: "a worker that stopped can be started again", run: startAgain},
	}
}

func (k *kit) closeSource(s core.Source) {
	k.Helper()
	ctx, cancel := k.cleanupContext()
	defer cancel()
	if err := s.Close(ctx); err != nil {
		k.Fatalf("close: %v", err)
	}
}

func stopEndsFetching(k *kit) {
	d, s := openWith(k, k.jobs(2, "job", "kit.job")...)
	held := k.receive(s, 2)
	if err := s.Stop(k.ctx); err != nil {
		k.Fatalf("stop: %v", err)
	}
	k.publish(d, k.job("late", "kit.job"))
	if ds := k.poll(s, 1); len(ds) > 0 {
		k.Errorf("received %s after Stop", ids(ds))
	}
	k.done(s, held...)
	k.closeSource(s)
	other := k.source(k.open(), nopNotices{})
	k.done(other, k.receive(other, 1)...)
	k.awaitEmpty()
}

func closeRequeues(k *kit) {
	_, s := openWith(k, k.jobs(3, "job", "kit.job")...)
	before := map[string]*core.Delivery{}
	for _, got := range k.receive(s, 3) {
		before[idOf(got.Body)] = got
	}
	k.closeSource(s)
	other := k.source(k.open(), nopNotices{})
	again := k.receive(other, 3)
	for _, got := range again {
		old := before[idOf(got.Body)]
		switch {
		case old == nil:
			k.Errorf("%s was not held before", idOf(got.Body))
		case string(old.Body) != string(got.Body):
			k.Errorf("%s came back as %s", old.Body, got.Body)
		case (got.Found.N != 0 && got.Found.Exact) || got.Attempt != old.Attempt:
			k.Errorf("%s was counted as a failure: found %d, attempt %d, was %d", idOf(got.Body), got.Found.N, got.Attempt, old.Attempt)
		}
	}
	k.done(other, again...)
	k.awaitEmpty()
}

func closeKeepsOrder(k *kit) {
	_, s := openWith(k, k.jobs(6, "job", "kit.job")...)
	var order []string
	for range 3 {
		order = append(order, ids(k.receive(s, 1))...)
	}
	k.closeSource(s)
	other := k.source(k.open(), nopNotices{})
	again := ids(k.receiveOneByOne(other, 3))
	if !slices.Equal(again, order) {
		k.Errorf("after Close %v came first, want %v", again, order)
	}
}

func stopWaits(k *kit) {
	n := k.minConcurrency()
	k.publish(k.open(), k.jobs(n, "job", "kit.job")...)
	release := make(chan struct{})
	w := k.start(handlers{"kit.job": func(context.Context, *core.Job) error {
		<-release
		return nil
	}})
	k.awaitLedger("every handler runs", k.limits.Patience, func(l *ledger) bool { return l.peakConcurrency() == n })
	w.stop()
	close(release)
	if err := w.drain(); err != nil {
		k.Errorf("stop: %v", err)
	}
	k.awaitFinished(k.limits.Patience)
	k.awaitEmpty()
	if runs := len(k.ledger.runsOf("")); runs != n {
		k.Errorf("%d runs, want %d", runs, n)
	}
}

func stopReleases(k *kit) {
	const n = 6
	k.publish(k.open(), k.jobs(n, "job", "kit.job")...)
	w := k.start(handlers{"kit.job": func(ctx context.Context, _ *core.Job) error {
		<-ctx.Done()
		return ctx.Err()
	}}, func(c *core.EngineConfig) { c.ShutdownTimeout = 20 * time.Millisecond })
	k.awaitLedger("handlers run", k.limits.Patience, func(l *ledger) bool { return l.peakConcurrency() >= k.minConcurrency() })
	if err := w.drain(); err != nil {
		k.Errorf("stop: %v", err)
	}
	k.await("all jobs are left", k.limits.Patience, func() bool { return k.h.Held(k, k.b).Waiting() == n })
	s := k.source(k.open(), nopNotices{})
	for _, got := range k.receive(s, n) {
		j := k.decode(got.Body)
		countsAsCrash := got.Found.Exact && got.Found.N > 0
		if j.Attempt != 1 || j.Meta.Crashes() != 0 || got.Attempt > 1 || countsAsCrash {
			k.Errorf("%s was counted as a failure: attempt %d, crashes %d, broker's attempt %d, found %d", j.ID, j.Attempt, j.Meta.Crashes(), got.Attempt, got.Found.N)
		}
		k.done(s, got)
	}
	k.awaitEmpty()
}

func startAgain(k *kit) {
	for round := range 3 {
		id := fmt.Sprintf("job-%d", round)
		w := k.start(handlers{"kit.job": succeed})
		k.publish(k.open(), k.job(id, "kit.job"))
		k.awaitOutcomes(id, core.OutcomeSuccess)
		if err := w.drain(); err != nil {
			var unsettled *jobrun.UnsettledError
			k.Errorf("stop %d: %v (unsettled: %v)", round, err, errors.As(err, &unsettled))
		}
	}
	k.awaitEmpty()
}
