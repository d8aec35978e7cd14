package breaker

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestOutageLeavesNoDeadLetter(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		l.start()
		l.start()
		l.flow(10*time.Second, "call", "other")
		began := time.Now()
		l.down.Store(true)
		l.flow(2*time.Minute, "call", "other")

		calls := l.since(began, "call")
		if most := 2*(slots+5) + int(2*time.Minute/interval); len(calls) > most || len(calls) < 20 {
			t.Errorf("%d calls during the outage, want 20 to %d", len(calls), most)
		}
		probes := l.since(began.Add(2*time.Second), "call")
		for i := 1; i < len(probes); i++ {
			if gap := probes[i].at.Sub(probes[i-1].at); gap < interval {
				t.Errorf("probe %d followed after %s", i, gap)
			}
		}
		if n := len(l.since(began, "other")); n < 2399 {
			t.Errorf("%d of 2400 other jobs have run", n)
		}
		open := l.wantBreakers("call open failures")[0]
		if open.Detail != errDown.Error() || open.Since.Sub(began) > time.Second || open.ProbeAt.Before(time.Now().Add(-time.Second)) {
			t.Errorf("the breaker is %+v", open)
		}

		ended := time.Now()
		l.down.Store(false)
		l.wantDrained(time.Minute, 0)
		l.wantBreakers()
		returned := l.since(ended, "call")
		for step := range 6 {
			end := returned[0].at.Add(time.Duration(step+1) * time.Second)
			n := slices.IndexFunc(returned, func(r run) bool { return !r.at.Before(end) })
			if most := 1 + 2*(2<<step-1); n > most || n < 2<<step-1 {
				t.Errorf("%d calls in the first %d s, want %d to %d", n, step+1, 2<<step-1, most)
			}
		}
		if l.Log.Count("breaker.opened") != 2 || l.Log.Count("breaker.closed") != 2 {
			t.Errorf("each host must log one opening and one closing:\n%s", &l.Log)
		}
	})
}

func TestPrefetchedJobsDoNotCallAnOpenBreaker(t *testing.T) {
	for _, by := range []string{"", "by: type"} {
		t.Run(by, func(t *testing.T) {
			simulate(t, drivertest.Republishing(), "ordering: none, circuit_breaker: {"+by+"}", func(t *testing.T, l *lab) {
				l.publish("call", 2000)
				l.start()
				sim.Advance(time.Second)
				began := time.Now()
				l.down.Store(true)
				sim.Advance(interval - time.Second)
				if n := len(l.since(began, "call")); n > 5+slots {
					t.Errorf("%d calls", n)
				}
				if postponed := len(l.broker.Held("q").Delayed); by == "" && postponed > 5+slots {
					t.Errorf("%d jobs were postponed, although all jobs wait", postponed)
				}
				l.down.Store(false)
				l.wantDrained(time.Minute, 0)
			})
		})
	}
}

func TestFailuresOfSeveralHostsAddUp(t *testing.T) {
	simulateByType(t, func(_ *testing.T, l *lab) {
		l.down.Store(true)
		for range 5 {
			l.wantBreakers()
			h := l.start()
			l.publish("call", 1)
			sim.Advance(500 * time.Millisecond)
			h.Stop()
		}
		l.wantBreakers("call open failures")
	})
}

func TestScatteredFailuresDoNotOpenIt(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		l.start()
		l.start()
		for range 20 {
			l.publish("call", 4, "bad", "yes")
			time.Sleep(time.Second)
			l.publish("call", 1)
			time.Sleep(time.Second)
			l.publish("call", 1) // after a death, one more failure would open it
			time.Sleep(time.Minute)
			l.publish("call", 1)
			time.Sleep(time.Second)
		}
		l.wantDrained(time.Minute, 80)
		if l.Log.Count("breaker.opened") > 0 {
			t.Errorf("it has opened:\n%s", &l.Log)
		}
	})
}

func TestOnlyAProbesSuccessClosesIt(t *testing.T) {
	for name, result := range map[string]error{"defer": jobresult.Defer(errDown), "discard": core.Discard(errDown), "fail": core.Fail(errDown)} {
		t.Run(name, func(t *testing.T) {
			simulateByType(t, func(t *testing.T, l *lab) {
				began := time.Now()
				l.handle = func(_ context.Context, job *core.Job) error {
					switch {
					case job.Meta.String("slow") != "":
						time.Sleep(3 * time.Second)
						return nil
					case time.Since(began) > 2*time.Second:
						return result
					}
					return errDown
				}
				l.start()
				l.publish("call", 1, "slow", "yes")
				l.trip()
				probing := time.Now()
				sim.Advance(time.Minute)
				l.wantBreakers("call open failures")
				if n := len(l.since(probing, "call")); n < 8 || n > 12 {
					t.Errorf("%d probes in a minute", n)
				}
			})
		})
	}
}

func TestBadJobsDie(t *testing.T) {
	// Eight jobs open the breaker. They then need its grace of 5 min and about 6 min of probes. The last job is
	// alone, so each of its four remaining attempts may first wait a random time of up to longestDelay.
	const eightJobs = 12*time.Minute + 4*longestDelay
	for jobs, within := range map[int]time.Duration{1: 20 * time.Second, 4: 20 * time.Second, 8: eightJobs} {
		t.Run(fmt.Sprint(jobs), func(t *testing.T) {
			simulateByType(t, func(_ *testing.T, l *lab) {
				l.start()
				l.publish("bad", jobs)
				l.wantDrained(within, jobs)
				sim.Advance(keptFor + time.Minute)
				l.wantBreakers()
			})
		})
	}
}

func TestGoodJobIsNotStuckBehindBadOnes(t *testing.T) {
	for _, by := range []string{"", "by: type"} {
		t.Run(by, func(t *testing.T) {
			simulate(t, drivertest.Republishing(), "ordering: none, circuit_breaker: {"+by+"}", func(t *testing.T, l *lab) {
				l.start()
				l.publish("call", 8, "bad", "yes")
				sim.Advance(time.Minute)
				published := time.Now()
				l.publish("call", 1)
				sim.Advance(interval + time.Second)
				if !slices.ContainsFunc(l.since(published, "call"), func(r run) bool { return !r.failed }) {
					t.Errorf("the good job has not run: %+v", l.since(published, "call"))
				}
				l.wantDrained(time.Minute, 8)
			})
		})
	}
}

func TestNewJobsPassALargeBurstOfBadOnes(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		l.start()
		l.publish("call", 40, "bad", "yes")
		sim.Advance(12 * time.Second)
		published := time.Now()
		l.publish("call", 5)
		// The bad jobs can take all starts of a recovery and open the breaker again, so each good job may need
		// a probe of its own. It misses one if it is at the broker just then.
		sim.Advance(5 * 3 * interval)
		good := slices.DeleteFunc(l.since(published, "call"), func(r run) bool { return r.failed })
		if len(good) != 5 {
			t.Errorf("%d of 5 good jobs have run", len(good))
		}
		l.wantDrained(45*time.Minute, 40)
	})
}

func TestNoJobDiesWhileOthersHaveAttemptsLeft(t *testing.T) {
	simulate(t, drivertest.Republishing(), "ordering: none, circuit_breaker: {by: type, grace: 10s}", func(t *testing.T, l *lab) {
		const jobs = 30
		l.start()
		l.start()
		l.down.Store(true)
		l.publish("call", jobs)
		for end := time.Now().Add(time.Hour); len(l.broker.Held("q").Dead) == 0 && time.Now().Before(end); {
			sim.Advance(time.Second)
		}
		second := slices.DeleteFunc(l.since(time.Time{}, "call"), func(r run) bool { return r.attempt != 2 })
		if len(second) < jobs {
			t.Errorf("a job has died after %d of %d second attempts", len(second), jobs)
		}
		l.wantDrained(30*time.Minute, jobs)
	})
}

func TestProbesThatEndTheirJobGetRarer(t *testing.T) {
	simulate(t, drivertest.Republishing(), "ordering: none, retry: {max_attempts: 1}, circuit_breaker: {by: type}", func(t *testing.T, l *lab) {
		l.start()
		l.trip()
		began := time.Now()
		sim.Advance(5 * time.Minute)
		if n := len(l.since(began, "call")); n < 5 || n > 10 {
			t.Errorf("%d probes in five minutes, want 5 to 10", n)
		}
	})
}

func TestOutageBeyondTheGraceSpreadsItsAttempts(t *testing.T) {
	testenv.Full(t)
	simulateByType(t, func(t *testing.T, l *lab) {
		l.start()
		l.down.Store(true)
		l.publish("call", 500)
		sim.Advance(30 * time.Minute)
		if n := len(l.since(time.Now().Add(-10*time.Minute), "call")); n < 20 {
			t.Errorf("%d probes in ten minutes", n)
		}
		l.down.Store(false)
		l.wantDrained(longestDelay+time.Minute, 0)
	})
}

func TestJobWithOneAttemptNeverRunsTwice(t *testing.T) {
	simulate(t, drivertest.Republishing(), "retry: {max_attempts: 1}, circuit_breaker: {by: type}", func(t *testing.T, l *lab) {
		l.start()
		l.trip()
		sim.Advance(time.Minute)
		failed := len(l.since(time.Time{}, "call"))
		l.down.Store(false)
		l.wantDrained(time.Minute, failed)
		if n := len(l.since(time.Time{}, "call")); n != l.published || failed > 16 {
			t.Errorf("%d runs of %d jobs, of which %d failed", n, l.published, failed)
		}
	})
}

func TestRetryAfterHoldsTheKey(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		l.handle = func(_ context.Context, job *core.Job) error {
			if job.Type == "call" && l.down.Load() {
				return jobresult.Hold(30*time.Second, errDown)
			}
			return nil
		}
		l.start()
		l.start()
		began := time.Now()
		l.down.Store(true)
		l.publish("call", 1)
		sim.Advance(time.Second)
		l.publish("call", 1000)
		l.flow(28*time.Second, "other")
		l.wantBreakers("call open retry_after")
		if calls, others := len(l.since(began, "call")), len(l.since(began, "other")); calls != 1 || others < 559 {
			t.Errorf("%d calls and %d other jobs during the pause", calls, others)
		}
		sim.Advance(20 * time.Second)
		if n := len(l.since(began, "call")); n != 2 {
			t.Errorf("%d calls, want one more after the pause", n)
		}
		l.down.Store(false)
		l.wantDrained(time.Minute, 0)
	})
}

func TestThrottledJobsAmongSuccessesWaitAlone(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		l.handle = func(_ context.Context, job *core.Job) error {
			if job.Meta.String("tenant") == "acme" && job.Meta.Deferred() < 2 {
				return jobresult.Throttled(time.Hour, errDown)
			}
			return nil
		}
		l.start()
		l.start()
		for range 2 {
			l.publish("call", 1, "tenant", "acme")
			sim.Advance(time.Second)
			l.publish("call", 50)
			sim.Advance(time.Second)
			l.wantBreakers()
		}
		if n := len(l.since(time.Time{}, "call")); n != 102 {
			t.Errorf("%d calls, want one for each of 102 jobs", n)
		}
	})
}

func TestOneJobThatIsThrottledAgainAndAgainHoldsNothing(t *testing.T) {
	simulateByType(t, func(_ *testing.T, l *lab) {
		l.handle = func(context.Context, *core.Job) error { return jobresult.Throttled(time.Second, errDown) }
		l.start()
		l.publish("call", 1)
		sim.Advance(10 * time.Second)
		l.wantBreakers()
	})
}

func TestSecondThrottledJobHoldsTheKeyAndIsNamed(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		l.handle = func(_ context.Context, _ *core.Job) error {
			if l.down.Load() {
				return jobresult.Throttled(time.Minute, errDown)
			}
			return nil
		}
		l.down.Store(true)
		first := l.start()
		l.publish("call", 1)
		sim.Advance(time.Second)
		first.Stop()
		l.start()
		l.publish("call", 1)
		sim.Advance(time.Second)
		l.publish("call", 50)
		sim.Advance(50 * time.Second)
		open := l.wantBreakers("call open retry_after")[0]
		want := fmt.Sprintf(`held until %s by job "call-000002": %s`, open.ProbeAt.Format(time.RFC3339), errDown)
		if n := len(l.since(time.Time{}, "call")); n != 2 || open.Detail != want || open.JobID != "call-000002" {
			t.Errorf("after %d calls, the breaker is %+v", n, open)
		}
		sim.Advance(50 * time.Second)
		if n := len(l.since(time.Time{}, "call")); n > 4 {
			t.Errorf("%d calls, want at most two more after the pause", n)
		}
		l.down.Store(false)
		l.wantDrained(5*time.Minute, 0)
	})
}

func TestOrdinaryDelaysHoldNothing(t *testing.T) {
	simulateByType(t, func(_ *testing.T, l *lab) {
		results := []error{core.DeferAfter(time.Hour, nil), core.RetryAfter(time.Hour, nil), jobresult.Postpone(time.Hour, nil)}
		var n atomic.Int64
		l.handle = func(context.Context, *core.Job) error { return results[n.Add(1)%3] }
		l.start()
		l.publish("call", 9)
		sim.Advance(time.Second)
		l.wantBreakers()
	})
}

func TestTimeoutsOpenIt(t *testing.T) {
	simulate(t, drivertest.Republishing(), "handler_timeout: 1s, circuit_breaker: {}", func(_ *testing.T, l *lab) {
		l.handle = func(ctx context.Context, _ *core.Job) error {
			<-ctx.Done()
			return ctx.Err()
		}
		l.start()
		l.publish("call", 20)
		sim.Advance(4 * time.Second)
		l.wantBreakers("open failures")
	})
}

func TestOrderedJobsKeepTheirOrder(t *testing.T) {
	simulate(t, shapes.Lanes(), "ordering: key, retry_order: relaxed, circuit_breaker: {by: type, failures: 1}", func(t *testing.T, l *lab) {
		l.down.Store(true)
		for range 10 {
			for key := range 6 {
				l.publish("call", 1, "partitionKey", fmt.Sprint(key))
			}
		}
		first := l.start()
		sim.Advance(20 * time.Second)
		l.start() // lanes move
		sim.Advance(20 * time.Second)
		first.Stop()
		sim.Advance(20 * time.Second)
		if n := len(l.since(time.Time{}, "call")); n > slots+12 {
			t.Errorf("%d calls", n)
		}
		l.down.Store(false)
		l.wantDrained(time.Minute, 0)
		last := map[string]string{}
		for _, r := range l.since(time.Time{}, "call") {
			if r.id < last[r.key] || r.attempt != 1 {
				t.Errorf("attempt %d of %s ran after %s", r.attempt, r.id, last[r.key])
			}
			last[r.key] = r.id
		}
	})
}

func TestSlowTrickleLosesOneJobAtMost(t *testing.T) {
	simulateByType(t, func(_ *testing.T, l *lab) {
		l.start()
		l.down.Store(true)
		for range 6 {
			l.publish("call", 1)
			time.Sleep(30 * time.Second)
		}
		l.down.Store(false)
		l.wantDrained(2*time.Minute, 1)
	})
}

func TestOutageWithoutAUsableStore(t *testing.T) {
	for name, fault := range map[string]func(*sim.Store) *atomic.Bool{
		"down":          func(s *sim.Store) *atomic.Bool { return &s.Down },
		"hangs":         func(s *sim.Store) *atomic.Bool { return &s.Hangs },
		"loses replies": func(s *sim.Store) *atomic.Bool { return &s.LosesReplies },
		"resends":       func(s *sim.Store) *atomic.Bool { return &s.Resends },
	} {
		t.Run(name, func(t *testing.T) {
			simulateByType(t, func(t *testing.T, l *lab) {
				fault(l.State).Store(true)
				l.start()
				l.start()
				began := time.Now()
				l.down.Store(true)
				l.flow(time.Minute, "call", "other")
				if calls, others := len(l.since(began, "call")), len(l.since(began, "other")); calls > 2*(slots+5+12) || others < 1199 {
					t.Errorf("%d calls and %d other jobs", calls, others)
				}
				fault(l.State).Store(false)
				sim.Advance(interval)
				l.wantBreakers("call open failures")
				fault(l.State).Store(true)
				l.down.Store(false)
				l.wantDrained(time.Minute, 0)
			})
		})
	}
}

func TestOutageWithoutAStateSection(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		h := l.Start(sim.Program{Registry: l.registry, Edit: func(cfg *config.Config) { cfg.State = nil }})
		l.client = h.Service
		l.trip()
		sim.Advance(time.Minute)
		// Postponed jobs return at random times, and a reading misses them until the host's next report.
		var readings []int64
		for range 100 {
			stats, err := h.Service.Queues.Stats(t.Context(), "p")
			if err != nil || stats.Waiting == nil {
				t.Fatalf("no waiting jobs: %v", err)
			}
			readings = append(readings, stats.Waiting.Jobs)
			sim.Advance(100 * time.Millisecond)
		}
		slices.Sort(readings)
		if median := readings[len(readings)/2]; median < 37 || median > 41 {
			t.Errorf("the median reading has %d of 40 jobs waiting: %v", median, readings)
		}
		l.down.Store(false)
		l.wantDrained(time.Minute, 0)
		if n := l.State.Calls.Load(); n > 0 {
			t.Errorf("%d calls of a store that is not configured", n)
		}
	})
}

func TestIdleBreakerDoesNotCallTheStore(t *testing.T) {
	simulateByType(t, func(t *testing.T, l *lab) {
		l.start()
		l.flow(10*time.Second, "call")
		sim.Advance(10 * time.Second)
		before := l.State.Calls.Load()
		sim.Advance(time.Minute)
		if after := l.State.Calls.Load(); after > before || before > 80 {
			t.Errorf("%d calls with jobs, %d without", before, after-before)
		}
	})
}
