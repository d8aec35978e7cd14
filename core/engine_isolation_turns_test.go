package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
)

func withGate(gate *suspectgate.Gate) func(*core.EngineConfig) {
	return func(c *core.EngineConfig) { c.Gate = gate }
}

// longestMailWait sends one job after another through another queue of the OS process, for a time.
func (s *fixture) longestMailWait(gate *suspectgate.Gate, during time.Duration) (longest time.Duration) {
	mails := newFixture(s.T, drivertest.Republishing())
	mails.start(map[string]core.Handler{"mail": work(100 * time.Millisecond)}, withGate(gate))
	end := time.Now().Add(during)
	for i := 0; time.Now().Before(end); i++ {
		id := fmt.Sprint("mail-", i)
		sent := time.Now()
		mails.push(envelope(id, "mail"))
		for len(mails.outcomesOf(id, core.OutcomeSuccess)) == 0 && time.Now().Before(end) {
			s.pass(time.Second)
		}
		longest = max(longest, time.Since(sent))
	}
	return longest
}

func TestSuspectsTakeTurnsWithOtherQueues(t *testing.T) {
	for _, runTime := range []time.Duration{2 * time.Second, 30 * time.Second} {
		t.Run(runTime.String(), func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				ids := []string{"a", "b", "c", "d", "e", "f"}
				s.crashTwice(ids...)
				var overlaps overlapDetector
				gate := suspectgate.New()
				s.start(map[string]core.Handler{"suspect": overlaps.watch(true, work(runTime))}, withGate(gate))
				longest := s.longestMailWait(gate, 6*(runTime+5*time.Second))
				if longest > 9*time.Second {
					s.Errorf("a mail has waited for %v", longest)
				}
				s.want("suspects that ran beside another", int(overlaps.beside.Load()), 0)
				for _, id := range ids {
					s.wantLast(id, core.OutcomeSuccess)
				}
			})
		})
	}
}

func TestSuspectThatWaitsForALongJobHoldsUpOnlyThatJobsQueue(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		gate := suspectgate.New()
		var overlaps overlapDetector
		handlers := map[string]core.Handler{
			"long": overlaps.watch(false, work(time.Minute)), "suspect": overlaps.watch(true, work(time.Second)), "quick": succeed,
		}
		imports := newFixture(s.T, drivertest.Republishing())
		imports.pushJobs(40, "long", "long")
		imports.start(handlers, withGate(gate))
		s.crashTwice("first", "second")
		s.pushJobs(1, "quick", "quick")
		s.start(handlers, withGate(gate), func(c *core.EngineConfig) { c.Binding.Concurrency = 1 })
		s.pass(4 * time.Second)
		s.wantLast("quick-0", core.OutcomeSuccess)
		longest := s.longestMailWait(gate, 2*time.Minute)
		if longest > 5*time.Second {
			s.Errorf("a mail has waited for %v", longest)
		}
		s.wantLast("first", core.OutcomeSuccess)
		s.wantLast("second", core.OutcomeSuccess)
		s.want("long jobs beside a suspect", int(overlaps.beside.Load()), 0)
	})
}

func TestSuspectStaysAloneLongerAfterEachCrashAndThroughItsLastRun(t *testing.T) {
	const runTime = 3 * time.Minute
	for crashes, want := range map[int]time.Duration{1: 20 * time.Second, 2: 80 * time.Second, 3: runTime} {
		t.Run(fmt.Sprint(crashes), func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				gate := suspectgate.New()
				s.push(withMeta("suspect", "suspect", fmt.Sprintf(`"crashes":%d`, crashes)))
				s.start(map[string]core.Handler{"suspect": work(3 * runTime)}, withGate(gate), func(c *core.EngineConfig) { c.MaxCrashes = 3 })
				s.pass(time.Second / 2)
				if crashes == 3 {
					s.pass(runTime) // beyond the next step
				}
				s.want("seconds that a mail has waited", int(s.longestMailWait(gate, runTime).Seconds()), int(want.Seconds()))
			})
		})
	}
}

func TestJobWithAnExternalHandlerIsIsolatedOnlyInItsLastRuns(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		const maxCrashes = 5
		struck := make(chan struct{})
		registry := core.NewRegistry()
		for pattern, handler := range map[string]core.Handler{"healthy": work(10 * time.Second), "poison": poisonHandler(struck)} {
			registry.MarkExternal(pattern)
			err := registry.Handle(pattern, handler)
			if err != nil {
				s.Fatal(err)
			}
		}
		view, err := registry.Clone().View(nil)
		if err != nil {
			s.Fatal(err)
		}
		s.pushJobs(2, "healthy", "healthy")
		s.push(envelope("poison", "poison"))
		kills := 0
		for len(s.m.Held(queue).Dead) == 0 && kills < 20 {
			e := s.start(nil, func(c *core.EngineConfig) { c.Handlers = view })
			select {
			case <-struck:
				kills++
				s.pass(50 * time.Millisecond)
				e.crash()
			case <-time.After(5 * time.Minute):
			}
			if kills <= maxCrashes+1 {
				s.want("suspects", len(s.events(eventkind.Suspect)), 0)
			}
		}
		s.want("kills", kills, maxCrashes+3)
		s.wantLast("poison", core.OutcomeDead)
		s.wantLast("healthy-0", core.OutcomeSuccess)
		s.wantLast("healthy-1", core.OutcomeSuccess)
	})
}
