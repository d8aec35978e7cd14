package poolsize

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const growAfter = 100 * time.Millisecond

// pool opens a connection whenever all are in use, as real ones do.
type pool struct {
	limiter             *Limiter
	mu                  sync.Mutex
	inUse, open, opened int
}

// withPool runs a test on a pool that is past its warm-up.
func withPool(t *testing.T, test func(*testing.T, *pool)) {
	withNewPool(t, func(t *testing.T, p *pool) {
		p.run(1, warmUpCalls, 0)
		test(t, p)
	})
}

func withNewPool(t *testing.T, test func(*testing.T, *pool)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pool{}
		p.limiter = NewLimiter(growAfter, func(needed int) { p.change(func() { p.open = min(p.open, needed) }) })
		defer p.limiter.Close()
		test(t, p)
	})
}

func (p *pool) change(apply func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	apply()
	if p.inUse > p.open {
		p.open++
		p.opened++
	}
}

// run makes some calls in a row on each of some goroutines.
func (p *pool) run(callers, calls int, takes time.Duration) {
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			for range calls {
				_ = p.limiter.Acquire(context.Background(), false)
				p.change(func() { p.inUse++ })
				time.Sleep(takes)
				p.change(func() { p.inUse-- })
				p.limiter.Release()
			}
		})
	}
	all.Wait()
}

func (p *pool) idle(seconds int) {
	for range seconds {
		p.run(6, 1, 5*time.Millisecond)
		time.Sleep(time.Second)
	}
}

func (p *pool) want(t *testing.T, open, opened int) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open != open || p.opened != opened {
		t.Errorf("%d connections are open of %d in all, want %d of %d", p.open, p.opened, open, opened)
	}
}

func TestCallsThatCoincideOpenNoConnection(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		p.idle(60)
		p.want(t, 2, 2)
	})
}

func TestAPoolFollowsItsLoad(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		p.run(7, 30, time.Millisecond)
		p.want(t, 7, 7)
		p.run(7, 1000, 30*time.Millisecond)
		p.want(t, 7, 7)
		p.run(4, 1000, 30*time.Millisecond)
		p.want(t, 4, 7)
		p.idle(11)
		p.want(t, 2, 7)
		time.Sleep(2 * period)
		p.want(t, 0, 7)
	})
}

func TestAPoolKeepsItsConnectionsBetweenFrequentBursts(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		for range 30 {
			p.run(7, 30, time.Millisecond)
			time.Sleep(time.Second)
		}
		p.want(t, 7, 7)
	})
}

func TestStalledCallsRaiseTheLimitStepByStep(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		var calls sync.WaitGroup
		calls.Go(func() { p.run(6, 1, 10*period+time.Second) })
		time.Sleep(growAfter / 2)
		for _, open := range []int{2, 3, 4, 6} {
			p.want(t, open, open)
			time.Sleep(growAfter)
		}
		calls.Wait()
		p.want(t, 6, 6)
	})
}

func TestUrgentCallersWaitForNoLongerThanGrowAfter(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		var calls sync.WaitGroup
		defer calls.Wait()
		calls.Go(func() { p.run(20, 1, time.Minute) })
		time.Sleep(growAfter / 2)
		var admitted atomic.Int32
		for range 3 {
			calls.Go(func() {
				_ = p.limiter.Acquire(t.Context(), true)
				admitted.Add(1)
			})
		}
		time.Sleep(growAfter)
		synctest.Wait()
		if admitted.Load() != 3 {
			t.Errorf("%d of 3 have a slot", admitted.Load())
		}
		p.want(t, 2, 2)
	})
}

func TestACallerThatGivesUpKeepsNoSlot(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		for range MinLimit {
			_ = p.limiter.Acquire(t.Context(), false)
		}
		ctx, cancel := context.WithTimeout(t.Context(), growAfter/2)
		defer cancel()
		err := p.limiter.Acquire(ctx, false)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		admittedTooLate := p.limiter.acquireOrEnqueue(t.Context(), false)
		p.limiter.Release()
		p.limiter.cancelWait(admittedTooLate)
		if p.limiter.acquireOrEnqueue(t.Context(), false) != nil || p.limiter.acquireOrEnqueue(t.Context(), false) == nil {
			t.Error("want exactly one free slot")
		}
	})
}

func TestAClosedLimiterLeavesThePoolAlone(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		p.idle(1)
		p.limiter.Close()
		time.Sleep(3 * period)
		p.want(t, 2, 2)
	})
}

func TestASlowStartOpensNoFurtherConnection(t *testing.T) {
	withNewPool(t, func(t *testing.T, p *pool) {
		p.run(40, 2, 2*growAfter)
		p.want(t, 2, 2)
		p.idle(2)
		p.run(3, 1, 2*growAfter)
		p.want(t, 3, 3)
	})
}

func TestAStalledStartOpensAFurtherConnection(t *testing.T) {
	withNewPool(t, func(t *testing.T, p *pool) {
		p.run(4, 1, (warmUpFactor+2)*growAfter)
		p.want(t, 3, 3)
	})
}

func TestALiftedLimitDelaysNoBurstAndThenShrinks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		needed := make(chan int, 1)
		limiter := NewLimiter(growAfter, func(n int) { needed <- n })
		defer limiter.Close()
		limiter.LiftLimit()
		began := time.Now()
		const burst = 20
		for range burst {
			if err := limiter.Acquire(t.Context(), false); err != nil {
				t.Fatal(err)
			}
		}
		waited := time.Since(began)
		for range burst {
			limiter.Release()
		}
		kept := <-needed
		if waited != 0 || kept != MinLimit {
			t.Errorf("the burst waited %s and left %d connections, want no wait and %d", waited, kept, MinLimit)
		}
	})
}

func TestAPinnedLimitLastsOnlyForTheFirstPeriod(t *testing.T) {
	withNewPool(t, func(t *testing.T, p *pool) {
		p.limiter.LiftLimit()
		p.limiter.PinLimit(0)
		p.run(4, 1, 10*growAfter)
		p.want(t, 2, 2)
		p.limiter.PinLimit(4)
		p.run(100, 1, time.Millisecond)
		p.want(t, 4, 4)
		p.run(7, 1000, 10*time.Millisecond)
		p.want(t, 7, 7)
		p.limiter.PinLimit(0)
		began := time.Now()
		p.run(7, 1, time.Millisecond)
		if took := time.Since(began); took != time.Millisecond {
			t.Errorf("7 calls at once have taken %s", took)
		}
	})
}

func TestACallWithLittleTimeLeftGoesFirstDuringTheWarmUp(t *testing.T) {
	withNewPool(t, func(t *testing.T, p *pool) {
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() { p.run(10, 8, growAfter) })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 15*growAfter)
		defer cancel()
		for turn := range 6 {
			err := p.limiter.Acquire(ctx, false)
			if err != nil {
				t.Fatalf("turn %d: %v", turn, err)
			}
			time.Sleep(growAfter)
			p.limiter.Release()
		}
		p.want(t, 2, 2)
	})
}
