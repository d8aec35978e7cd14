package core

import (
	"testing"
	"time"
)

func TestWindowAdaptsToJobDurationAndSize(t *testing.T) {
	t.Parallel()
	const slots = 10
	for _, c := range []struct {
		name string
		cost time.Duration
		size int
		want int // jobs ahead of the slots
	}{
		{"nothing is known yet", 0, 0, 0},
		{"slow jobs", time.Second, 250, 0},
		{"some jobs of each slot within the lead", 5 * time.Millisecond, 250, 20},
		{"quick jobs", 200 * time.Microsecond, 250, 64},
		{"jobs of microseconds", 2 * time.Microsecond, 250, 1024},
		{"large ones of microseconds", 2 * time.Microsecond, 16 << 10, 64},
		{"huge ones of microseconds", 2 * time.Microsecond, 16 << 20, 64},
	} {
		e := &Engine{cfg: EngineConfig{Binding: Binding{Concurrency: slots}, Prefetch: defaultPrefetch(slots)}, bodySize: c.size}
		e.concurrency.Store(int64(slots))
		e.avgCost.Store(int64(c.cost))
		if got := e.windowLocked() - slots; got != c.want {
			t.Errorf("%s: %d jobs ahead, want %d", c.name, got, c.want)
		}
		e.caps.NoPrefetch = true
		if got := e.windowLocked(); got != slots {
			t.Errorf("%s: without a prefetch %d jobs are in flight, want one a slot", c.name, got)
		}
	}
}

func TestBodySizeEstimateRisesImmediatelyAndDecaysSlowly(t *testing.T) {
	t.Parallel()
	e := &Engine{}
	for _, step := range []struct{ size, want int }{{100, 100}, {1700, 1700}, {100, 1600}, {3200, 3200}} {
		e.observeSize([]*Delivery{{Body: make([]byte, step.size)}})
		if e.bodySize != step.want {
			t.Errorf("after a body of %d bytes the usual size is %d, want %d", step.size, e.bodySize, step.want)
		}
	}
}
