package testserver

import (
	"testing"
	"time"
)

// fourSlots gives out two slots while the machine is busy.
func fourSlots(t *testing.T, busy bool) slots {
	return slots{dir: t.TempDir(), total: 4, whileBusy: 2, onePerProcess: true, isBusy: func() bool {
		time.Sleep(time.Millisecond)
		return busy
	}}
}

// applicant is a test that asks a gate for slots.
type applicant struct {
	testing.TB
	name     string
	admitted chan struct{}
	end      func()
}

func (a *applicant) Name() string { return a.name }

func (a *applicant) Cleanup(end func()) {
	a.end = end
	a.TB.Cleanup(end)
}

func apply(t *testing.T, g *gate, name string, share int) *applicant {
	a := &applicant{TB: t, name: name, admitted: make(chan struct{})}
	go func() {
		defer close(a.admitted)
		g.admit(a, share)
	}()
	return a
}

func (a *applicant) wantAdmitted() *applicant {
	a.Helper()
	select {
	case <-a.admitted:
	case <-time.After(20 * time.Second):
		a.Fatalf("%s is not admitted", a.name)
	}
	return a
}

func (a *applicant) wantWaiting() *applicant {
	a.Helper()
	select {
	case <-a.admitted:
		a.Fatalf("%s is admitted", a.name)
	case <-time.After(50 * time.Millisecond):
	}
	return a
}

func TestProcessesShareTheSlots(t *testing.T) {
	s := fourSlots(t, false)
	one := newGate(s, time.Hour)
	other := newGate(s, time.Hour)
	heavy := apply(t, one, "heavy", 2).wantAdmitted()
	apply(t, other, "a", 1).wantAdmitted()
	apply(t, other, "b", 1).wantAdmitted()
	late := apply(t, other, "late", 1).wantWaiting()
	heavy.end()
	late.wantAdmitted()
}

func TestABusyMachineHasFewerSlots(t *testing.T) {
	g := newGate(fourSlots(t, true), time.Hour)
	first := apply(t, g, "a", 1).wantAdmitted()
	apply(t, g, "b", 1).wantAdmitted()
	late := apply(t, g, "late", 1).wantWaiting()
	first.end()
	late.wantAdmitted()
}

func TestATestWaitsNeitherForItselfNorForItsParent(t *testing.T) {
	g := newGate(fourSlots(t, false), time.Hour)
	apply(t, g, "other", 1).wantAdmitted()
	apply(t, g, "parent", 1).wantAdmitted()
	apply(t, g, "parent", 3).wantAdmitted()
	apply(t, g, "parent", 1).wantAdmitted()
	first := apply(t, g, "parent/a", 3).wantAdmitted()
	second := apply(t, g, "parent/ab", 1).wantWaiting()
	first.end()
	second.wantAdmitted()
}

func TestEveryProcessMayRunOneTest(t *testing.T) {
	s := fourSlots(t, false)
	apply(t, newGate(s, time.Hour), "all", 4).wantAdmitted()
	apply(t, newGate(s, time.Hour), "only", 1).wantAdmitted()
}

func TestAWaitingTestStartsWhenItsProcessRunsNoOther(t *testing.T) {
	s := fourSlots(t, false)
	apply(t, newGate(s, time.Hour), "all", 4).wantAdmitted()
	withTurn := newGate(s, time.Hour)
	behind := newGate(s, time.Hour)
	first := apply(t, withTurn, "first", 1).wantAdmitted()
	afterFirst := apply(t, withTurn, "after first", 1).wantWaiting()
	second := apply(t, behind, "second", 1).wantAdmitted()
	afterSecond := apply(t, behind, "after second", 1).wantWaiting()
	second.end()
	afterSecond.wantAdmitted()
	first.end()
	afterFirst.wantAdmitted()
}

func TestHeavyTestsOfAllProcessesTakeTurns(t *testing.T) {
	s := fourSlots(t, false).forHeavyTests()
	first := apply(t, newGate(s, time.Hour), "first", 1).wantAdmitted()
	second := apply(t, newGate(s, time.Hour), "second", 1).wantWaiting()
	first.end()
	second.wantAdmitted()
}

func TestAStuckTestLosesItsSlots(t *testing.T) {
	g := newGate(fourSlots(t, false), 50*time.Millisecond)
	apply(t, g, "stuck", 4).wantAdmitted()
	apply(t, g, "more than there are", 5).wantAdmitted()
}

func TestASlowTestKeepsItsSlotsLongerOnABusyMachine(t *testing.T) {
	const maxHold = 50 * time.Millisecond
	g := newGate(fourSlots(t, true), maxHold)
	begun := time.Now()
	apply(t, g, "slow", 4).wantAdmitted()
	apply(t, g, "next", 1).wantAdmitted()
	if waited := time.Since(begun); waited < busyHoldFactor*maxHold {
		t.Errorf("the next test was admitted after %s", waited)
	}
}
