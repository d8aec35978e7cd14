package elastic

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const patience = 100 * time.Millisecond

// pool opens a connection whenever all are in use, as real ones do.
type pool struct {
	gate                *Gate
	mu                  sync.Mutex
	inUse, open, opened int
}

// withPool runs a test on a pool that is past its start.
func withPool(t *testing.T, test func(*testing.T, *pool)) {
	withNewPool(t, func(t *testing.T, p *pool) {
		p.run(1, startCalls, 0)
		test(t, p)
	})
}

func withNewPool(t *testing.T, test func(*testing.T, *pool)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pool{}
		p.gate = NewGate(patience, func(needed int) { p.change(func() { p.open = min(p.open, needed) }) })
		defer p.gate.Close()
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
				_ = p.gate.Enter(context.Background(), false)
				p.change(func() { p.inUse++ })
				time.Sleep(takes)
				p.change(func() { p.inUse-- })
				p.gate.Leave()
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

func TestStalledCallsWidenTheGateStepByStep(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		var calls sync.WaitGroup
		calls.Go(func() { p.run(6, 1, 10*period+time.Second) })
		time.Sleep(patience / 2)
		for _, open := range []int{2, 3, 4, 6} {
			p.want(t, open, open)
			time.Sleep(patience)
		}
		calls.Wait()
		p.want(t, 6, 6)
	})
}

func TestUrgentCallersWaitForNoLongerThanThePatience(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		var calls sync.WaitGroup
		defer calls.Wait()
		calls.Go(func() { p.run(20, 1, time.Minute) })
		time.Sleep(patience / 2)
		var admitted atomic.Int32
		for range 3 {
			calls.Go(func() {
				_ = p.gate.Enter(t.Context(), true)
				admitted.Add(1)
			})
		}
		time.Sleep(patience)
		synctest.Wait()
		if admitted.Load() != 3 {
			t.Errorf("%d of 3 have a place", admitted.Load())
		}
		p.want(t, 2, 2)
	})
}

func TestACallerThatGivesUpKeepsNoPlace(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		for range MinWidth {
			_ = p.gate.Enter(t.Context(), false)
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience/2)
		defer cancel()
		err := p.gate.Enter(ctx, false)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		admittedTooLate := p.gate.join(t.Context(), false)
		p.gate.Leave()
		p.gate.withdraw(admittedTooLate)
		if p.gate.join(t.Context(), false) != nil || p.gate.join(t.Context(), false) == nil {
			t.Error("want exactly one free place")
		}
	})
}

func TestAClosedGateLeavesThePoolAlone(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		p.idle(1)
		p.gate.Close()
		time.Sleep(3 * period)
		p.want(t, 2, 2)
	})
}

func TestASlowStartOpensNoFurtherConnection(t *testing.T) {
	withNewPool(t, func(t *testing.T, p *pool) {
		p.run(40, 2, 2*patience)
		p.want(t, 2, 2)
		p.idle(2)
		p.run(3, 1, 2*patience)
		p.want(t, 3, 3)
	})
}

func TestAStalledStartOpensAFurtherConnection(t *testing.T) {
	withNewPool(t, func(t *testing.T, p *pool) {
		p.run(4, 1, (startPatience+2)*patience)
		p.want(t, 3, 3)
	})
}

func TestAGateThatStartsWideDelaysNoBurstAndThenShrinks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		needed := make(chan int, 1)
		gate := NewGate(patience, func(n int) { needed <- n })
		defer gate.Close()
		gate.OpenWide()
		began := time.Now()
		const burst = 20
		for range burst {
			if err := gate.Enter(t.Context(), false); err != nil {
				t.Fatal(err)
			}
		}
		waited := time.Since(began)
		for range burst {
			gate.Leave()
		}
		kept := <-needed
		if waited != 0 || kept != MinWidth {
			t.Errorf("the burst waited %s and left %d connections, want no wait and %d", waited, kept, MinWidth)
		}
	})
}

func TestAHoldLastsOnlyForTheFirstPeriod(t *testing.T) {
	withNewPool(t, func(t *testing.T, p *pool) {
		p.gate.OpenWide()
		p.gate.Hold(0)
		p.run(4, 1, 10*patience)
		p.want(t, 2, 2)
		p.gate.Hold(4)
		p.run(100, 1, time.Millisecond)
		p.want(t, 4, 4)
		p.run(7, 1000, 10*time.Millisecond)
		p.want(t, 7, 7)
		p.gate.Hold(0)
		began := time.Now()
		p.run(7, 1, time.Millisecond)
		if took := time.Since(began); took != time.Millisecond {
			t.Errorf("7 calls at once have taken %s", took)
		}
	})
}

func TestACallWithLittleTimeLeftGoesFirstAtTheStart(t *testing.T) {
	withNewPool(t, func(t *testing.T, p *pool) {
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() { p.run(10, 8, patience) })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 15*patience)
		defer cancel()
		for turn := range 6 {
			err := p.gate.Enter(ctx, false)
			if err != nil {
				t.Fatalf("turn %d: %v", turn, err)
			}
			time.Sleep(patience)
			p.gate.Leave()
		}
		p.want(t, 2, 2)
	})
}
