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
		{"huge ones of microseconds", 2 * time.Microsecond, 16 << 20, 1},
		{"quick jobs of 500 kB", 200 * time.Microsecond, 500_000, 33},
	} {
		limits := fetchLimits{prefetch: defaultPrefetch(slots)}
		load := engineLoad{slots: slots, cost: c.cost, bodySize: c.size}
		got := planFetch(limits, load).window - slots
		if got != c.want {
			t.Errorf("%s: %d jobs ahead, want %d", c.name, got, c.want)
		}
		limits.noPrefetch = true
		got = planFetch(limits, load).window
		if got != slots {
			t.Errorf("%s: without a prefetch %d jobs are in flight, want one a slot", c.name, got)
		}
	}
}

func TestRoomForTheNextReceive(t *testing.T) {
	t.Parallel()
	usual := fetchLimits{prefetch: 1024, bulkBytes: 4 << 20}
	const quick = 200 * time.Microsecond // the window is 10 + 64
	for _, c := range []struct {
		name   string
		limits fetchLimits
		load   engineLoad
		want   int
	}{
		{"half a window at a time", usual, engineLoad{cost: quick}, 37},
		{"the rest of the window", usual, engineLoad{cost: quick, inFlight: 70}, 4},
		{"nothing while half a window waits for a slot", usual, engineLoad{cost: quick, inFlight: 48, queued: 38}, 0},
		{"but a free slot gets its job", usual, engineLoad{inFlight: 9, queued: 9}, 1},
		{"nothing while ordered jobs are requeued", usual, engineLoad{requeuing: true}, 0},
		{"lanes have their own limits", fetchLimits{pausesLanes: true}, engineLoad{inFlight: 500}, 10},
		{"no prefetch while every job would wait", usual, engineLoad{cost: quick, inFlight: 10, waits: waitLoad{unkeyed: 1}}, 0},
		{"others in place of jobs that wait for their key", usual, engineLoad{inFlight: 10, waits: waitLoad{keyed: 7}}, 7},
		{"but not without limit", usual, engineLoad{inFlight: 20, waits: waitLoad{keyed: 20}}, 6},
		{"and not if the source cannot prefetch", fetchLimits{noPrefetch: true}, engineLoad{inFlight: 10, waits: waitLoad{keyed: 3}}, 0},
		{"others in place of uncommitted jobs, one window at most", fetchLimits{prefetch: 2}, engineLoad{inFlight: 20, uncommitted: 20}, 2},
		{"a batch doubles beside other handlers", usual, engineLoad{inFlight: 10, batches: batchLoad{full: 9, doubled: 3}}, 3},
		{"but not beyond the bytes of all slots", usual, engineLoad{inFlight: 25, heldSize: 2 << 20, batches: batchLoad{full: 99, doubled: 99}}, 5},
		{"few in place of large uncommitted jobs", usual, engineLoad{inFlight: 20, heldSize: 8 << 20, uncommitted: 20}, 2},
		{"and fills at once without them", fetchLimits{onlyBulk: true, bulkBytes: DefaultBulkBytes}, engineLoad{inFlight: 10, batches: batchLoad{full: 9, doubled: 3}}, 9},
	} {
		c.load.slots = 10
		got := planFetch(c.limits, c.load).room
		if got != c.want {
			t.Errorf("%s: room for %d, want %d", c.name, got, c.want)
		}
	}
}

func TestFetchingWaitsForTheStores(t *testing.T) {
	t.Parallel()
	limits := fetchLimits{prefetch: defaultPrefetch(2000)}
	for completing, want := range map[int]int{0: 1024, 1000: 24, 1024: 0} {
		load := engineLoad{slots: 2000, cost: time.Microsecond, inFlight: completing, staged: true, completing: completing}
		got := planFetch(limits, load).room
		if got != want {
			t.Errorf("%d jobs wait for their records: room for %d, want %d", completing, got, want)
		}
	}
}

func TestLanesDivideTheMemoryOfLargeJobs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ size, lanes, runnable, total int }{
		{250, 1, 20, 532}, {250, 100, 20, 532}, {1 << 20, 1, 20, 36}, {1 << 20, 4, 9, 9}, {1 << 20, 100, 2, 2},
	} {
		got := planFetch(fetchLimits{prefetch: 1024}, engineLoad{slots: 10, heldSize: c.size, lanes: c.lanes})
		if got.laneRunnable != c.runnable || got.laneTotal != c.total {
			t.Errorf("%+v: a lane may have %d runnable jobs and %d in all", c, got.laneRunnable, got.laneTotal)
		}
	}
}

func TestNumberOfJobsThatMayWaitInMemory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name       string
		limits     fetchLimits
		waits      waitLoad
		most, push int
	}{
		{"none waits", fetchLimits{}, waitLoad{}, 16, 0},
		{"one waits", fetchLimits{}, waitLoad{keyed: 1}, 16, 16},
		{"small jobs that start soon", fetchLimits{}, waitLoad{keyed: 40, keeping: 40, keepingBytes: 4000}, 272, 64},
		{"large jobs that start soon", fetchLimits{}, waitLoad{keyed: 40, keeping: 40, keepingBytes: 40 << 20}, 20, 20},
		{"a fixed prefetch", fetchLimits{fixedPrefetch: true}, waitLoad{keyed: 40, keeping: 40, keepingBytes: 4000}, 5, 5},
	} {
		got := planFetch(c.limits, engineLoad{slots: 10, waits: c.waits})
		if got.waiting != c.most || got.pushWaiting != c.push {
			t.Errorf("%s: %d may wait and the broker sends %d more, want %d and %d", c.name, got.waiting, got.pushWaiting, c.most, c.push)
		}
	}
}

func TestJobsThatWouldBeRequeuedAreNotPrefetched(t *testing.T) {
	t.Parallel()
	limits := fetchLimits{prefetch: 1024, tick: prefetchTick}
	for cost, want := range map[time.Duration]int{100 * time.Millisecond: 50, 200 * time.Millisecond: 0} {
		got := planFetch(limits, engineLoad{slots: 100, cost: cost}).pushAhead
		if got != want {
			t.Errorf("jobs of %s: the broker sends %d ahead, want %d", cost, got, want)
		}
	}
}

func TestBodySizeEstimateRisesImmediatelyAndDecaysSlowly(t *testing.T) {
	t.Parallel()
	var estimate int64
	for _, step := range []struct{ size, want int64 }{{100, 100}, {1700, 1700}, {100, 1600}, {3200, 3200}} {
		estimate = nextBodySize(estimate, step.size)
		if estimate != step.want {
			t.Errorf("after a body of %d bytes the usual size is %d, want %d", step.size, estimate, step.want)
		}
	}
}
