package drivertest

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
)

// quietPeriod is how long a case waits to check that nothing happens.
const quietPeriod = 50 * time.Millisecond

// receiveCases cover Source.Receive, prefetch limits and queue statistics.
func receiveCases() []testCase {
	return []testCase{
		{Name: "a source says that it is ready once it is open", run: readyOnceOpen},
		{Name: "Receive returns at most what it is asked for", run: receiveAtMost},
		{Name: "a short Receive leaves no job behind", Exercises: []string{"FullReceives"},
			needs: func(p powers) bool { return p.FullReceives }, run: shortReceiveIsFull},
		{Name: "Receive ends with its context and without an error", run: receiveEndsWithContext},
		{Name: "what an ended Receive had taken is not lost", run: interruptedReceiveLosesNothing},
		{Name: "byte-identical messages are all delivered, each settled by itself", run: identicalMessages},
		{Name: "a source holds no more than it gave out and its stated prefetch", needs: withoutLanes, run: prefetchIsBounded},
		{Name: "Inspect counts what is ready, in flight, delayed and dead", Exercises: []string{"Inspector"},
			needs: func(p powers) bool { return p.Inspector }, run: inspectCounts},
	}
}

func withoutLanes(p powers) bool { return !p.Lanes }

// statusRecorder is a Notices that records the latest status.
type statusRecorder struct {
	nopNotices
	mu   sync.Mutex
	last core.Status
}

func (n *statusRecorder) State(s core.Status) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last = s
}

func (n *statusRecorder) ready() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.last.Ready
}

func readyOnceOpen(k *kit) {
	n := &statusRecorder{}
	s := k.source(k.open(), n)
	ctx, cancel := context.WithTimeout(k.ctx, quietPeriod)
	defer cancel()
	if _, err := s.Receive(ctx, 1); err != nil {
		k.Fatalf("receive: %v", err)
	}
	k.await("State reports ready", k.limits.Patience, n.ready)
}

func receiveAtMost(k *kit) {
	_, s := openWith(k, k.jobs(10, "job", "kit.job")...)
	for _, limit := range []int{1, 3, 6} {
		k.done(s, k.receive(s, limit)...) // fails if Receive exceeds the limit
	}
	k.awaitEmpty()
}

func shortReceiveIsFull(k *kit) {
	_, s := openWith(k, k.jobs(6, "job", "kit.job")...)
	// A driver may learn the size of the jobs from its first one.
	k.done(s, k.receive(s, 1)...)
	ds, err := s.Receive(k.ctx, 10)
	if err != nil || len(ds) != 5 {
		k.Errorf("received %s of five jobs: %v", ids(ds), err)
	}
	k.done(s, ds...)
}

func receiveEndsWithContext(k *kit) {
	s := k.source(k.open(), nopNotices{})
	ctx, cancel := context.WithCancel(k.ctx)
	answer := make(chan error, 1)
	go func() {
		ds, err := s.Receive(ctx, 1)
		if len(ds) > 0 {
			k.Errorf("received %s from an empty queue", ids(ds))
		}
		answer <- err
	}()
	<-time.After(quietPeriod) // let it block
	cancel()
	select {
	case err := <-answer:
		if err != nil {
			k.Errorf("Receive returned %v, want nil", err)
		}
	case <-time.After(k.limits.Patience):
		k.Fatalf("Receive did not return within %v of its context's end", k.limits.Patience)
	}
}

func interruptedReceiveLosesNothing(k *kit) {
	d := k.open()
	s := k.source(d, nopNotices{})
	jobs := k.jobs(30, "job", "kit.job")
	var publishing sync.WaitGroup
	// The last job can be received and settled before its publisher has read the confirmation.
	defer publishing.Wait()
	publishing.Go(func() {
		// The pauses make most jobs arrive while a Receive waits.
		for _, j := range jobs {
			<-time.After(1500 * time.Microsecond)
			k.publish(d, j)
		}
	})
	got := map[string]int{}
	deadline := time.Now().Add(k.limits.Recovery + k.limits.Patience)
	for n := 0; n < len(jobs) && time.Now().Before(deadline); {
		ctx, cancel := context.WithTimeout(k.ctx, time.Duration(1+n%5)*time.Millisecond)
		ds, err := s.Receive(ctx, 4)
		cancel()
		if err != nil {
			k.Fatalf("receive: %v", err)
		}
		k.done(s, ds...)
		for _, d := range ds {
			got[idOf(d.Body)]++
		}
		n += len(ds)
	}
	for _, j := range jobs {
		if got[j.ID] != 1 {
			k.Errorf("job %s came %d times, want once", j.ID, got[j.ID])
		}
	}
	k.awaitEmpty()
}

func identicalMessages(k *kit) {
	d := k.open()
	j := k.job("twin", "kit.job")
	k.publish(d, j, j, j, j)
	s := k.source(d, nopNotices{})
	ds := k.receive(s, 4)
	k.done(s, ds[0])
	if n := k.h.Held(k, k.b).Waiting(); n != 3 {
		k.Fatalf("%d of 4 identical messages are left after one was settled, want 3", n)
	}
	k.mustSettle(s, core.Settlement{D: ds[1], Verdict: core.VerdictRelease})
	k.done(s, ds[2], ds[3])
	k.done(s, k.receive(s, 1)...)
	k.awaitEmpty()
}

func prefetchIsBounded(k *kit) {
	spare := 4
	total := k.limits.Prefetch + 1 + spare
	k.publish(k.open(), k.jobs(total, "job", "kit.job")...)
	greedy, other := k.source(k.open(), nopNotices{}), k.source(k.open(), nopNotices{})
	held := k.receive(greedy, 1)
	got := k.receive(other, spare)
	k.done(greedy, held...)
	k.done(other, got...)
}

func inspectCounts(k *kit) {
	d := k.open()
	// The broker may count prefetched messages as ready or in flight.
	ahead := k.limits.Prefetch
	k.publish(d, k.jobs(4+ahead, "job", "kit.job")...)
	s := k.source(d, nopNotices{})
	ds := k.receive(s, 3)
	k.mustSettle(s,
		core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: ds[0].Body, Delay: time.Hour},
		core.Settlement{D: ds[1], Verdict: core.VerdictDead, Dead: k.deadRecord(ds[1])},
	)
	var stats core.QueueStats
	k.await("Inspect counts 1 ready, 1 delayed, 1 in flight, 1 dead, plus prefetched messages", k.limits.Patience, func() bool {
		var err error
		stats, err = d.(core.Inspector).Inspect(k.ctx, k.b)
		if err != nil {
			k.Fatalf("inspect: %v", err)
		}
		inRange := func(n *int64, ahead int) bool { return n == nil || (*n >= 1 && *n <= int64(1+ahead)) }
		return inRange(stats.Ready, ahead) && inRange(stats.Delayed, 0) && inRange(stats.InFlight, ahead) && inRange(stats.Dead, 0)
	})
	if stats.Ready == nil && stats.Lag == nil {
		k.Error("Inspect reports neither Ready nor Lag")
	}
}
