package core

import (
	"testing"
	"time"
)

// pausedLanes is a LanePauser that records each lane's latest state.
type pausedLanes map[Lane]bool

func (h pausedLanes) PauseLanes(lanes []Lane)  { h.set(lanes, true) }
func (h pausedLanes) ResumeLanes(lanes []Lane) { h.set(lanes, false) }

func (h pausedLanes) set(lanes []Lane, paused bool) {
	for _, l := range lanes {
		h[l] = paused
	}
}

func TestLatePauseDoesNotBlockAnEmptyLane(t *testing.T) {
	t.Parallel()
	source := pausedLanes{}
	e := &Engine{flows: flows{on: true, pauser: source, lanes: map[Lane]*flow{}}}
	e.flows.window.Store(1)
	lane, full := e.flows.add("a")
	e.decRunnable(lane)
	if e.flows.remove(lane); !full || lane.paused.Load() {
		t.Fatal("a lane with room for one is not full with it, or not free without")
	}
	e.syncLanePauses([]Lane{"a"}) // the settler, which emptied the lane
	e.syncLanePauses([]Lane{"a"}) // the fetcher, which filled it earlier
	if source["a"] {
		t.Error("an empty lane is still paused")
	}
	e.flows.add("b")
	if e.syncLanePauses([]Lane{"a", "b"}); source["a"] || !source["b"] {
		t.Errorf("paused lanes: %v, want only b", source)
	}
}

func TestOnlyRunnableJobsFillTheRunnableWindow(t *testing.T) {
	t.Parallel()
	source := pausedLanes{}
	e := &Engine{flows: flows{on: true, pauser: source, lanes: map[Lane]*flow{}}}
	e.flows.window.Store(100)
	e.flows.ahead.Store(4)
	var lane *flow
	for i := range 4 {
		var full bool
		if lane, full = e.flows.add("a"); full != (i == 3) {
			t.Fatalf("with %d jobs that could run the lane is full: %v", i+1, full)
		}
	}
	e.syncLanePauses([]Lane{"a"})
	if !source["a"] {
		t.Fatal("a full lane was not paused")
	}
	e.decRunnable(lane) // one has to wait for its key
	if source["a"] {
		t.Error("the lane is still paused")
	}
	if _, full := e.flows.add("a"); !full {
		t.Error("with another job that could run the lane is not full")
	}
}

func TestLaneResumesBeforeSlotsGoIdle(t *testing.T) {
	t.Parallel()
	for slots := 1; slots <= 100; slots++ {
		e := &Engine{flows: flows{on: true, pauser: pausedLanes{}, lanes: map[Lane]*flow{}}}
		e.cfg.Prefetch = 1024
		e.concurrency.Store(int64(slots))
		e.avgCost.Store(int64(time.Hour))
		e.sizeLanesLocked()
		lane, full := e.flows.add("a")
		for !full {
			lane, full = e.flows.add("a")
		}
		for lane.paused.Load() {
			e.decRunnable(lane)
		}
		if left := lane.ready.Load(); left < int64(slots) {
			t.Errorf("with %d slots a lane is resumed when %d jobs are left", slots, left)
		}
	}
}
