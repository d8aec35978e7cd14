package testserver

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
)

const (
	// heavyShare is the number of slots that AdmitHeavy takes.
	heavyShare = busySlotsPerCore
	// longestHold rules out deadlocks. A holder may itself wait for a test that needs a slot, for
	// example when its subtests queue behind -test.parallel.
	longestHold = 90 * time.Second
	// busyHoldFactor extends that time while the machine is busy. The holder is then slow rather than stuck,
	// and each further test would make more holders slow.
	busyHoldFactor = 5
)

var (
	allTests = newGate(machineSlots(), longestHold)
	// heavyTests is a queue of their own, in which they hold up no other test.
	heavyTests = newGate(allTests.slots.forHeavyTests(), 2*longestHold)
)

// Admit waits until the machine has room for the test's servers and programs, and takes one of the
// slots that all test processes share. The helpers that provide a server or a lab call it, so a test
// should start its clocks after the first of them. Further calls by the same test return at once.
func Admit(t testing.TB) {
	t.Helper()
	allTests.admit(t, 1)
}

// AdmitHeavy is Admit for a test that keeps a core busy. It waits again if the test has
// only been through Admit.
func AdmitHeavy(t testing.TB) {
	t.Helper()
	if allTests.raiseShare(t.Name(), heavyShare) {
		heavyTests.admit(t, 1)
		allTests.hold(t, heavyShare)
	}
}

// gate admits the tests of one process.
type gate struct {
	slots   slots
	maxHold time.Duration
	turn    sync.Mutex // held by the one test that waits for slots

	mu     sync.Mutex
	shares map[string]int   // what each test was admitted with, by name
	held   map[string]locks // the slots that have not been released, by test name
}

func newGate(s slots, maxHold time.Duration) *gate {
	return &gate{slots: s, maxHold: maxHold, shares: map[string]int{}, held: map[string]locks{}}
}

func (g *gate) admit(t testing.TB, share int) {
	t.Helper()
	if g.raiseShare(t.Name(), share) {
		g.hold(t, share)
	}
}

// hold waits for slots, and keeps them until the test ends or seems stuck.
func (g *gate) hold(t testing.TB, share int) {
	t.Helper()
	name := t.Name()
	begun := time.Now()
	err := g.take(name, share)
	if err != nil {
		t.Fatalf("take a test slot: %v", err)
	}
	if waited := time.Since(begun); waited > time.Second {
		t.Logf("waited %.1f s for a slot", waited.Seconds())
	}
	ended, end := context.WithCancel(context.Background())
	go g.releaseIfStuck(ended, name)
	t.Cleanup(func() {
		end()
		g.mu.Lock()
		defer g.mu.Unlock()
		g.release(name)
		delete(g.shares, name)
	})
}

// releaseIfStuck releases a test's slots after maxHold, or later on a busy machine. It returns early when ctx ends.
func (g *gate) releaseIfStuck(ctx context.Context, name string) {
	deadline := time.Now().Add(busyHoldFactor * g.maxHold)
	isHeld := wait.Sleep(ctx, g.maxHold)
	for isHeld && time.Now().Before(deadline) && g.slots.isBusy() {
		isHeld = wait.Sleep(ctx, g.maxHold/20)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if ctx.Err() == nil {
		g.release(name)
	}
}

// raiseShare reports whether the test asks for more than before. If so, it releases the slots of the
// test and of its parents, because they all are about to wait.
func (g *gate) raiseShare(name string, share int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.shares[name] >= share {
		return false
	}
	g.shares[name] = share
	for holder := range g.held {
		if strings.HasPrefix(name+"/", holder+"/") {
			g.release(holder)
		}
	}
	return true
}

func (g *gate) take(name string, share int) error {
	g.turn.Lock()
	defer g.turn.Unlock()
	taken, err := g.slots.await(share, g.mayGoAhead)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held[name] = append(g.held[name], taken...)
	return nil
}

// mayGoAhead reports whether the waiting test needs no free slot. That can change while it waits.
func (g *gate) mayGoAhead() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.slots.onePerProcess && len(g.held) == 0
}

// release requires g.mu.
func (g *gate) release(name string) {
	g.held[name].release()
	delete(g.held, name)
}
