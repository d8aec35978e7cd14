package concurrency

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
)

const ms = time.Millisecond

func byTenant(limit int) string {
	return fmt.Sprintf("concurrency_limit: {limit: %d, by: meta.tenantId}", limit)
}

// The times are on the virtual clock, so they do not depend on the machine.
func TestBacklogKeepsItsKeyBusy(t *testing.T) {
	fixed := func(d time.Duration) func(*rand.Rand, int) time.Duration {
		return func(*rand.Rand, int) time.Duration { return d }
	}
	for name, c := range map[string]struct {
		jobs, limit   int
		takes         func(r *rand.Rand, job int) time.Duration
		slack, writes float64
	}{
		"50ms":  {2000, 5, fixed(50 * ms), 1.25, 3},
		"1s":    {60, 1, fixed(time.Second), 1.25, 4},
		"2min":  {6, 1, fixed(2 * time.Minute), 1.05, 15},
		"mixed": {600, 3, func(r *rand.Rand, _ int) time.Duration { return time.Duration(r.ExpFloat64() * float64(100*ms)) }, 1.25, 3},
		"slow first job": {300, 1, func(_ *rand.Rand, job int) time.Duration {
			if job == 0 {
				return 20 * time.Second
			}
			return 20 * ms
		}, 1.5, 6},
	} {
		if (testing.Short() && c.jobs > 100) || (!testenv.IsFull() && c.jobs > 300) {
			continue
		}
		for _, hosts := range []int{1, 3} {
			t.Run(fmt.Sprint(name, "/hosts=", hosts), func(t *testing.T) {
				t.Parallel()
				// With random run times, the order in which hosts act at one instant moves the writes by a tenth.
				samples, meanWrites := 1, 0.0
				if name == "mixed" {
					samples = 4
				}
				for range samples {
					simulateOnce(t, func(t *testing.T, f *fleet) {
						f.start(hosts, "handler_timeout: 1h, "+byTenant(c.limit))
						r, began, ideal := rand.New(rand.NewPCG(1, 2)), time.Now(), time.Duration(0)
						for job := range c.jobs {
							takes := c.takes(r, job)
							f.push(1, "busy", takes)
							ideal += takes / time.Duration(c.limit)
						}
						for range 10 {
							time.Sleep(ideal / 20)
							f.push(1, "quiet", 0)
						}
						ratio, writes := f.finish(c.limit).Sub(began).Seconds()/ideal.Seconds(), 1+float64(f.postponed.Load())/float64(c.jobs)
						t.Logf("%.3f of the ideal time, %.2f writes and %.1f store calls per job", ratio, writes, float64(f.storeCalls())/float64(c.jobs))
						meanWrites += writes / float64(samples)
						if ratio > c.slack {
							t.Errorf("want at most %.2f of the ideal time", c.slack)
						}
						for _, quiet := range f.started("quiet") {
							if waited := quiet.start.Sub(quiet.Pushed); waited > 100*ms {
								t.Errorf("another key's job waited %s", waited)
							}
						}
					})
				}
				if meanWrites > c.writes {
					t.Errorf("%.2f writes per job, want at most %.0f", meanWrites, c.writes)
				}
			})
		}
	}
}

func TestNewKeyIsPacedByEarlierQuickJobs(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		f.start(1, byTenant(2))
		f.push(20, "earlier", 5*ms)
		f.finish(2)
		began := time.Now()
		f.push(600, "new", 5*ms)
		if took := f.finish(2).Sub(began); took > 2*time.Second {
			t.Errorf("1.5 s of work took %s", took)
		}
	})
}

func TestManyKeysShareThreeHosts(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		f.start(3, "concurrency: 64, "+byTenant(2))
		began := time.Now()
		for tenant := range 50 {
			f.push(20, fmt.Sprint(tenant), 300*ms)
		}
		took := f.finish(2).Sub(began)
		t.Logf("%s, %d postponed", took, f.postponed.Load())
		if took > 4500*ms {
			t.Errorf("3 s of work took %s", took)
		}
	})
}

func TestProcessLimitLeavesBacklogAtBrokerAndStarvesNoHost(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		f.start(3, "concurrency: 4, concurrency_limit: {limit: 1}")
		began := time.Now()
		f.push(200, "a", 50*ms)
		time.Sleep(3 * time.Second)
		if len(f.broker.Held("play").InFlight) > 12 {
			t.Errorf("the hosts hold %d jobs", len(f.broker.Held("play").InFlight))
		}
		if took := f.finish(1).Sub(began); took > 11*time.Second || f.postponed.Load() > 0 {
			t.Errorf("10 s of work took %s, with %d postponements", took, f.postponed.Load())
		}
		last := map[*node]time.Time{f.nodes[0]: began, f.nodes[1]: began, f.nodes[2]: began}
		for _, r := range f.started("a") {
			if gap := r.start.Sub(last[r.node]); gap > time.Second { // twice PATIENCE in lua/sync.lua
				t.Errorf("a host waited %s for a permit", gap)
			}
			last[r.node] = r.start
		}
	})
}
